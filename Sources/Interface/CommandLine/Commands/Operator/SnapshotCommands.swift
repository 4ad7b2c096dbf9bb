internal import Codec
internal import FilterExpression
internal import Glibc
internal import HTTP
internal import Linux
internal import Model
internal import Synchronization

private let snapshotPath = "/v1/operator/snapshot"
private let largestSnapshot: UInt64 = 2 << 30
private let uploadPieceBytes: Int = 4 << 20

/// Restores a file. It is sent in pieces, so that neither this command nor an agent holds all of it.
/// - Returns: the headers of the last answer.
private func upload(_ path: String, size: Int, headers: [(String, String)], _ invocation: Invocation) throws
  -> HTTPHeaders
{
  var random = SystemRandomNumberGenerator()
  let id = Identifier(using: &random)

  func send(_ range: Range<Int>) throws -> HTTPHeaders {
    var query: [String: String] = invocation.has("force") ? ["force": "true"] : [:]
    if range.count < size { query.merge(["upload": "\(id)", "offset": "\(range.lowerBound)"]) { $1 } }
    if range.upperBound < size { query["more"] = "true" }

    let bytes = try invocation.offline.snapshotBytes(path, from: UInt64(range.lowerBound), count: range.count)
    return try invocation.client.send(snapshotPath, query, bytes: bytes, headers: headers)
  }

  var answer = HTTPHeaders()
  for offset in stride(from: 0, to: size, by: uploadPieceBytes) {
    do {
      answer = try send(offset..<min(offset + uploadPieceBytes, size))
    } catch let error as APIError where error.status == .badRequest && offset == 0 && size > uploadPieceBytes {
      // A server that knows no pieces takes the first for a damaged file.
      return try send(0..<size)
    }
  }
  return answer
}

/// Saves to a file that did not exist before and is whole when it has its name. It is on disk when this returns.
private func save(
  to path: String, isStale: Bool = false, isRedacted: Bool = false, passphrase: SnapshotPassphrase?,
  _ invocation: Invocation
) throws {
  guard !LocalFile.exists(path) else { throw CommandFailure("\(path) exists: name another file") }
  let partial = path + ".partial"
  do {
    let file = try FileDescriptor.open(partial, [.writeOnly, .create, .truncate], permissions: 0o600)
    var failure: SystemError?
    try invocation.client.stream(snapshotPath, isStale ? ["stale": ""] : [:], headers: passphrase?.headers ?? []) {
      bytes in
      do throws(SystemError) {
        if failure == nil { try file.writeAll(bytes) }
      } catch {
        failure = error
      }
    }
    if let failure { throw failure }
    try file.synchronizeData()
    // A connection that was cut shows here: the file's own checksums say whether it is whole.
    let keyRing = try invocation.offline.inspectSnapshot(partial, passphrase: passphrase?.bytes).keyRing
    guard keyRing.needsPassphrase || passphrase == nil else {
      throw CommandFailure("the server has not sealed it: upgrade the server, or save without a passphrase")
    }
    // It stays as it is, because the servers that wrote it could not restore it sealed.
    if keyRing == .sealedAlone {
      invocation.terminal.printError(
        "Warning: the server has sealed only the keys, so the tokens in \(path) are readable: upgrade the servers")
    }
    if isRedacted { try invocation.offline.redactSnapshot(partial, passphrase: nil) }
    try Files.rename(partial, to: path)
    try synchronizeName(of: path)
  } catch {
    try? Files.removeTree(partial)
    throw CommandFailure("Error saving the snapshot to \(path): \(error)")
  }
}

/// Makes a file's name durable, where its directory allows that.
private func synchronizeName(of path: String) throws(SystemError) {
  do throws(SystemError) {
    try FileDescriptor.open(Files.parent(of: path), [.readOnly, .directory]).synchronize()
  } catch {
    // A backup directory may be write-only, or on a network file system that cannot sync directories.
    guard [.permissionDenied, .invalidArgument, .notSupported].contains(error.errno) else { throw error }
  }
}

/// `nomad-state-20261130-204307.snap`, in UTC; with `nomad-periodic` for those that `operator snapshot agent` removes again.
private func name(_ stem: String, at nanoseconds: Int64) -> String {
  let text = Timestamp(nanoseconds: nanoseconds).description
  let digits = text.prefix(19).filter(\.isNumber)
  return "\(stem)-\(digits.prefix(8))-\(digits.suffix(6)).snap"
}

