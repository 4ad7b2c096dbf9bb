/// The commands of `serai namespace`.
let namespaceCommands: [Command] = [
  namespaceList, namespaceStatus, namespaceInspect, namespaceApply, namespaceDelete,
]
