import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

/// A batch job of `slots` thousand MHz that takes `seconds`, and says so if it `isTimed`.
func work(
  _ id: String, slots: Int = 1, count: Int = 1, seconds: Int = 60, isTimed: Bool = false, fails: Bool = false,
  job: String = "", group: String = "", resources: String = "", more: String = ""
) -> Jobfile {
  Jobfile(
    id: id, type: "batch", count: count, job: job,
    group: group + (isTimed ? "\nmax_run_duration = \"\(seconds + 4)s\"" : ""),
    task: "env {\nSECONDS = \(seconds)\nCONDUCT = \"\(fails ? "fails" : "good")\"\n}",
    resources: "cpu = \(slots * 1000)\nmemory = 32\n\(resources)", more: more)
}

func after(_ kind: String, _ name: String, _ status: String = "successful", timeout: String = "0s") -> String {
  "dependency {\ntimeout = \"\(timeout)\"\n\(kind) {\nname = \"\(name)\"\nstatus = \"\(status)\"\n}\n}\n"
}

extension PlayedCluster {
  /// Nodes of one class with four slots each, GPUs, and a namespace `other`.
  static func batch(nodes: Int = 1, gpus: Int = 2, seed: UInt64 = 7) -> PlayedCluster {
    var cluster = PlayedCluster(seed: seed)
    cluster.hasFaults = false
    for number in 0..<nodes {
      var node = HistoryDrawing.node(number, &cluster.random)
      (node.datacenter, node.meta, node.hostVolumes, node.nodeMaxAllocs) = ("dc1", [:], [:], 0)
      node.nodeResources?.cpu.cpuShares = 4_000
      node.nodeResources?.memory.memoryMB = 8_192
      var device = NodeDeviceResource()
      (device.vendor, device.type, device.name) = ("v", "gpu", "m")
      device.instances = Array(repeating: NodeDevice(), count: gpus)
      for index in 0..<gpus {
        (device.instances[index].id, device.instances[index].healthy) = ("\(number)-\(index)", true)
      }
      node.nodeResources?.devices = [device]
      cluster.add(node)
    }
    var namespaces = NamespaceUpsert()
    namespaces.namespaces = [Namespace()]
    namespaces.namespaces[0].name = "other"
    cluster.propose(.namespaceUpsert(namespaces))
    return cluster
  }

  mutating func submit(_ files: Jobfile...) throws {
    for file in files {
      var payload = JobRegistration()
      payload.job = try file.parsed()
      try #require(payload.job.validate() == [])
      if payload.job.launchesChildren { propose(.jobRegistration(payload)) } else { register(payload.job) }
    }
  }

  mutating func dispatch(_ parent: String, as id: String, token: String = "") {
    guard var job = stored(parent)?.spec.value else { return }
    var launch = ChildJobLaunch()
    (launch.namespace, launch.parentID, launch.childID, job.id) = ("default", parent, id, id)
    launch.idempotencyToken = token
    launch.evaluations = [Evaluation(of: job, because: .jobRegister, random: &random)]
    propose(.childJobLaunch(launch))
  }

  mutating func stop(_ id: String, purge: Bool = false) {
    guard let job = stored(id) else { return }
    var payload = JobDeregistration()
    (payload.namespace, payload.jobID, payload.purge) = (job.key.namespace, id, purge)
    payload.evaluations = [Evaluation(of: job.spec.value, because: .jobDeregister, random: &random)]
    propose(.jobDeregistration(payload))
  }

  mutating func configure(_ json: String) throws {
    var payload = SchedulerConfigurationUpdate()
    payload.configuration = try JSON.decode(SchedulerConfiguration.self, from: Array(json.utf8))
    propose(.schedulerConfiguration(payload))
  }

  func stored(_ id: String) -> StoredJob? { reader.job(JobKey("default", id)) ?? reader.job(JobKey("other", id)) }

  /// All allocations in the order of their placement.
  var placed: [StoredAllocation] {
    reader.allocations.map { $0.value.value }.sorted { $0.createIndex < $1.createIndex }
  }
  var started: [String] { placed.map(\.jobKey.id) }

  var dryRun: DryRun { DryRun(ClusterSnapshot(state, now: now, features: features), queue: duties.queue) }
  var waits: WaitReport { WaitReport(dryRun) }

  func health(_ id: String) -> JobHealth {
    stored(id).map { JobHealth(of: $0, in: reader, waits: waits) } ?? JobHealth()
  }

  var line: [QueuedJob] {
    QueueReport(waits).jobs(dependents: duties.dependencies.waiting, limit: 100) {
      _ in true
    }
  }
}

/// What must hold whenever something is placed, by plain counts.
enum BatchRules {
  static func violations(in changes: Changes, _ state: StateReader) -> [String] {
    var found: [String] = []
    for case .allocation(let shared) in changes.records where shared.value.createIndex == state.index {
      let (new, job) = (shared.value, shared.value.job.value)
      guard job.gang == true || job.hasDependencies || job.parameterizedJob?.maxRunning != nil else { continue }
      let own = state.allocations(ofJob: new.jobKey).map(\.value)
      let live = own.filter { !$0.isClientTerminal }
      if job.gang == true, live.count != job.gangSize || live.contains(where: { $0.createIndex != state.index }) {
        found.append("\(job.id) starts in part, or beside its last attempt")
      }
      if let parent = job.parentKey, let limit = state.job(parent)?.spec.value.parameterizedJob?.maxRunning {
        let siblings = state.allocations.map { $0.value.value }.filter {
          !$0.isClientTerminal && $0.job.value.parentKey == parent
        }
        if Set(siblings.map(\.jobKey)).count > limit { found.append("\(job.id) exceeds max_running") }
      }
      for other in new.group?.dependency?.groups ?? [] where other.goal == .successful {
        let done = own.count { $0.groupName == other.name && $0.clientStatus == .complete && $0.job === new.job }
        if done < job.group(named: other.name)?.count ?? 1 { found.append("\(new.name) starts before \(other.name)") }
      }
      for other in job.dependency?.jobs ?? [] where other.goal == .successful && own.count == live.count {
        let before = state.job(JobKey(new.jobKey.namespace, other.name))
        if let before, !before.spec.value.launchesChildren, before.status != .dead {
          found.append("\(job.id) starts before \(other.name)")
        }
      }
    }
    return found
  }
}
