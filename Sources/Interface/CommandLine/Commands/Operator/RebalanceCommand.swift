internal import Codec
internal import Model

let operatorRebalance: Command = .init(
  path: ["operator", "rebalance"], summary: "Move services to the nodes that they would get now",
  details: """
    After a reboot or a new node, this restores spreads, affinities and the node pool's
    algorithm, within each group's disruption budget. It leaves alone a group that is
    being deployed or is not wholly available, that would leave data behind, or whose
    only instance would be down.
    """,
  flags: [
    .bool("dry-run", "Only list the moves."),
    .repeated("job", "id", "Move only this job. May be repeated. Default: the services of all namespaces."),
    .value("node-pool", "name", "Move only the jobs of this node pool."),
    .bool("detach", "Return when the moves are requested."), verboseFlag,
  ]
) { invocation in
  try invocation.expectArguments(0...0)

  var request: RebalanceRequest = .init()
  request.jobs = invocation.parsed.all("job")
  request.nodePool = invocation.parsed.value("node-pool") ?? ""
  request.isDryRun = invocation.has("dry-run")
  return try Rebalancing(invocation: invocation).run(request)
}

private struct Rebalancing {
  let invocation: Invocation

  func run(_ request: RebalanceRequest) throws -> Int32 {
    var fewestLeft: Int = .max

    // A move can need the capacity that a later one frees, and is then given up. So it goes on while that gets further.
    while true {
      let planned: RebalanceResponse = try invocation.client.put("/v1/operator/rebalance", body: request)
      show(planned, isDryRun: request.isDryRun)
      if request.isDryRun || invocation.has("detach") { return 0 }

      let outcomes: [RebalanceResponse.Move.Outcome] = try planned.moves.map(follow)
      if case let failed = outcomes.count(where: { $0 == .failed }), failed > 0 {
        throw CommandFailure(
          "\(failed) of \(outcomes.count) allocations were stopped, and their replacements are not healthy. "
            + "`serai job status -namespace '*'` lists them")
      }

      let left: Int = outcomes.count { $0 == .givenUp }
      if left == 0 { return 0 }

      guard left < min(planned.moves.count, fewestLeft) else {
        throw CommandFailure(
          "\(left) of \(planned.moves.count) allocations did not move: the node had become full or unavailable, or the replacement "
            + "failed. `serai job status -namespace '*'` lists the failed ones")
      }
      fewestLeft = left
    }
  }

  private func show(_ planned: RebalanceResponse, isDryRun: Bool) {
    let count: Int = planned.moves.count + planned.hidden
    guard count > 0 else {
      return invocation.terminal.print(
        "Nothing to move. Groups that are being updated or are not fully available are left alone.")
    }

    invocation.terminal.print(
      "\(isDryRun ? "Would move" : "Moving") \(count) \(count == 1 ? "allocation" : "allocations")")
    let rows: [[String]] = planned.moves.map {
      [invocation.shown($0.allocationID), $0.namespace, $0.name, $0.fromNode, $0.toNode]
    }
    if !rows.isEmpty { invocation.terminal.print(Table.columns(["ID", "Namespace", "Name", "From", "To"], rows)) }
    if planned.hidden > 0 {
      invocation.terminal.print("\(planned.hidden) are in namespaces that this token may not read")
    }
  }

  /// Waits until the old allocation is stopped and the new one has proven itself.
  private func follow(_ move: RebalanceResponse.Move) throws -> RebalanceResponse.Move.Outcome {
    let path: String = "/v1/job/\(move.jobID.pathEncoded)/allocations"
    let outcome: RebalanceResponse.Move.Outcome = try invocation.client.watch(
      path, namespace: move.namespace, until: move.outcome(among:))

    let verb: String =
      switch outcome {
      case .moved: "runs on"
      case .givenUp: "did not move to"
      case .failed: "has failed on"
      }
    invocation.terminal.print("\(move.name) \(verb) node \"\(move.toNode)\"")
    return outcome
  }
}

extension RebalanceResponse.Move {
  enum Outcome {
    case moved
    /// The old allocation keeps running.
    case givenUp
    /// The old allocation was stopped, and the new one is unhealthy or gone.
    case failed
  }

  /// Nil while it is under way. An allocation that has ended may have been collected already.
  func outcome(among all: [AllocationListStub]) -> Outcome? {
    let live: [AllocationListStub] = all.filter { !$0.clientStatus.isTerminal }

    // A node that is disconnected reports no end, so the new allocation decides once the old one is stopped or unknown.
    let old = live.first { $0.id == allocationID && $0.desiredStatus == .run }
    if let old, old.clientStatus != .unknown { return old.desiredTransition.migrate == true ? nil : .givenUp }

    guard let new = live.first(where: { $0.previousAllocation == allocationID && $0.desiredStatus == .run }) else {
      return old == nil ? .failed : .givenUp
    }
    return new.deploymentStatus?.healthy.map { $0 ? .moved : .failed }
  }
}
