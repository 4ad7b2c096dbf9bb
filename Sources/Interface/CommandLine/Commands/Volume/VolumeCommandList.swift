/// The commands of `serai volume` and `serai plugin`.
let volumeCommands: [Command] = [
  volumeStatus, volumeInit, volumeCreate, volumeRegister, volumeDeregister, volumeDelete, volumeDetach,
  volumeSnapshotCreate, volumeSnapshotList, volumeSnapshotDelete, volumeClaimList, volumeClaimDelete, pluginStatus,
]
