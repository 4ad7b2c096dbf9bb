import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// A cluster with dynamic volumes, whose moves a test takes through their phases. Each node has 4,000 MB of memory and of disk.
final class VolumeSite {
  struct Refused: Error { let message: String }

  var cluster: Cluster = .init()
  private(set) var nodes: [Identifier] = []
  var reader: StateReader { cluster.reader }

  init(nodes count: Int = 3) throws {
    cluster.usesStandbys = true
    nodes = try cluster.addNodes(count) { _, node in
      node.attributes[HostVolumeRPC.attribute(ofPlugin: "mkdir")] = "1"
      node.nodeResources?.memory.memoryMB = 4000
      node.nodeResources?.disk.diskMB = 4000
      node.reservedResources = nil
      DiskPolicy(.image, enforcesAll: false).describe(&node)
    }
  }

  func change(node id: Identifier, _ edit: (inout Node) -> Void) throws {
    var node = try #require(reader.node(id)).value
    edit(&node)
    try cluster.add(node)
  }

  @discardableResult func create(_ name: String, on node: Int = 0) throws -> Identifier {
    var volume = DynamicHostVolume()
    volume.canonicalize(updating: nil)
    volume.id = Identifier(using: &cluster.random)
    volume.nodeID = nodes[node]
    volume.name = name
    volume.namespace = "default"
    volume.pluginID = "mkdir"
    volume.hostPath = "/volumes/\(volume.id)"
    volume.state = DynamicHostVolume.ready
    volume.migrate = true

    try cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    try list(volume, on: volume.nodeID)
    return volume.id
  }

  func list(_ volume: DynamicHostVolume, on node: Identifier) throws {
    try change(node: node) { $0.hostVolumes[volume.name, default: HostVolumeInfo()].id = volume.id.description }
  }

  /// Runs a service until it is healthy.
  @discardableResult
  func run(
    _ name: String, with volumes: [String], count: Int = 1, memory: Int = 256, _ edit: (inout Job) -> Void = { _ in }
  )
    throws -> Job
  {
    let job = makeJob(name, count: count) { job in
      for source in volumes {
        var request = VolumeRequest()
        request.type = "host"
        request.source = source
        request.sticky = true
        request.accessMode = "single-node-writer"
        job.taskGroups[0].volumes[source] = request
      }
      job.taskGroups[0].tasks[0].resources?.memoryMB = memory
      edit(&job)
    }
    try cluster.run(job)
    try cluster.settle(name, healthy: true)

    // Only an allocation whose task runs counts as serving.
    var task = TaskState()
    task.state = .running
    try report(cluster.running(name)) { $0.taskStates = ["main": task] }
    try cluster.evaluate(name)
    return job
  }

  func report(_ allocations: [StoredAllocation], _ edit: (inout AllocationStatusChange) -> Void) throws {
    var payload = AllocationClientUpdates()
    for allocation in allocations {
      var update = AllocationStatusChange()
      update.id = allocation.id
      update.clientStatus = allocation.clientStatus
      update.deploymentStatus = allocation.deploymentStatus
      edit(&update)
      payload.updates.append(update)
    }
    try cluster.apply(.allocationClientUpdates(payload))
  }

  func live(_ job: String) -> [StoredAllocation] { cluster.allocations(job).filter { !$0.isTerminal && !$0.isStandby } }
  func standbys(_ job: String) -> [StoredAllocation] {
    cluster.allocations(job).filter { !$0.isTerminal && $0.isStandby }
  }

  func prepare(_ job: String) throws {
    try report(standbys(job)) {
      $0.condition = .init()
      $0.condition?.preparation = .ready
    }
  }

  func endStopped(_ job: String) throws {
    try report(cluster.allocations(job).filter(\.isServerTerminal)) { $0.clientStatus = .complete }
    try cluster.evaluate(job, .allocStop)
  }

  var dryRun: DryRun { cluster.dryRun }

  /// Records a move, and evaluates no job.
  func begin(_ volume: Identifier, megabytes: Int64 = 1, to node: Int? = nil, avoiding: [Identifier] = []) throws
    -> VolumeMove
  {
    var request = VolumeMoveRequest(Identifier(using: &cluster.random), of: volume, by: .command)
    request.node = node.map { nodes[$0] }
    request.avoidedNodes = avoiding
    request.usedBytes[volume] = megabytes << 20 - 1

    var dryRun = dryRun
    let move: VolumeMove
    do { move = try dryRun.begin(request, region: "global") } catch { throw Refused(message: error.sentence(reader)) }

    for volume in move.volumes { try cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: .copying))) }
    return move
  }

  func current(_ move: VolumeMove) throws -> VolumeMove {
    try #require(VolumeMove(move.id, to: move.target, in: reader))
  }

  func step(_ move: VolumeMove) throws -> VolumeMoveStep {
    VolumeMoveStep(of: try current(move), usesStandbys: true, reader)
  }

  /// Also evaluates the jobs that the entries name.
  /// - Parameter entries: how many the leader gets to write.
  func enter(_ phase: HostVolumeMove.Phase?, _ begun: VolumeMove, entries: Int = .max) throws {
    let move = try current(begun)
    for volume in move.volumes.prefix(entries) {
      let state = reader
      let change = move.change(of: volume, entering: phase, state, random: &cluster.random)

      try cluster.apply(.hostVolumeChange(change))
      for evaluation in change.evaluations { try cluster.evaluate(evaluation.jobID, evaluation.triggeredBy) }
    }
  }
}
