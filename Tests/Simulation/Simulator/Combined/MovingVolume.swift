import Codec
import Model
import Promises
import Replica
import Scheduler
import State

/// Stands in for the servers' mover of dynamic host volumes, around the real `DryRun.begin`, `VolumeMoveStep` and
/// `HandOverTrail`. The scenario's one volume begins on node 0.
extension CombinedWorkload {
  static let volumeID: Identifier = .init(random: 1, 1)
  private static let phaseTime: Milliseconds = 700

  func createVolume() {
    var capability = HostVolumeCapability()
    capability.accessMode = "single-node-multi-writer"
    capability.attachmentMode = "file-system"

    var volume = DynamicHostVolume()
    volume.id = Self.volumeID
    volume.name = GroupShape.movableVolumeName
    volume.namespace = "default"
    volume.pluginID = "mkdir"
    volume.hostPath = "/volumes/\(volume.id)"
    volume.nodeID = workers[0].id
    volume.state = DynamicHostVolume.ready
    volume.requestedCapabilities = [capability]

    workers[0].offer(volume: volume.id)
    propose { _, _ in .hostVolumeChange(HostVolumeChange(volume, entering: nil)) }
    advanceVolumeMoves()
  }

  /// Nil if the servers would refuse the move.
  func moveVolume(to node: Identifier) -> LogEntry? {
    guard var dryRun = leaderDryRun else { return nil }
    let state = dryRun.cluster.state.reader

    var request = VolumeMoveRequest(Identifier(using: &simulator.random), of: Self.volumeID, by: .command)
    request.node = node
    request.usedBytes[Self.volumeID] = Int64(scenario.cluster.volumeSize) << 20 - 1
    guard let move = try? dryRun.begin(request, region: "global") else { return nil }
    return .hostVolumeChange(move.change(of: move.volumes[0], entering: .copying, state, random: &simulator.random))
  }

  /// Nil if no move can be given up.
  func cancelVolumeMove() -> LogEntry? {
    guard let state = leader?.server.replica.state.reader, let move = VolumeMove.all(in: state).first,
      move.phase.isReversible
    else { return nil }

    return .hostVolumeChange(move.change(of: move.volumes[0], entering: .undoing, state, random: &simulator.random))
  }

  private var leaderDryRun: DryRun? {
    guard let state = leader?.server.replica.state else { return nil }

    let features = ClusterFeatures(usesStandbys: true)
    return DryRun(ClusterSnapshot(state, now: state.reader.time, features: features), queue: nil)
  }

  private func advanceVolumeMoves() {
    if isAtRest { return }
    after(Self.phaseTime) { self.advanceVolumeMoves() }

    guard let stored = committed.hostVolumes[Self.volumeID]?.value else { return }
    let isDue = committed.isBackupDue(stored, at: committed.time) && committed.backupNode(for: stored) != nil
    if stored.transfer != nil || isDue {
      return propose { state, _ in
        guard state.hostVolumes[stored.id]?.value == stored else { return nil }
        guard let transfer = stored.transfer else { return backUpVolume(state).map(LogEntry.hostVolumeChange) }
        return end(transfer, of: stored, state).map(LogEntry.hostVolumeChange)
      }
    }

    guard stored.move != nil || committed.isMissing(stored) else { return }
    simulator.note("volume: \(stored.move.map { "\($0.phase)" } ?? "missing")")
    propose { state, _ in
      guard state.hostVolumes[stored.id]?.value == stored else { return nil }
      return (adoption(of: stored, state) ?? nextChange(of: stored, state)).map(LogEntry.hostVolumeChange)
    }
  }

  private func nextChange(of volume: DynamicHostVolume, _ state: StateReader) -> HostVolumeChange? {
    guard let move = VolumeMove.all(in: state).first else { return nil }
    func enter(_ phase: HostVolumeMove.Phase?) -> HostVolumeChange {
      move.change(of: volume, entering: phase, state, random: &simulator.random)
    }

    switch VolumeMoveStep(of: move, usesStandbys: true, state) {
    case .wait: return nil
    case .giveUp: return enter(.undoing)
    case .enter(let phase): return enter(phase)

    case .confirmTarget:
      var dryRun = leaderDryRun
      return enter((try? dryRun?.confirm(move)) == nil ? .undoing : .waiting)

    case .ask(let nodes, let next):
      // No node is asked to undo a move whose source is purged and whose target is lost.
      let reachesFirst = nodes.prefix(1).allSatisfy { worker($0)?.reachesServers == true }
      guard let source = worker(move.source), let target = worker(move.target), reachesFirst else { return nil }

      // A restored move finds that its nodes have gone on.
      if move.phase.isReversible, !source.hasVolume { return enter(.undoing) }
      if move.phase == .finishing, target.finishedMoves.insert(move.id).inserted {
        target.offer(volume: volume.id)
        source.offer(volume: nil)
        source.volumeHandOver = HandOver(of: volume.id, to: volume.id, on: target.id)
      }

      // A node answers only when the servers know what it offers.
      let isKnown = move.phase != .finishing || !state.isMissing(volume)
      return isKnown && nodes.allSatisfy { worker($0)?.reachesServers == true } ? enter(next) : nil
    }
  }

  /// After a restore, records the volume on the node that its trail leads to.
  private func adoption(of volume: DynamicHostVolume, _ state: StateReader) -> HostVolumeChange? {
    guard state.restoredAt > 0, state.isMissing(volume), [nil, .finishing].contains(volume.move?.phase) else {
      return nil
    }
    if let move = volume.move, worker(move.target)?.finishedMoves.contains(move.id) == false { return nil }

    var trail = HandOverTrail(of: volume)
    while let place = trail.next {
      guard let worker = worker(place.node), worker.reachesServers else { return nil }

      var copy = DataCopy(volume.id, worker.hasVolume ? .complete : .absent)
      copy.nodeID = worker.id
      copy.handOver = worker.hasVolume ? nil : worker.volumeHandOver
      trail.add(copy)
    }
    guard let copy = trail.adoptableCopy(of: volume, state) else { return nil }

    var change = HostVolumeChange(volume, entering: nil)
    change.volume?.nodeID = copy.nodeID
    return change
  }

  func worker(_ id: Identifier) -> Worker? { workers.first { $0.id == id } }
}
