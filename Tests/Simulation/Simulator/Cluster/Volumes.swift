import Codec
import Model
import Replica
import State

/// What happens about CSI volumes.
enum VolumeEvent {
  /// Leaders look for claims that wait for the controller, and operators for those of lost nodes.
  case look
  /// A leader's call reaches the controller, with the log index at which it was decided.
  case call(CSIClaim, index: UInt64, host: Int)
}

/// The storage provider, and the leaders' calls that are on their way to it.
struct SimulatedStorage {
  /// By volume, the nodes that it is attached to.
  var attachments: [String: Set<Identifier>] = [:]
  /// By volume, the newest index that the controller has seen.
  var indexes: [String: UInt64] = [:]
  /// The hosts and volumes with a call under way.
  var busy: Set<String> = []

  /// `shared` has many writers. Two jobs compete for `single`, and a third has a volume for each allocation.
  static let volumes: [String] = ["shared", "single"] + (0..<6).map { "own[\($0)]" }
}

/// A claim as its node has stored it.
struct SimulatedMount {
  var claim: CSIClaim
  var phase: CSIMountPhase = .claiming
}

/// Claims, with the real state, scheduler and phases around a simulated plugin.
extension ClusterWorkload {
  func beginVolumes() {
    for id in SimulatedStorage.volumes { call(.volume(.register(id)), from: .storage, to: 0) }
    later(.volume(.look), after: 50_000_000)
  }

  func addVolume(to job: inout Job) {
    guard let source = ["job0": "shared", "job3": "own", "job4": "single", "job5": "single"][job.id] else { return }
    var request = VolumeRequest()
    (request.name, request.type, request.source, request.perAlloc) = ("v", "csi", source, source == "own")
    request.accessMode = source == "shared" ? "multi-node-multi-writer" : "single-node-writer"
    request.attachmentMode = "file-system"
    job.taskGroups[0].volumes = ["v": request]
    // A canary could never have the volume of what it is to replace.
    job.taskGroups[0].update?.canary = 0
    job.update?.canary = 0
  }

  // MARK: Servers

  func entry(for request: CallRequest.Volume, _ state: StateReader) -> LogEntry? {
    switch request {
    case .register(let id):
      var stored = StoredCSIVolume()
      (stored.volume.namespace, stored.volume.id, stored.volume.pluginID) = ("default", id, "p")
      stored.volume.requestedCapabilities = CSIAccessMode.allCases.map {
        CSIVolumeCapability(accessMode: $0.rawValue, attachmentMode: "file-system")
      }
      return .csiVolumeUpsert(CSIVolumeUpsert(stored))
    case .claim(let claim): return state.hasEnded(claim) ? nil : .csiClaimChange(CSIClaimChange(.requested, claim))
    case .release(let claim): return .csiClaimChange(CSIClaimChange(.unpublished, claim))
    case .record(let change): return .csiClaimChange(change)
    }
  }

  func happen(_ event: VolumeEvent) {
    guard case .call(let claim, let index, let host) = event else { return lookForControllerWork() }
    storage.busy.remove("\(host) \(claim.volumeID)")
    var response = CSIPluginResponse(failure: CSIFailure(.transient, "no answer"))
    let isFaulty: Bool = !simulator.isHealing && simulator.random.chance(200)
    let isOvertaken: Bool = index < storage.indexes[claim.volumeID] ?? 0
    // A call that fails may have taken effect all the same.
    if !isOvertaken, !isFaulty || simulator.random.chance(500) {
      storage.indexes[claim.volumeID] = index
      perform(claim)
      if !isFaulty { response = CSIPluginResponse() }
    }
    if let change = claim.change(after: response, attempts: 1) {
      call(.volume(.record(change)), from: .storage, to: host)
    }
  }

