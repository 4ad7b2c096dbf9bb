import Codec
import Model
import Scheduler
import State

@testable import Replica

/// One thing that somebody does or that happens. It draws from its own numbers, so that a history without some of its steps
/// is a history, too.
struct HistoryStep: CustomStringConvertible {
  enum Kind: Int, CaseIterable {
    case register, registerAgain, scale, stop, stopAllocation, drain, endDrain, eligibility, cut, restart, leader
    case promote, pause, resume, failDeployment, configure, collect, wait, longWait
  }
  let kind: Kind
  let seed: UInt64
  var description: String { "\(kind) \(seed)" }
}

/// What generated histories are made of.
enum HistoryDrawing {
  static let jobs: [(id: String, type: JobType)] = [
    ("web", .service), ("api", .service), ("db", .service), ("batch", .batch), ("agent", .system), ("once", .sysbatch),
  ]

  static func node(_ number: Int, _ random: inout RandomBits) -> Node {
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    var node = Node()
    node.id = Identifier(using: &random)
    node.secretID = Identifier(using: &random)
    node.name = "n\(number)"
    node.datacenter = "dc\(number % 2 + 1)"
    node.nodePool = "default"
    node.status = .ready
    node.attributes = ["kernel.name": "linux", "driver.exec": "1"]
    node.meta = ["rack": "r\(number % 3)"]
    var driver = DriverInfo()
    driver.detected = true
    driver.healthy = true
    node.drivers = ["exec": driver]
    var resources = NodeResources()
    let cores = draw(2...4)
    resources.cpu.cpuShares = Int64(cores * 1_000)
    resources.cpu.totalCpuCores = cores
    resources.cpu.reservableCpuCores = Array(0..<cores)
    resources.memory.memoryMB = Int64(1_024 * draw(1...4))
    resources.disk.diskMB = 10_000
    var network = NodeNetworkResource()
    network.mode = "host"
    var address = NodeNetworkAddress()
    address.alias = "default"
    address.address = "10.0.0.\(number + 1)"
    network.addresses = [address]
    resources.nodeNetworks = [network]
    var device = NodeDeviceResource()
    (device.vendor, device.type, device.name) = ("v", "gpu", "m")
    device.instances = (0..<draw(0...2)).map {
      var instance = NodeDevice()
      instance.id = "\(number)-\($0)"
      instance.healthy = true
      return instance
    }
    if !device.instances.isEmpty { resources.devices = [device] }
    var volume = HostVolumeInfo()
    volume.path = "/data"
    if number % 2 == 0 { node.hostVolumes["data"] = volume }
    node.nodeResources = resources
    if draw(0...5) == 0 { node.nodeMaxAllocs = draw(2...4) }
    return node
  }

  static func job(_ id: String, _ type: JobType, _ random: inout RandomBits) -> Job {
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    func chance(_ percent: Int) -> Bool { draw(1...100) <= percent }
    var job = Job()
    job.id = id
    job.type = type
    job.datacenters = chance(85) ? ["*"] : ["dc1"]
    job.priority = [20, 35, 50, 65, 80][draw(0...4)]
    job.allAtOnce = chance(8) ? true : nil
    if chance(10), !job.runsOnEveryNode { job.constraints.append(constraint("", "distinct_hosts", "true")) }
    if chance(10), !job.runsOnEveryNode {
      job.constraints.append(constraint("${meta.rack}", "distinct_property", "\(draw(1...2))"))
    }
    if chance(20), type == .service || type == .batch {
      var spread = Spread()
      spread.attribute = chance(50) ? "${node.datacenter}" : "${meta.rack}"
      spread.weight = 50
      job.spreads = [spread]
    }
    for number in 0..<(chance(20) ? 2 : 1) { job.taskGroups.append(group(number, type, &random)) }
    if type == .service || type == .system {
      var update = UpdateStrategy()
      update.maxParallel = chance(8) ? 0 : draw(1...3)
      update.minHealthyTime = .seconds(10)
      update.healthyDeadline = .minutes(5)
      update.progressDeadline = chance(10) ? .zero : .minutes(10)
      update.autoRevert = chance(30)
      update.stagger = .seconds(5)
      if chance(30) {
        update.canary = type == .system ? 50 : draw(1...2)
        update.autoPromote = chance(70)
      }
      if update.maxParallel == 0 { (update.canary, update.autoPromote, update.autoRevert) = (0, false, false) }
      job.update = update
    }
    job.canonicalize()
    job.fillRegistrationDefaults()
    return job
  }

