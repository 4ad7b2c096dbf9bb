internal import Codec
internal import Linux
internal import Model

private let fromFlag: Flag = .value("from", "address", "Also look in s3://bucket/prefix, as a new cluster must.")

let volumeBackup: Command = .init(
  path: ["volume", "backup"], arguments: "<volume>", summary: "Back up a host volume now",
  details: """
    The backup goes where the volume's backup block says, or else to another
    node. The tasks that write to the volume are frozen for the last changes.
    """,
  flags: [.bool("detach", "Return when the backup has begun.")]
) { invocation in
  let found = try invocation.hostVolume(try invocation.onlyArgument(), .changing)

  // A backup in progress may lack what was written before this command. One that the schedule begins afterwards will do.
  _ = try invocation.waitForTransfer(of: found)
  let answer: HostVolumeMessage = try invocation.client.put(
    "/v1/volume/host/\(found.id)/backup", body: JSONObject(), namespace: found.namespace)
  guard let begun = answer.volume, let transfer = begun.transfer else {
    throw CommandFailure("the agent's answer has no backup")
  }

  invocation.terminal.print("Backing up volume \"\(found.name)\"")
  if invocation.has("detach") { return 0 }

  let volume = try invocation.waitForTransfer(of: begun)
  guard let backup = volume.backups.first(where: { $0.id == transfer.id }) else {
    let problem = volume.transferProblem.isEmpty ? "the backup was given up" : volume.transferProblem
    throw CommandFailure("Volume \"\(volume.name)\": \(problem)")
  }
  invocation.terminal.print("Backup \(backup.id.short) is complete: \(backup.size) \(backup.place)")
  return 0
}

let volumeBackups: Command = .init(
  path: ["volume", "backups"], arguments: "<volume>", summary: "List the backups of a host volume",
  details: """
    Lists what can be restored now, oldest first. Backups outlive their volume,
    and are then found by its name. Those of a deleted volume, and the data that
    a restore has replaced, stay until they are deleted with -delete.
    """,
  flags: [
    fromFlag, .value("delete", "id", "Delete the backup with this ID for good; \"all\" deletes each one."),
    .bool("json", "Print the list as JSON."),
  ]
) { invocation in
  let query = try invocation.backupQuery()
  let backups: [VolumeBackup] = try invocation.client.get("/v1/volumes/backups", query)

  if let doomed = invocation.parsed.value("delete") {
    let chosen = backups.filter { doomed == "all" || $0.isNamed(doomed) }
    guard !chosen.isEmpty else { throw CommandFailure("The volume has no backup \"\(doomed)\"") }

    for backup in chosen {
      let _: JSONValue = try invocation.client.delete("/v1/volumes/backup/\(backup.id)", query)
      invocation.terminal.print("Deleted backup \(backup.id.short)")
    }
    return 0
  }
  if try invocation.printedRaw(JSON.encode(backups)) { return 0 }

  let rows = backups.map { backup in
    let kind = backup.isReplacedData ? "replaced data" : "backup"
    return [backup.id.short, backup.shownTime, backup.age, backup.size, backup.place, kind, backup.volumeID.short]
  }
  let header = ["ID", "Time", "Age", "Size", "Place", "Kind", "Volume ID"]
  invocation.terminal.print(rows.isEmpty ? "No backups found" : Table.columns(header, rows))
  return 0
}