/// Whether `operator snapshot agent` gives such a name. Others, such as `nomad-periodic-before-upgrade.snap`, are somebody's
/// own: they neither go nor count, for they would sort behind the newest.
private func isPeriodic(_ name: String) -> Bool {
  String(name.map { $0.isNumber ? "0" : $0 }) == "nomad-periodic-00000000-000000.snap"
}

let operatorSnapshotSave = Command(
  path: ["operator", "snapshot", "save"], arguments: "[<file>]",
  summary: "Save a snapshot of the servers' state to a file",
  details: """
    The default file name is nomad-state-<time>.snap. The snapshot contains the
    whole state and the keys of its variables and of the cluster's CA, so that this
    one file restores a cluster. A passphrase seals all of it. Without a passphrase
    its secrets are readable, and the keys of variables_key_file are left out.
    It has none of the data in volumes or sticky disks.
    """,
  flags: [
    .bool("stale", "Allow stale reads, which also work without a leader."),
    .bool("redact", "Omit secrets, as `operator snapshot redact` does."),
    SnapshotPassphrase.flag,
  ]
) { invocation in
  try invocation.expectArguments(0...1)
  let path = invocation.arguments.first ?? name("nomad-state", at: invocation.clock())
  let isRedacted: Bool = invocation.has("redact")
  if isRedacted, invocation.parsed.value(SnapshotPassphrase.flag.name) != nil {
    throw UsageError("-redact and -passphrase-file exclude each other: a redacted snapshot has no keys")
  }
  let passphrase: SnapshotPassphrase? = isRedacted ? nil : try SnapshotPassphrase(invocation)
  try save(to: path, isStale: invocation.has("stale"), isRedacted: isRedacted, passphrase: passphrase, invocation)
  invocation.terminal.print("State file written to \(path)")
  return 0
}

let operatorSnapshotRestore = Command(
  path: ["operator", "snapshot", "restore"], arguments: "<file>",
  summary: "Replace the servers' state with a snapshot",
  details: """
    All changes since the snapshot was taken are lost on every server, and clients
    stop and delete the allocations that it does not contain. The data of volumes
    stays. The instances that the snapshot knows find their sticky disks again. Other
    sticky disks stay in <alloc_dir>/rescued for a day, and required ones for good.

    The file is limited to 2 GB. Its keys are added to the cluster's, and its CA comes
    back. If the key of a variable or of the CA is missing, nothing is restored.
    """,
  flags: [
    SnapshotPassphrase.flag, .bool("force", "Restore even if the key of some variables or of the CA is missing."),
  ]
) { invocation in
  let path = try invocation.onlyArgument()
  let passphrase: SnapshotPassphrase? = try SnapshotPassphrase(invocation)
  let inspection: SnapshotInspection = try invocation.offline.inspectSnapshot(path, passphrase: passphrase?.bytes)
  guard inspection.size <= largestSnapshot else {
    throw CommandFailure("\(path) has \(inspection.size) bytes, but at most \(largestSnapshot) can be restored")
  }

  let needsPassphrase: Bool = inspection.keyRing.needsPassphrase
  // One from the environment may be meant for other snapshots.
  if !needsPassphrase, invocation.parsed.value(SnapshotPassphrase.flag.name) != nil {
    throw CommandFailure("\(path) is not sealed: restore it without -passphrase-file")
  }

  let headers = try upload(
    path, size: Int(inspection.size), headers: needsPassphrase ? passphrase?.headers ?? [] : [], invocation)
  invocation.terminal.print("Snapshot Restored")
  if let count = headers["X-Serai-Unreadable-Variables"] {
    invocation.terminal.printError(
      "Warning: \(count) of the variables can't be read: no server that answers has their key")
  }
  return 0
}

let operatorSnapshotRedact = Command(
  path: ["operator", "snapshot", "redact"], arguments: "<file>", summary: "Remove the secrets from a snapshot file",
  details: """
    Removes variables, node secrets and the HCL variables that jobs were submitted
    with, so that the file can be shared. Values in the jobs themselves, such as
    env, remain. The file is overwritten, unsealed: keep a copy to restore from.
    """, flags: [SnapshotPassphrase.flag], completes: .files, usesAgent: false
) { invocation in
  let path = try invocation.onlyArgument()
  try invocation.offline.redactSnapshot(path, passphrase: try SnapshotPassphrase(invocation)?.bytes)
  invocation.terminal.print("Snapshot redacted")
  return 0
}

