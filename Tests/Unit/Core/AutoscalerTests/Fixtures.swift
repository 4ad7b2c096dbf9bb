import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Autoscaler

let settings: AutoscalerSettings = {
  var settings = AutoscalerSettings()
  settings.sources["prometheus"] = .prometheus
  (settings.providers["aws-asg"], settings.providers["cloud"]) = (.awsASG, .exec)
  return settings
}()

func poolFile(_ body: String, target: String = "", limits: String = "min = 1\nmax = 20", name: String = "pool")
  -> String
{
  "scaling \"\(name)\" {\n\(limits)\npolicy {\n\(body)\ntarget \"cloud\" {\nnode_class = \"a\"\n\(target)\n}\n}\n}\n"
}

func policies(_ text: String, name: String = "p.hcl") throws -> [Policy] {
  try Policy.policies(inFiles: [(name, Array(text.utf8))], settings)
}

func check(_ strategy: String, _ options: String = "", name: String = "c", more: String = "") -> String {
  "check \"\(name)\" {\nsource = \"prometheus\"\nquery = \"q\"\n\(more)\nstrategy \"\(strategy)\" {\n\(options)\n}\n}\n"
}

func scaledJob(_ policy: String, count: Int = 2) -> Jobfile {
  Jobfile(count: count, group: "scaling {\nmin = 1\nmax = 10\npolicy {\n\(policy)\n}\n}")
}

/// A state with the real scheduler, and a clock.
struct Cluster {
  var state = State()
  var seconds: Int64 = 0
  private var random = RandomBits(seed: 1)

  var situation: Situation {
    Situation(state: state.reader, now: Timestamp(nanoseconds: 1 << 60) + .seconds(seconds), uptime: .seconds(seconds))
  }

  mutating func apply(_ entry: LogEntry) throws {
    _ = try state.apply(entry, index: state.reader.index + 1, time: situation.now).get()
  }

  /// A node of 1,000 MHz and 1,000 MB.
  @discardableResult mutating func add(node name: String, nodeClass: String = "a", volume: Identifier? = nil) throws
    -> Identifier
  {
    var node = Node()
    (node.id, node.name, node.nodeClass) = (Identifier(using: &random), name, nodeClass)
    (node.status, node.datacenter) = (.ready, "dc1")
    node.attributes = ["kernel.name": "linux", "driver.exec": "1", "unique.hostname": name]
    var driver = DriverInfo()
    (driver.detected, driver.healthy) = (true, true)
    node.drivers = ["exec": driver]
    var resources = NodeResources()
    (resources.cpu.cpuShares, resources.memory.memoryMB, resources.disk.diskMB) = (1000, 1000, 100_000)
    node.nodeResources = resources
    if let volume {
      node.hostVolumes["data"] = HostVolumeInfo()
      node.hostVolumes["data"]?.id = volume.description
    }
    var registration = NodeRegistration()
    registration.node = node
    try apply(.nodeRegistration(registration))
    return node.id
  }

  /// Registers and schedules a job, without a deployment unless it asks for one.
  mutating func run(_ given: Jobfile, deploys: Bool = false) throws {
    var file = given
    if !deploys, file.type == "service" { file.job += "\nupdate { max_parallel = 0 }" }
    var registration = JobRegistration()
    registration.job = try file.parsed()
    try apply(.jobRegistration(registration))
    try schedule(file)
  }

  /// Runs the scheduler for a job that is registered.
  mutating func schedule(_ file: Jobfile) throws {
    var evaluation = Evaluation()
    (evaluation.id, evaluation.namespace, evaluation.jobID) = (Identifier(using: &random), "default", file.id)
    (evaluation.type, evaluation.priority) = (file.type, 50)
    var waiting = WaitQueue()
    let context = waiting.context(
      for: JobKey(evaluation.namespace, evaluation.jobID),
      in: ClusterSnapshot(state, now: situation.now, features: .init(usesStandbys: false)))
    let result = Scheduler.schedule(evaluation, in: context, random: &random)
    try apply(.planResult(result.plan))
  }

  /// Lets ten seconds pass and runs the evaluations that are due.
  /// - Returns: the events that they record, and their other commands.
  @discardableResult mutating func evaluate(
    _ autoscaler: inout Autoscaler, _ reading: Reading = .values([1]), pool: PoolStatus? = nil
  ) throws -> [String] {
    seconds += 10
    var done: [String] = []
    var pool = pool
    for (policy, first) in autoscaler.tick(situation) {
      var next: Command? = first
      while let command = next {
        var outcome = CommandResult.done
        switch command {
        case .describe: outcome = .pool(try #require(pool))
        case .query(let queries, _): outcome = .readings(queries.map { _ in reading })
        case .scaleGroup(let job, let request):
          var scaling = JobScaling()
          (scaling.namespace, scaling.jobID, scaling.group) = (job.namespace, job.id, "web")
          (scaling.event.count, scaling.event.meta) = (request.count, request.meta)
          try apply(.jobScaling(scaling))
          done.append(request.message)
        case .record(let update):
          try apply(.clusterScaling(update))
          done.append(update.event.message)
        case .drain(let node, let request):
          var update = NodeDrainUpdate()
          (update.node, update.meta, update.markEligible) = (node, request.meta, request.markEligible)
          update.strategy = request.drainSpec.map { _ in DrainStrategy() }
          try apply(.nodeDrainUpdate(update))
          done.append(request.markEligible ? "release" : "drain")
        case .purge: done.append("purge")
        case .grow(_, let count):
          pool?.count = count
          done.append("grow \(count)")
        case .terminate(_, let instance): done.append("terminate \(instance)")
        }
        next = autoscaler.resume(policy, with: outcome, situation)
      }
    }
    return done
  }
}
