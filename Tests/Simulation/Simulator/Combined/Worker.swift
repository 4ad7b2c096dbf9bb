import Codec
import Lifecycle
import Model
import Promises

/// A worker's machine: its clocks, its disk and its processes, all of which outlive an agent.
final class Worker {
  unowned let world: CombinedWorkload
  let number: Int
  private(set) var registration: Node
  private(set) var agent: SimulatedAgent?

  /// The supervisor's, by allocation and task. One that has ended stays until an agent destroys it.
  var processes: [Identifier: [String: SimulatedProcess]] = [:]
  /// The data in each allocation's directory is one token.
  var disks: [Identifier: String] = [:]
  /// The moves that have brought the dynamic volume here, and where it was last sent.
  var finishedMoves: Set<Identifier> = []
  var volumeHandOver: HandOver?
  /// What the last agent had stored when it was killed.
  private var stored: [SimulatedRunner.Stored] = []

  var cutUntil: Milliseconds = 0
  var reportsDelayedUntil: Milliseconds = 0
  var isBroken: Bool = false
  /// When each of the faults ends that hit all services here.
  var spoiledUntil: [Promises.Action: Milliseconds] = [:]
  /// Nanoseconds.
  var clockError: Int64 = 0
  private var agentStarts: UInt32 = 0
  private var bootTime: UInt64 = 0

  init(_ number: Int, in world: CombinedWorkload) {
    self.world = world
    self.number = number

    let simulator: Simulator = world.simulator
    registration = Self.registration(
      of: number, in: world.scenario.cluster, plan: simulator.plan, random: &simulator.random)
  }

  static func registration(of number: Int, in cluster: ClusterShape, plan: Plan, random: inout Random) -> Node {
    var node: Node = SimulatedNode(place: number, plan: plan, random: &random).registration
    if cluster.poolNodes.contains(number) { node.nodePool = JobShape.Pool.other.rawValue }
    node.meta["rack"] = ClusterShape.rack(of: number)
    node.nodeResources?.cpu.cpuShares = Int64(cluster.cpu)
    node.nodeResources?.memory.memoryMB = Int64(cluster.memory)
    node.nodeResources?.disk.diskMB = Int64(cluster.disk)
    node.nodeResources?.devices = Self.devices(gpus: cluster.gpus(of: number))
    node.drivers["raw_exec"] = node.drivers["exec"]
    node.attributes["driver.raw_exec"] = "1"
    node.attributes["nomad.service_discovery"] = "true"
    node.attributes["plugins.host_volume.mkdir.version"] = "1"
    if cluster.hasBackups { node.attributes[BackupManifest.attribute] = "true" }
    if cluster.volumeSize > 0 { DiskPolicy(.measurement, enforcesAll: false).describe(&node) }

    if cluster.containerNodes.contains(number) {
      node.drivers["docker"] = node.drivers["exec"]
      node.attributes["driver.docker"] = "1"
    }
    if cluster.volumeNodes.contains(number) {
      node.hostVolumes[GroupShape.volumeName] = HostVolumeInfo()
    }
    return node
  }

  private static func devices(gpus count: Int) -> [NodeDeviceResource] {
    var model: NodeDeviceResource = .init()
    model.vendor = "vendor"
    model.type = "gpu"
    model.name = "model"
    model.instances = (0..<count).map { number in
      var gpu: NodeDevice = .init()
      gpu.id = ClusterShape.gpu(number)
      gpu.healthy = true
      return gpu
    }
    return count > 0 ? [model] : []
  }

  static func number(ofNodeNamed name: String) -> Int { Int(name.dropFirst("node-".count)) ?? -1 }

  var id: Identifier { registration.id }
  var reachesServers: Bool { agent != nil && cutUntil <= world.now && world.leader != nil }

  var bootID: String { String(bootTime) }

  var now: Lifecycle.Moment {
    let real: UInt64 = world.simulator.now
    return .init(
      wall: Timestamp(nanoseconds: SimulatedClock.wall(real, error: clockError)),
      steady: Timestamp(nanoseconds: Int64(real - bootTime) + 1))
  }

  var mainProcesses: [SimulatedProcess] {
    processes.keys.sorted().compactMap { processes[$0]?[SimulatedProcess.mainTask] }.filter(\.isRunning)
  }

  func setHealth(ofGPU number: Int, to isHealthy: Bool) {
    registration.nodeResources?.devices[0].instances[number].healthy = isHealthy
  }

  func suffers(_ fault: Promises.Action) -> Bool { spoiledUntil[fault, default: 0] > world.now }

  var hasVolume: Bool { registration.hostVolumes[GroupShape.movableVolumeName] != nil }

  /// - Parameter volume: nil withdraws the dynamic volume.
  func offer(volume: Identifier?) {
    var info = HostVolumeInfo()
    info.id = volume?.description ?? ""
    registration.hostVolumes[GroupShape.movableVolumeName] = volume == nil ? nil : info

    let cluster = world.scenario.cluster
    registration.nodeResources?.disk.diskMB = Int64(cluster.disk - (volume == nil ? 0 : cluster.volumeSize))
  }

  func noteRestore(at index: UInt64) { registration.attributes[DataCopyRequest.restoreAttribute] = String(index) }

  func startAgent() {
    agentStarts += 1
    let agent: SimulatedAgent = .init(on: self, epoch: agentStarts)
    self.agent = agent
    agent.start(restoring: stored)
  }

  func killAgent() {
    stored = agent?.orderedRunners.map(\.stored) ?? []
    agent = nil
  }

  func cutPower() {
    for id in processes.keys.sorted() {
      for process in (processes[id] ?? [:]).values { process.kill() }
    }
    processes = [:]
    bootTime = world.simulator.now
    registration.attributes[Node.bootEpochAttribute] = String(agentStarts + 1)
    for position in stored.indices { stored[position].template = stored[position].template.forNextBoot }
  }
}

extension Node {
  var brokenGPUs: [String] { (self.nodeResources?.devices ?? []).flatMap(\.instances).filter { !$0.healthy }.map(\.id) }
}