  /// Also servers that only believe that they lead: their calls are the late ones.
  private func lookForControllerWork() {
    later(.volume(.look), after: 50_000_000)
    for host in simulator.hosts where host.pausedUntil <= now {
      guard let server = server(on: host), server.isLeading else { continue }
      let state: StateReader = server.replica.committed
      detachLostWriters(state, through: host.place)
      for (_, row) in state.csiClaims where row.value.controllerOperation != nil {
        guard storage.busy.insert("\(host.place) \(row.value.volumeID)").inserted else { continue }
        let delay: UInt64 = simulator.random.between(
          1_000_000, simulator.random.chance(50) ? 3_000_000_000 : 100_000_000)
        later(.volume(.call(row.value, index: state.index, host: host.place)), after: delay)
      }
    }
  }

  /// `volume detach`, by an operator who has seen that the task is gone.
  private func detachLostWriters(_ state: StateReader, through host: Int) {
    for (_, row) in state.csiClaims where state.isLostWriter(row.value) && state.hasEnded(row.value) {
      let run: SimulatedNode.Run? = nodes.first { $0.id == row.value.nodeID }?.runs[row.value.allocationID]
      if run?.phase ?? .ended == .ended || simulator.bug == .detachesLiveWriters {
        call(.volume(.release(row.value)), from: .storage, to: host)
      } else {
        simulator.result.coverage.note(.lostWriterAwaited)
      }
    }
  }

  /// A node that was detached cannot write. Without a controller, nothing keeps a node from it.
  private func canWrite(_ node: Identifier, to volume: String) -> Bool {
    !simulator.plan.attachesVolumes || storage.attachments[volume]?.contains(node) == true
  }

  private func perform(_ claim: CSIClaim) {
    simulator.note("controller: \(claim.state.rawValue) \(claim.volumeID) for \(claim.allocationID)")
    guard claim.state == .attaching else {
      storage.attachments[claim.volumeID]?.remove(claim.nodeID)
      return checkNobodyUses(claim.volumeID, on: claim.nodeID)
    }
    storage.attachments[claim.volumeID, default: []].insert(claim.nodeID)
    if claim.volumeID != "shared", storage.attachments[claim.volumeID] != [claim.nodeID] {
      simulator.checker.fail("single-writer volume \(claim.volumeID) is attached to two nodes")
    }
  }

  /// A volume may be taken from a running task only when the servers have given its allocation up.
  private func checkNobodyUses(_ volume: String, on node: Identifier) {
    let states: [StateReader] = simulator.hosts.compactMap { server(on: $0)?.replica.committed }
    guard let newest = states.max(by: { $0.index < $1.index }), newest.index >= storage.indexes[volume] ?? 0 else {
      return
    }
    for run in nodes.filter({ $0.id == node }).flatMap(\.held) {
      guard let claim = run.allocation.value.csiClaims.first, claim.volumeID == volume, !newest.hasEnded(claim) else {
        continue
      }
      simulator.checker.fail("volume \(volume) is detached while allocation \(claim.allocationID) uses it")
    }
  }

  // MARK: Nodes

  /// Whether the run has its volume. It begins to claim it otherwise.
  func hasVolume(_ run: SimulatedNode.Run, on place: Int) -> Bool {
    guard let claim = run.allocation.value.csiClaims.first else { return true }
    if nodes[place].mounts[claim.allocationID] == nil {
      nodes[place].mounts[claim.allocationID] = SimulatedMount(claim: claim)
    }
    guard nodes[place].mounts[claim.allocationID]?.phase == .published else { return false }
    let writers = nodes.filter { canWrite($0.id, to: claim.volumeID) }.flatMap(\.held)
    if claim.volumeID != "shared", canWrite(claim.nodeID, to: claim.volumeID),
      writers.contains(where: { $0.allocation.value.csiClaims.first?.volumeID == claim.volumeID })
    {
      simulator.checker.fail("single-writer volume \(claim.volumeID) gets a second writer, \(claim.allocationID)")
    }
    simulator.result.coverage.note(.volumeMounted)
    return true
  }

