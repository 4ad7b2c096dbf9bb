internal import Async
internal import Codec
internal import Explain
internal import Log
internal import Model
internal import Scheduler
internal import State
internal import Transport

/// The leader carries out each `VolumeMoveStep`, and begins the moves that drains need.
///
/// It acts only on committed phases, so a leader that has been replaced cannot have the wrong copy deleted.
extension VolumeMoveEndpoints {
  /// With their pauses the attempts take about 20 s, which outlasts the restart of an agent.
  private static let attempts: Int = 9
  private static let longestPause: Duration = .seconds(4)
  /// Deleting a large copy takes its time.
  private static let callTimeout: Duration = .seconds(90)
  /// How long one attempt waits for the scheduler to place a standby.
  private static let placingTime: Nanoseconds = .seconds(10)
  private static let watched: [WatchKey] = [.table(.hostVolumes), .table(.nodes)]

  /// One task works on each move.
  func keepMovingVolumes() async {
    await withDiscardingTaskGroup { group in
      var known: Set<Identifier> = []
      var restoredAt: UInt64 = reader.restoredAt

      while !Task.isCancelled {
        let mark: TableMark = mark(of: .hostVolumes)
        // A snapshot can bring back a move whose task has ended.
        if restoredAt != reader.restoredAt { known = [] }
        restoredAt = reader.restoredAt

        let moves = VolumeMove.all(in: reader)
        for move in moves where !known.contains(move.id) { group.addTask { await carryOut(move.id, to: move.target) } }
        known = Set(moves.map(\.id))
        await waitForChange(since: mark)
      }
    }
  }

  /// One after the other, so that each move leaves the earlier ones their capacity.
  func keepDrainingVolumes() async {
    @Sendable func wanted(_ state: StateReader) -> [DynamicHostVolume] {
      state.hostVolumes.compactMap { $1.value.move == nil && state.isDrained($1.value) ? $1.value : nil }
    }
    var backoff: Backoff = .init(first: .seconds(1), limit: .seconds(30))
    var targets: [Identifier: [Identifier]] = [:]

    while !Task.isCancelled {
      let volumes: [DynamicHostVolume] = wanted(
        await reader(watching: Self.watched, deadline: now + .hours(1)) { !wanted($0).isEmpty })
      if volumes.contains(where: \.moveProblem.isEmpty) { backoff.reset() }
      targets = targets.filter { id, _ in reader.hostVolumes[id].map { reader.isDrained($0.value) } == true }

      for id in volumes.map(\.id) {
        // It may have left with an earlier volume.
        guard let volume = wanted(reader).first(where: { $0.id == id }) else { continue }

        let failed = volume.moveProblem.isEmpty ? [] : targets[id] ?? []
        guard let move = await beginForDrain(volume, avoiding: failed) else { continue }
        targets[id] = failed.filter { $0 != move.target } + [move.target]
      }

      // Only a volume that was not among these, or whose problem a new drain has cleared, ends the pause.
      let index = reader.index
      let tried: Set<Identifier> = .init(volumes.map(\.id))
      let pause: Nanoseconds = .init(Int64(backoff.next() / .nanoseconds(1)))
      _ = await reader(watching: Self.watched, deadline: now + pause) { state in
        wanted(state).contains { !tried.contains($0.id) || $0.moveProblem.isEmpty && $0.modifyIndex > index }
      }
    }
  }

  private func beginForDrain(_ volume: DynamicHostVolume, avoiding nodes: [Identifier]) async -> VolumeMove? {
    var request = VolumeMoveRequest(Identifier.random(), of: volume.id, by: .drain)
    request.avoidedNodes = nodes

    do throws(ServerError) {
      return try await begin(request)
    } catch {
      let problem: String = error.message
      guard problem != volume.moveProblem, !Task.isCancelled else { return nil }

      logger.warn("a drain cannot move a host volume", ["volume_id": "\(volume.id)", "error": problem])
      // The next attempt records it if this one cannot.
      try? await update(volume) { _ in
        var change: HostVolumeChange = .init(volume, entering: nil)
        change.volume?.moveProblem = problem
        return change
      }
      return nil
    }
  }

