internal import Codec
internal import Model

let volumeMove = Command(
  path: ["volume", "move"], arguments: "<volume>", summary: "Move a host volume and its allocations to another node",
  details: """
    The data is copied and replacements are prepared while the tasks run. Then
    their allocations are stopped, the changes are copied, and the replacements
    start. Last, the old node deletes its copy. The other volumes of these
    allocations move too. Sockets and device nodes are not copied.
    Only volumes of the plugin mkdir can move. An instance with a sticky ephemeral
    disk needs migrate = true to take that along, or required = false to leave it.
    """,
  flags: [
    .value("node", "node", "Where it goes. Default: a node on which its jobs can run."),
    .bool("force", "Move it alone, even if its allocations cannot run there, are batch work, or exceed max_parallel."),
    .bool("cancel", "Give up the move in progress, and delete the unfinished copy."),
    .bool("detach", "Return when the move has begun."),
  ]
) { invocation in
  let volume: DynamicHostVolume = try invocation.hostVolume(try invocation.onlyArgument(), .changing)
  let path: String = "/v1/volume/host/\(volume.id)/move"

  if invocation.has("cancel") {
    let _: JSONValue = try invocation.client.delete(path, namespace: volume.namespace)
    invocation.terminal.print("Cancelled: volume \"\(volume.name)\" stays on node \(volume.nodeID.short)")
    return 0
  }

  var query: [String: String] = invocation.has("force") ? ["force": "true"] : [:]
  query["node_id"] = try invocation.volumeNode()?.description
  let answer: HostVolumeMessage = try invocation.client.put(
    path, query, body: JSONObject(), namespace: volume.namespace)
  guard let move = answer.volume?.move else { throw CommandFailure("the agent's answer has no move") }

  warnOfDisks(leftBy: volume, invocation)
  invocation.terminal.print(
    "Moving volume \"\(volume.name)\" from node \(move.source.short) to node \(move.target.short)")
  if !invocation.has("detach") { try follow(move, of: volume, invocation) }
  return 0
}

/// The servers refuse a move that would leave a required disk behind, so any disk that stays now is given up.
private func warnOfDisks(leftBy volume: DynamicHostVolume, _ invocation: Invocation) {
  let client: APIClient = invocation.client
  let whole: DynamicHostVolume? = try? client.get("/v1/volume/host/\(volume.id)", namespace: volume.namespace)

  for stub in whole?.allocations ?? [] {
    guard let user: Allocation = try? client.get("/v1/allocation/\(stub.id)", namespace: stub.namespace),
      user.diskOrder?.action == .use, let job = user.job, !job.runsOnEveryNode,
      let disk = job.group(named: user.taskGroup)?.ephemeralDisk, disk.migrate != true
    else { continue }

    invocation.terminal.printError(
      "Warning: a sticky disk without migrate = true stays on its node, so \(user.name) starts with an empty one")
  }
}

private func follow(_ move: HostVolumeMove, of volume: DynamicHostVolume, _ invocation: Invocation) throws {
  var shown: HostVolumeMove.Phase?
  var shownProblem = ""
  let last: DynamicHostVolume = try invocation.client.watch("/v1/volume/host/\(volume.id)", namespace: volume.namespace)
  {
    (current: DynamicHostVolume) -> DynamicHostVolume? in
    guard let phase = current.move?.phase, current.move?.id == move.id, phase != .undoing else { return current }

    if shown != phase { invocation.terminal.print("    \(phase.text)") }
    shown = phase

    if !current.moveProblem.isEmpty, shownProblem != current.moveProblem {
      invocation.terminal.print("    trying again: \(current.moveProblem)")
      shownProblem = current.moveProblem
    }
    return nil
  }

  guard last.nodeID == move.target else {
    throw CommandFailure("Volume \"\(volume.name)\" stays on node \(last.nodeID.short): \(last.moveProblem)")
  }
  invocation.terminal.print("Volume \"\(volume.name)\" is on node \(move.target.short)")
}

extension HostVolumeMove.Phase {
  var text: String {
    switch self {
    case .copying: "copying while its tasks run"
    case .waiting: "waiting until its replacements are prepared and its allocations may stop"
    case .switching: "stopping its allocations and copying the changes"
    case .finishing: "starting on the new node and deleting the old copy"
    case .undoing: "given up, deleting the unfinished copy"
    }
  }
}

extension DynamicHostVolume {
  /// For `volume status`.
  var moveDetails: [(key: String, value: String)] {
    var rows: [(key: String, value: String)] = migrate ? [("Migrate", "true")] : []
    if let move { rows.append(("Move", "from node \(move.source.short) to \(move.target.short): \(move.phase.text)")) }
    if move?.phase == .waiting {
      let command = "serai volume move -cancel \(commandTarget(id.description, in: namespace))"
      rows.append(("To End the Wait", "`\(command)`; a move with -force does not wait"))
    }
    if !moveProblem.isEmpty {
      rows.append((move?.phase == .finishing ? "Move Is Held Up" : "Last Move Failed", moveProblem))
    }
    return rows
  }
}