  private static func group(_ number: Int, _ type: JobType, _ random: inout RandomBits) -> TaskGroup {
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    func chance(_ percent: Int) -> Bool { draw(1...100) <= percent }
    var group = TaskGroup()
    group.name = ["main", "side"][number]
    group.count = type == .system || type == .sysbatch ? 1 : draw(0...5)
    var task = JobTask()
    task.name = "main"
    task.driver = "exec"
    task.env["V"] = "\(draw(0...3))"
    task.env["CONDUCT"] = chance(80) ? "good" : chance(60) ? "fails" : "ails"
    var resources = Resources()
    resources.cpu = 100 * draw(1...12)
    resources.memoryMB = 64 * draw(1...8)
    if chance(12) { (resources.cpu, resources.cores) = (nil, draw(1...2)) }
    if chance(10) {
      var device = RequestedDevice()
      device.name = "gpu"
      device.count = 1
      resources.devices = [device]
    }
    task.resources = resources
    group.tasks = [task]
    var disk = EphemeralDisk()
    (disk.sizeMB, disk.sticky, disk.migrate) = (100, chance(15), chance(10))
    group.ephemeralDisk = disk
    if chance(25) {
      var network = NetworkResource()
      if chance(50) { network.reservedPorts = [port("http", 80 + draw(0...1))] }
      network.dynamicPorts = [port("a", 0)]
      group.networks = [network]
    }
    if chance(8) {
      var volume = VolumeRequest()
      (volume.name, volume.type, volume.source) = ("data", "host", "data")
      volume.accessMode = chance(50) ? "single-node-single-writer" : ""
      group.volumes["data"] = volume
    }
    if type != .batch, type != .sysbatch, chance(35) {
      var disconnect = DisconnectStrategy()
      switch draw(0...2) {
      case 0: disconnect.lostAfter = .seconds(Int64([40, 300, 3_600][draw(0...2)]))
      case 1: disconnect.stopOnClientAfter = .seconds(Int64([20, 120][draw(0...1)]))
      default: break
      }
      disconnect.replace = chance(70)
      disconnect.reconcile = ["best_score", "keep_original", "keep_replacement", "longest_running"][draw(0...3)]
      group.disconnect = disconnect
    }
    if type == .service || type == .batch, chance(60) {
      var reschedule = ReschedulePolicy()
      reschedule.delay = .seconds(Int64([5, 30][draw(0...1)]))
      reschedule.delayFunction = ["constant", "exponential", "fibonacci"][draw(0...2)]
      reschedule.maxDelay = .minutes(5)
      reschedule.unlimited = chance(70)
      if reschedule.unlimited == false { (reschedule.attempts, reschedule.interval) = (draw(0...3), .minutes(30)) }
      group.reschedulePolicy = reschedule
    }
    if type == .service, chance(40) {
      var migrate = MigrateStrategy()
      migrate.maxParallel = draw(1...2)
      group.migrate = migrate
    }
    return group
  }

  private static func constraint(_ left: String, _ operand: String, _ right: String) -> Constraint {
    var constraint = Constraint()
    (constraint.lTarget, constraint.operand, constraint.rTarget) = (left, operand, right)
    return constraint
  }

  private static func port(_ label: String, _ value: Int) -> Port {
    var port = Port()
    (port.label, port.value) = (label, value)
    return port
  }
}

extension PlayedCluster {
  /// A cluster of one to six nodes.
  static func drawn(seed: UInt64) -> PlayedCluster {
    var random = RandomBits(seed: seed)
    var cluster = PlayedCluster(seed: seed)
    for number in 0..<Int.random(in: 1...6, using: &random) { cluster.add(HistoryDrawing.node(number, &random)) }
    return cluster
  }