  private func carryOut(_ id: Identifier, to target: Identifier) async {
    let usesStandbys = await core.dryRun.usesStandbys
    var backoff: Backoff = .init(limit: Self.longestPause, jitter: false)
    var phase: HostVolumeMove.Phase?

    while !Task.isCancelled, let move = VolumeMove(id, to: target, in: reader) {
      let volumes = move.volumes.map(\.id.description).joined(separator: ",")
      if phase != move.phase {
        logger.info("moving a host volume", ["volume_id": volumes, "phase": move.phase.rawValue])
        backoff.reset()
      }
      phase = move.phase

      do {
        try await takeStep(of: move, usesStandbys: usesStandbys)
      } catch {
        let problem: String = (error as? RPCError)?.message ?? "\(error)"
        if backoff.attempts < Self.attempts {
          logger.warn("a step of a host volume's move failed", ["volume_id": volumes, "error": problem])
        }

        let isHopeless: Bool = (error as? RPCError)?.code == .invalid || backoff.attempts + 1 >= Self.attempts
        if isHopeless, move.phase.isReversible, (try? await giveUp(id, to: target, because: problem)) != nil {
          continue
        }
        if isHopeless, move.phase == .finishing { await note(problem, about: move) }
        await backoff.wait()
      }
    }
  }

  /// A move that can no longer be undone keeps trying, so its volumes have to say what an operator must mend.
  private func note(_ problem: String, about move: VolumeMove) async {
    for var volume in move.volumes where volume.moveProblem != problem {
      volume.moveProblem = problem

      // The next attempt records it if this one cannot.
      try? await update(volume) { [volume] _ in HostVolumeChange.with { $0.volume = volume } }
    }
  }

  private func takeStep(of move: VolumeMove, usesStandbys: Bool) async throws {
    let step = VolumeMoveStep(of: move, usesStandbys: usesStandbys, reader)

    @Sendable func isDue(_ state: StateReader) -> Bool {
      let current = VolumeMove(move.id, to: move.target, in: state)
      return current.map { VolumeMoveStep(of: $0, usesStandbys: usesStandbys, state) } == step
    }
    func endsWithin(_ time: Nanoseconds) async -> Bool {
      let keys = Self.watched + [.table(.allocations), .table(.jobs)]
      return !isDue(await reader(watching: keys, deadline: now + time) { !isDue($0) })
    }

    switch step {
    case .wait: _ = await endsWithin(.minutes(1))
    case .giveUp(let reason): _ = try await giveUp(move.id, to: move.target, because: reason)
    case .enter(let phase): try await enter(phase, move, provided: isDue)

    case .confirmTarget:
      if let refusal = try await refusal(of: move) { throw RPCError(.invalid, refusal) }
      try await enter(.waiting, move) { _ in true }
      guard await endsWithin(Self.placingTime) else {
        throw RPCError(.unavailable, "the scheduler has placed no replacement on the target")
      }

    case .ask(let nodes, let next):
      var paths: [Identifier: String] = [:]

      for node in nodes {
        // The target copies all volumes at the same time. A finished copy would begin again if it were asked again.
        var unfinished = move.volumes
        while !unfinished.isEmpty {
          guard isDue(reader), !Task.isCancelled else { return }

          let volume = unfinished.removeFirst()
          let outcome: HostVolumeOutcome = try await clients.call(
            node: node, HostVolumeMove.method, volume, timeout: Self.callTimeout)
          if outcome.isUnfinished { unfinished.append(volume) }
          if node == move.target, next ?? move.phase == .finishing { paths[volume.id] = outcome.hostPath }
        }
      }
      try await enter(next, move, paths: paths) { _ in true }
    }
  }

  /// Nil if the target can still take the users.
  private func refusal(of move: VolumeMove) async throws(ServerError) -> String? {
    try await dryRuns.run { dryRun, _ throws(ServerError) -> String? in
      do throws(VolumeMoveRequest.Refusal) {
        try dryRun.confirm(move)
        return nil
      } catch {
        return error.sentence(dryRun.cluster.state.reader)
      }
    }
  }

  /// Takes the volumes into a phase, one entry each. The first entry decides, provided that the move is still as it was seen.
  /// - Parameter paths: where the volumes are on the target.
  private func enter(
    _ phase: HostVolumeMove.Phase?, _ move: VolumeMove, paths: [Identifier: String] = [:],
    provided isDue: @escaping @Sendable (StateReader) -> Bool
  ) async throws(ServerError) {
    for (position, volume) in move.volumes.enumerated() {
      try await update(volume) { state throws(ServerError) in
        let current = VolumeMove(move.id, to: move.target, in: state)
        let holds =
          position == 0 ? current?.volumes == move.volumes && isDue(state) : current?.phase == phase ?? move.phase
        guard holds else { throw Self.overtaken }

        var random = SystemRandomNumberGenerator()
        var change = move.change(of: volume, entering: phase, state, random: &random)
        if let path = paths[volume.id] { change.volume?.hostPath = path }
        if phase == nil, move.phase == .finishing { change.volume?.moveProblem = "" }
        if phase == nil { change.evaluations = systemEvaluations(for: .none, state) }
        return change
      }
    }
  }
}