let operatorSnapshotInspect = Command(
  path: ["operator", "snapshot", "inspect"], arguments: "<file>", summary: "Show a summary of a snapshot file",
  flags: readFlags + [SnapshotPassphrase.flag]
) { invocation in
  let path = try invocation.onlyArgument()
  let inspection = try invocation.offline.inspectSnapshot(path, passphrase: try SnapshotPassphrase(invocation)?.bytes)
  var counts = JSONObject()
  for (kind, count) in inspection.counts { counts[kind] = .int(Int64(count)) }
  let value: JSONValue = [
    "Index": .int(Int64(clamping: inspection.index)), "Term": .int(Int64(clamping: inspection.term)),
    "StateIndex": .int(Int64(clamping: inspection.stateIndex)), "Version": .int(Int64(clamping: inspection.version)),
    "Size": .int(Int64(clamping: inspection.size)), "Checksum": .string(String(inspection.checksum, radix: 16)),
    "Servers": .array(inspection.members.map { .string($0) }), "Counts": .object(counts),
    "SealedKeyRing": .bool(inspection.keyRing.needsPassphrase),
  ]
  if try invocation.printedRaw(value: value) { return 0 }
  invocation.terminal.print(
    Table.keyValues(
      [
        ("Index", "\(inspection.index)"), ("Term", "\(inspection.term)"), ("State Index", "\(inspection.stateIndex)"),
        ("Version", "\(inspection.version)"), ("Size", "\(inspection.size)"),
        ("Checksum", String(inspection.checksum, radix: 16)), ("Servers", inspection.members.joined(separator: ", ")),
        ("Key Ring", inspection.keyRing.rawValue),
      ] + inspection.counts.map { ($0.kind, "\($0.count)") }))
  return 0
}

let operatorSnapshotState = Command(
  path: ["operator", "snapshot", "state"], arguments: "<file>", summary: "Print the records in a snapshot file as JSON",
  flags: [
    .value("filter", "expression", "Print only records that match, such as 'JobID == \"web\"'."),
    SnapshotPassphrase.flag,
  ]
) { invocation in
  let path = try invocation.onlyArgument()
  let filter: FilterExpression? = try invocation.parsed.value("filter").map { text in
    try CommandFailure.wrapping("-filter") { try FilterExpression(text) }
  }
  // Records of kinds that lack the filter's fields do not match.
  func matches(_ record: some Record) -> Bool { (try? filter?.selects(record)) == true }
  func isWanted(_ record: any Record) -> Bool { matches(record) }
  let passphrase: [UInt8]? = try SnapshotPassphrase(invocation)?.bytes
  let state: JSONValue =
    try filter == nil
    ? invocation.offline.snapshotState(path, passphrase: passphrase, where: nil)
    : invocation.offline.snapshotState(path, passphrase: passphrase, where: isWanted)
  invocation.terminal.print(Printed(lines: JSON.text(state, pretty: true)))
  return 0
}

let operatorSnapshotAgent = Command(
  path: ["operator", "snapshot", "agent"], summary: "Save snapshots periodically until stopped",
  details: "Saves a snapshot immediately and then at every interval, and deletes the oldest.",
  flags: [
    .value("interval", "duration", "The time between snapshots. Default: 1h."),
    .value("retain", "count", "The number of snapshots to keep. Default: 24."),
    .value("local-path", "folder", "The directory for snapshots. Default: the working directory.", completion: .files),
    SnapshotPassphrase.flag,
  ]
) { invocation in
  let text = invocation.parsed.value("interval") ?? "1h"
  guard let interval = Nanoseconds(parsing: text), interval >= .seconds(1) else {
    throw UsageError("-interval is a duration of at least 1s, not \"\(text)\"")
  }
  let retain = try invocation.parsed.integer("retain").map { Int(clamping: $0) } ?? 24
  guard retain >= 1 else { throw UsageError("-retain is at least 1") }
  let folder = invocation.parsed.value("local-path") ?? "."
  try CommandFailure.wrapping("snapshots can't be kept in \(folder)") {
    _ = try FileDescriptor.open(folder, [.directory])
  }
  let passphrase: SnapshotPassphrase? = try SnapshotPassphrase(invocation)
  while true {
    do {
      let newest = name("nomad-periodic", at: invocation.clock())
      let path = "\(folder)/\(newest)"
      try save(to: path, passphrase: passphrase, invocation)
      invocation.terminal.print("State file written to \(path)")
      let names = try FileDescriptor.open(folder, [.directory]).entries().map(\.name)
      // Later names are from a time when the clock was different. If they counted, they would push out every new snapshot.
      let ours = names.filter { isPeriodic($0) && $0 <= newest }.sorted()
      for old in ours.dropLast(retain) { try Files.removeTree("\(folder)/\(old)") }
    } catch {
      // The servers may be away for a while; the next one may work.
      invocation.terminal.printError("\(error)")
    }
    Clock.sleep(nanoseconds: interval.count)
  }
}