let volumeRestore: Command = .init(
  path: ["volume", "restore"], arguments: "<volume>", summary: "Give a host volume the data of a backup",
  details: """
    Stops the volume's allocations, restores the newest backup, and lets the jobs
    start again. If the volume's node is lost, the volume goes to another node.
    If the cluster has no such volume, it is created as it was.

    The data that is replaced stays on its node.
    """,
  flags: [
    .value("at", "time", "Use the last backup up to this time, such as 2027-01-05T09:30:00Z, or the one with this ID."),
    .value("node", "node", "Where the volume goes. Default: its own node, or else the backup's."), fromFlag,
    .bool("detach", "Return when the restore has begun."),
  ]
) { invocation in
  var query = try invocation.backupQuery()
  if let moment = invocation.parsed.value("at") {
    let backups: [VolumeBackup] = try invocation.client.get("/v1/volumes/backups", query)
    query["backup_id"] = try VolumeBackup.chosen(by: moment, among: backups).id.description
  }
  query["node_id"] = try invocation.volumeNode()?.description

  let answer: HostVolumeMessage = try invocation.client.put("/v1/volumes/restore", query, body: JSONObject())
  guard let begun = answer.volume, let transfer = begun.transfer, let backup = transfer.restoring else {
    throw CommandFailure("the agent's answer has no restore")
  }

  invocation.terminal.print(
    "Restoring volume \"\(begun.name)\" on node \(transfer.target.short) from the backup of \(backup.shownTime) (\(backup.age))"
  )
  if invocation.has("detach") { return 0 }

  let volume = try invocation.waitForTransfer(of: begun)
  if volume.transferProblem.hasPrefix(VolumeTransfer.restoreFailure) {
    throw CommandFailure("Volume \"\(volume.name)\": \(volume.transferProblem)")
  }

  invocation.terminal.print("Volume \"\(volume.name)\" is restored, and its jobs can start")
  if volume.backups.contains(where: { $0.id == transfer.id }) {
    let asCommandTarget = invocation.commandTarget(volume.id.description, in: volume.namespace)
    // On another node this is a copy from an earlier time, so restoring it would not undo this command.
    let kept = transfer.target == begun.nodeID ? "The replaced data" : "An older copy that lay on this node"
    invocation.terminal.print(
      "\(kept) is kept: `serai volume restore -at \(transfer.id.short) \(asCommandTarget)`")
  }
  return 0
}

extension Invocation {
  fileprivate func backupQuery() throws -> [String: String] {
    var query = ["volume": try onlyArgument()]
    query["from"] = parsed.value("from")
    return query
  }

  /// Returns the volume's record once the transfer that it has now has ended.
  fileprivate func waitForTransfer(of volume: DynamicHostVolume) throws -> DynamicHostVolume {
    guard let transfer = volume.transfer else { return volume }

    return try client.watch("/v1/volume/host/\(volume.id)", namespace: volume.namespace) {
      (current: DynamicHostVolume) -> DynamicHostVolume? in
      current.modifyIndex >= volume.modifyIndex && current.transfer?.id != transfer.id ? current : nil
    }
  }
}

extension VolumeBackup {
  /// What `-at` means.
  /// - Parameter backups: oldest first.
  static func chosen(by text: String, among backups: [VolumeBackup]) throws -> VolumeBackup {
    if let named = backups.first(where: { $0.isNamed(text) }) { return named }
    guard let time = Timestamp(parsing: text) else {
      throw CommandFailure("-at \"\(text)\" is neither a time such as 2027-01-05T09:30:00Z nor the ID of a backup")
    }

    // The list shows whole seconds.
    guard let last = backups.last(where: { !$0.isReplacedData && $0.time - time < .seconds(1) }) else {
      throw CommandFailure("The volume has no backup from \(text) or earlier")
    }
    return last
  }

  fileprivate func isNamed(_ text: String) -> Bool { text.hasPrefix(id.short) && id.description.hasPrefix(text) }

  fileprivate var shownTime: String { TimeText.absolute(nanoseconds: time.nanoseconds) }
  fileprivate var age: String { TimeText.relative(nanoseconds: time.nanoseconds, now: Clock.realtimeNanoseconds) }
  fileprivate var size: String { bytesText(Int(clamping: sizeBytes)) }
  fileprivate var place: String { bucket.isEmpty ? "on node \(nodeID.short)" : "in \(bucket)" }
}

extension DynamicHostVolume {
  /// For `volume status`.
  var backupDetails: [(key: String, value: String)] {
    guard usesBackups else { return [] }

    var rows: [(key: String, value: String)] = []
    if let backup { rows.append(("Backups", "every \(backup.every) to \(backup.to), keeping \(backup.keep)")) }

    let isLate = isBackupLate(at: Timestamp(nanoseconds: Clock.realtimeNanoseconds))
    let last = newestBackup.map { "\($0.age), \($0.place)" } ?? (backups.isEmpty ? "none" : "none on another node")
    rows.append(("Last Backup", last + (isLate ? " (late)" : "")))

    if let transfer {
      let work = transfer.restoring.map { "restoring the backup of \($0.shownTime)" } ?? "making a backup"
      rows.append(("In Progress", "node \(transfer.target.short) is \(work)"))
    }
    if !transferProblem.isEmpty { rows.append(("Backup Problem", transferProblem)) }
    return rows
  }
}