  /// Random cuts seldom hit a writer for long enough to have it replaced.
  func cutWriter(for time: UInt64) {
    let writing: [SimulatedNode] = nodes.filter { node in
      node.mounts.values.contains { $0.phase == .published && $0.claim.volumeID != "shared" }
    }
    guard !writing.isEmpty, nodes.allSatisfy({ $0.cutUntil <= now }) else { return }
    nodes[writing[simulator.random.below(writing.count)].place].cutUntil = now + time
  }

  /// Takes one step of each claim. An agent that is killed goes on from the stored phases.
  func advanceMounts(on place: Int) {
    for (id, var mount) in nodes[place].mounts.sorted(by: { $0.key < $1.key }) {
      let phase: SimulatedNode.Run.Phase = nodes[place].runs[id]?.phase ?? .ended
      if phase == .ended || (phase == .stopping && simulator.bug == .releasesVolumesEarly) {
        mount.phase = mount.phase.undoing
      }
      switch mount.phase {
      case .claiming:
        call(.volume(.claim(mount.claim)), from: .node(place, epoch: nodes[place].epoch), to: nodes[place].host)
      case .releasing:
        call(.volume(.release(mount.claim)), from: .node(place, epoch: nodes[place].epoch), to: nodes[place].host)
      default: mount.phase = mount.phase.next ?? mount.phase
      }
      nodes[place].mounts[id] = mount
    }
  }

  func answered(_ request: CallRequest.Volume, _ answer: CallAnswer, by host: Int, on place: Int?) {
    switch (request, answer, place) {
    case (.register, .unknown, _):
      call(.volume(request), from: .storage, to: simulator.random.below(simulator.hosts.count))
    case (.claim(let claim), .done, let place?):
      let granted: Bool =
        server(on: simulator.hosts[host])?.replica.committed.csiClaims[claim.key]?.value.state == .attached
      if granted, nodes[place].mounts[claim.allocationID]?.phase == .claiming {
        nodes[place].mounts[claim.allocationID]?.phase = .staging
      }
    case (.release(let claim), .done, let place?): nodes[place].mounts[claim.allocationID] = nil
    default: break
    }
  }

  // MARK: In the end

  /// A claim that is stuck, a mount that is left, or a volume that is attached where no claim is or the other way round.
  func volumeUnrest(_ state: StateReader) -> String? {
    for (_, row) in state.csiClaims where state.hasEnded(row.value) || row.value.state != .attached {
      return "a claim is stuck \(row.value.state.rawValue): \(row.value.inUse)"
    }
    for id in SimulatedStorage.volumes where simulator.plan.attachesVolumes {
      let claiming = Set(state.csiClaims(on: CSIVolumeKey("default", id)).map(\.nodeID))
      if claiming != storage.attachments[id] ?? [] { return "volume \(id) is not attached where it is claimed" }
    }
    for node in nodes where Set(node.mounts.keys) != Set(state.csiClaims(onNode: node.id).map(\.allocationID)) {
      return "node \(node.place) has other mounts than claims"
    }
    return nil
  }
}

extension Placeability {
  /// Whether the group's one volume is held by an allocation that is to go on.
  static func waitsForVolume(_ group: TaskGroup, _ state: StateReader) -> Bool {
    group.volumes["v"]?.source == "single"
      && state.allocations.contains {
        !$0.value.value.isTerminal && $0.value.value.group?.volumes["v"]?.source == "single"
      }
  }
}

extension Node {
  /// Gives it a healthy monolith.
  mutating func addPlugin(attaches: Bool) {
    var (info, controller) = (CSIInfo(), CSIControllerInfo())
    controller.supportsAttachDetach = attaches
    (info.pluginID, info.healthy, info.nodeInfo, info.controllerInfo) = ("p", true, CSINodeInfo(), controller)
    (self.csiNodePlugins, self.csiControllerPlugins) = (["p": info], ["p": info])
  }
}