/// Continues as the user that a server runs as. Its agent could not open the files that root would create in its directory.
private func becomeOwner(ofServerIn folder: String) throws(CommandFailure) {
  // The caller reports a directory without a log.
  guard geteuid() == 0, let log = try? FileDescriptor.open("\(folder)/server/raft.db", [.path]).status(), log.uid != 0
  else { return }

  // Unlike the system calls, these functions change all threads.
  guard setgroups(0, nil) == 0, setgid(log.gid) == 0, setuid(log.uid) == 0 else {
    let reason = Linux.Errno(rawValue: errno)
    throw CommandFailure("failed to become user \(log.uid), who owns \(folder) (\(reason)): run this as that user")
  }
}

let operatorRaftRecover = Command(
  path: ["operator", "raft", "recover"], summary: "Recover a cluster that has lost its quorum",
  details: """
    Use it when a majority of the servers is permanently lost. Run it on each
    surviving server while its agent is stopped. It prints the server's last log
    index and refuses any step that could lose data unless -accept-data-loss is
    given. That flag requires a -survivor for every surviving server, with the
    same list on each. Then start the agents, beginning with the one that has the
    most complete log.
    """,
  flags: [
    .value("data-dir", "folder", "The data directory of this surviving server.", completion: .files),
    .repeated("survivor", "id", "The ID of a surviving server, including this one. May be repeated."),
    .bool("accept-data-loss", "Proceed even though entries that only the lost servers had will be lost."),
  ]
) { invocation in
  guard let folder = invocation.parsed.value("data-dir") else {
    throw UsageError("name the server's data with -data-dir")
  }
  try becomeOwner(ofServerIn: folder)
  let outage = try waiting { try await invocation.offline.stoppedServer(folder) }
  let terminal = invocation.terminal
  terminal.print(
    Table.keyValues([
      ("This server", outage.id.description), ("Last index", "\(outage.lastIndex)"),
      ("Last term", "\(outage.lastTerm)"),
    ]))
  terminal.print(
    Table.columns(
      ["ID", "Address", "Voter"], outage.members.map { [$0.id.description, $0.address, "\($0.isVoter)"] }))
  let named = invocation.parsed.all("survivor").isEmpty ? [outage.id.description] : invocation.parsed.all("survivor")
  let survivors = try named.map { text in
    guard let peer = outage.members.first(where: { $0.id.description == text }) else {
      throw CommandFailure(
        text == outage.id.description
          ? "this server was taken out of the cluster: run it on one of these members, and let this one join again"
          : "\(text) is none of these members")
    }
    return peer
  }
  guard survivors.contains(where: { $0.id == outage.id }) else {
    throw CommandFailure("this server, \(outage.id), is not among the survivors: run it on one of those")
  }
  guard !outage.isMajority(survivors) else {
    throw CommandFailure(
      "no recovery is needed: \(survivors.count) of \(outage.members.count) servers are a majority. Start their agents, and "
        + "take the others out with `serai operator raft remove-peer -peer-id <id>`")
  }
  guard invocation.has("accept-data-loss") else {
    let shortfall =
      outage.isChanging
      ? "the log ends in the middle of a change of the members, which takes a majority of those before it and of those "
        + "after it, and \(survivors.count) of these \(outage.members.count) servers are not both"
      : "\(survivors.count) of \(outage.members.count) servers are no majority"
    throw CommandFailure(
      "\(shortfall): the others may have acknowledged entries "
        + "beyond \(outage.lastIndex), which would be lost. If those servers can be brought back, do that instead. "
        + "Else compare the last index and term on every server that is left, and run this again with "
        + "-accept-data-loss and a -survivor for each of them"
    )
  }
  // With a default, each of several survivors would make a cluster of itself alone, and all would acknowledge writes.
  guard !invocation.parsed.all("survivor").isEmpty else {
    throw CommandFailure(
      "name every server that is left with -survivor, the same ones on each of them, or each would make a cluster of its "
        + "own. If only this one is left: -survivor \(outage.id)")
  }
  let path = try outage.write(survivors)
  terminal.print(
    "Wrote \(path).\nStart this server's agent now: it and the other survivors are the cluster from then on.")
  return 0
}