  mutating func take(_ step: HistoryStep) {
    var random = RandomBits(seed: step.seed)
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    let nodes = clients.keys.sorted()
    let node = nodes[draw(0...nodes.count - 1)]
    let (id, type) = HistoryDrawing.jobs[draw(0...HistoryDrawing.jobs.count - 1)]
    let key = JobKey("default", id)
    note("--- \(step) (\(id), \(reader.node(node)?.value.name ?? ""))")
    switch step.kind {
    case .register, .registerAgain: register(HistoryDrawing.job(id, type, &random))
    case .scale:
      guard let job = reader.job(key)?.spec.value, type == .service || type == .batch else { break }
      var payload = JobScaling()
      (payload.namespace, payload.jobID, payload.group) = ("default", id, job.taskGroups[0].name)
      payload.event.count = Int64(draw(0...6))
      payload.evaluations = [Evaluation(of: job, because: .jobScaling, random: &random)]
      propose(.jobScaling(payload))
    case .stop:
      guard let job = reader.job(key)?.spec.value else { break }
      var payload = JobDeregistration()
      (payload.namespace, payload.jobID, payload.purge) = ("default", id, draw(0...2) == 0)
      payload.evaluations = [Evaluation(of: job, because: .jobDeregister, random: &random)]
      propose(.jobDeregistration(payload))
    case .stopAllocation:
      let live = reader.allocations(ofJob: key).map(\.value).filter { !$0.isTerminal }
      guard !live.isEmpty, let job = reader.job(key)?.spec.value else { break }
      var payload = AllocationTransitions()
      payload.allocations = [live[draw(0...live.count - 1)].id]
      payload.transition.migrate = true
      payload.evaluations = [Evaluation(of: job, because: .allocStop, random: &random)]
      propose(.allocationTransitions(payload))
    case .drain:
      var payload = NodeDrainUpdate()
      payload.node = node
      var strategy = DrainStrategy()
      strategy.deadline = [.zero, .seconds(-1), .seconds(60), .minutes(30)][draw(0...3)]
      strategy.ignoreSystemJobs = draw(0...3) == 0
      strategy.startedAt = now
      if strategy.deadline > .zero { strategy.forceDeadline = now + strategy.deadline }
      payload.strategy = strategy
      propose(.nodeDrainUpdate(payload))
    case .endDrain:
      var payload = NodeDrainUpdate()
      payload.node = node
      payload.markEligible = true
      payload.evaluations = systemEvaluations()
      propose(.nodeDrainUpdate(payload))
    case .eligibility:
      var payload = NodeEligibilityUpdate()
      payload.node = node
      payload.eligibility = draw(0...1) == 0 ? .eligible : .ineligible
      if payload.eligibility == .eligible { payload.evaluations = systemEvaluations() }
      propose(.nodeEligibilityUpdate(payload))
    case .cut: if clients[node]?.isConnected == true { disconnect(node) } else { reconnect(node) }
    case .restart: restartMachine(node)
    case .leader: changeLeader()
    case .promote:
      guard let deployment = reader.latestDeployment(ofJob: key)?.value else { break }
      var payload = DeploymentPromotion()
      payload.deployment = deployment.id
      payload.evaluations = evaluations(of: key, &random)
      propose(.deploymentPromotion(payload))
    case .pause, .resume, .failDeployment:
      guard let deployment = reader.latestDeployment(ofJob: key)?.value, deployment.isActive else { break }
      var payload = DeploymentStatusUpdates()
      if step.kind == .failDeployment {
        payload = DeploymentWatch.failure(of: deployment, reader, "by hand", random: &random).update
      } else {
        var change = DeploymentStatusChange()
        change.deployment = deployment.id
        change.status = step.kind == .pause ? .paused : .running
        payload.updates = [change]
        payload.evaluations = evaluations(of: key, &random)
      }
      propose(.deploymentStatusUpdates(payload))
    case .configure:
      var payload = SchedulerConfigurationUpdate()
      payload.configuration = reader.schedulerConfiguration
      payload.configuration.schedulerAlgorithm = draw(0...1) == 0 ? "binpack" : "spread"
      payload.configuration.preemptionConfig.serviceSchedulerEnabled = draw(0...1) == 0
      payload.configuration.preemptionConfig.batchSchedulerEnabled = draw(0...1) == 0
      payload.configuration.preemptionConfig.systemSchedulerEnabled = draw(0...3) > 0
      propose(.schedulerConfiguration(payload))
    case .collect:
      duties.garbage.force()
      work()
    case .wait: run(for: .seconds(Int64(draw(0...30))))
    case .longWait: run(for: .minutes(Int64(draw(1...15))))
    }
    run(for: .milliseconds(Int64(draw(0...1) == 0 ? 0 : draw(1...20_000))))
  }

  mutating func register(_ job: Job) {
    var payload = JobRegistration()
    payload.job = job
    payload.job.submitTime = now.nanoseconds
    payload.evaluations = [Evaluation(of: job, because: .jobRegister, random: &random)]
    propose(.jobRegistration(payload))
  }

  private func evaluations(of key: JobKey, _ random: inout RandomBits) -> [Evaluation] {
    reader.job(key).map { [Evaluation(of: $0.spec.value, because: .deploymentWatcher, random: &random)] } ?? []
  }
}
