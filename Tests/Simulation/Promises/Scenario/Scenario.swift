package import Codec

/// All times of scenarios and histories count from the scenario's start.
package typealias Milliseconds = Int

/// What is done to a cluster. The simulator and the tour play the same scenarios.
package struct Scenario: Record {
  package var cluster: ClusterShape = .init()
  package var features: [Feature] = []
  /// In order of time.
  package var steps: [Step] = []

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Cluster", &cluster)
    v.field(2, "Features", &features)
    v.field(3, "Steps", &steps)
  }

  /// When the last fault is over.
  package var end: Milliseconds { steps.map(\.until).max() ?? 0 }
}

/// The configuration of three servers and their nodes.
package struct ClusterShape: Record {
  /// Nodes are numbered from 0. One that has a `join` step starts only then.
  package var nodes: Int = 3
  /// MHz of each node.
  package var cpu: Int = 4_000
  /// MB of each node.
  package var memory: Int = 64_000
  package var disk: Int = 20_000
  /// MB that the dynamic volume takes. With 0 the nodes are like those of release 0.4, on which no volume or kept disk is booked.
  package var volumeSize: Int = 0
  /// Whether the simulated nodes can make backups.
  package var hasBackups: Bool = false
  /// The nodes of the pool `other`.
  package var poolNodes: [Int] = []
  /// The nodes that have the host volume.
  package var volumeNodes: [Int] = []
  /// The nodes that have the `docker` driver.
  package var containerNodes: [Int] = []
  /// The node of each GPU.
  package var gpuNodes: [Int] = []
  /// MHz that all jobs may use together; 0 for no quota.
  package var quota: Int = 0
  /// Whether service, batch and sysbatch jobs may preempt. System jobs always may.
  package var preempts: Bool = false
  /// `job_tracked_versions`.
  package var trackedVersions: Int = 6
  /// `min_heartbeat_ttl` and `heartbeat_grace` together.
  package var heartbeat: Milliseconds = 4_000
  /// `failover_heartbeat_ttl`.
  package var failover: Milliseconds = 20_000
  /// How long news may take from a task to the API, or an order the other way, while nothing is wrong.
  package var latency: Milliseconds = 1_500

  /// By how much a job's priority must exceed that of its victim.
  package static let leastLeadToPreempt: Int = 10

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Nodes", &nodes)
    v.field(2, "CPU", &cpu)
    v.field(3, "Quota", &quota)
    v.field(4, "Preempts", &preempts)
    v.field(5, "TrackedVersions", &trackedVersions)
    v.field(6, "Heartbeat", &heartbeat)
    v.field(7, "Failover", &failover)
    v.field(8, "Latency", &latency)
    v.field(9, "VolumeNodes", &volumeNodes)
    v.field(10, "ContainerNodes", &containerNodes)
    v.field(11, "GPUNodes", &gpuNodes)
    v.field(12, "Memory", &memory)
    v.field(13, "DiskMB", &disk)
    v.field(14, "PoolNodes", &poolNodes)
    v.field(20, "VolumeMB", &volumeSize)
    v.field(290, "HasBackups", &hasBackups)
  }

  /// It shares the quota with `default`.
  package static let otherNamespace: String = "other"

  package func gpus(of node: Int) -> Int { gpuNodes.count { $0 == node } }

  /// The ID of a GPU, by its number on its node.
  package static func gpu(_ number: Int) -> String { "gpu\(number)" }

  /// The node's `meta.rack`.
  package static func rack(of node: Int) -> String { "r\(node / 2)" }
}

/// One command or fault.
package struct Step: Record {
  package var time: Milliseconds = 0
  /// When a fault ends. In a history: when it really ended, or when a command was answered.
  package var until: Milliseconds = 0
  package var action: Action = .submit
  /// What it was drawn for.
  package var feature: Feature = .service
  package var job: String = ""
  package var group: Int = 0
  package var node: Int?
  /// Its meaning depends on the action.
  package var amount: Int = 0
  package var shape: JobShape?
  /// Only in a history: the allocation that was hit.
  package var allocation: String = ""

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Time", &time)
    v.field(2, "Until", &until)
    v.field(3, "Action", &action)
    v.field(4, "Feature", &feature)
    v.field(5, "Job", &job)
    v.field(6, "Node", &node)
    v.field(7, "Amount", &amount)
    v.field(8, "Shape", &shape)
    v.field(9, "Allocation", &allocation)
    v.field(11, "Group", &group)
  }
}

package enum Action: String, ClosedText {
  /// Registers `shape`.
  case submit
  /// Sets the count of `group` of `job` to `amount`.
  case scale
  case stop, purge, dispatch, promote, failDeployment
  /// `job dispatch -each`, which gets as far as the first `amount` rows of its file.
  case sweep

  /// These hit one running task of `job` or of its launches: the one at `amount`, modulo their number.
  case stopAllocation, restartAllocation, crashTask, failCheck
  /// The same, as `job restart -reschedule` does it.
  case moveAllocation
  case rebalance
  /// Until its end, all tasks of the release `amount` crash.
  case breakRelease
  /// From now on, the tasks of system jobs crash on `node`.
  case breakNode
  case repairNode
  /// Until its end, all services and system jobs on `node` crash, fail their checks, or cannot download.
  case crashOnNode, failChecksOnNode, failDownloadsOnNode
  /// Moves the dynamic host volume to `node`.
  case moveVolume
  /// A history also has a `stopAllocation` for each user of the volume that a restore stops.
  case backUpVolume, restoreVolume
  /// Commands that a job's reason can name.
  case promoteTemplates, forceReschedule, purgeNode, cancelMove
  /// Until its end, the GPU number `amount` of `node` has a fatal error.
  case breakDevice
  /// Moves the tag of the containers' image to a new digest.
  case pushImage

  /// Sets the variable that templates read to `amount`. It begins as 0.
  case setValue
  /// A task with a template serves only while its value is valid, as with a password. At first that is 0 alone.
  /// These two raise the highest and the lowest valid value to `amount`.
  case acceptValue, revokeOlderValues

  /// With a deadline of `amount` milliseconds; -1 stands for `-force`.
  case drain
  /// Cuts the power of `node` as soon as its drain is complete, if that is before the step's end.
  case retire
  case makeIneligible
  /// Also cancels a drain.
  case makeEligible
  case join, collectOnServers, collectOnNode, saveSnapshot, restoreSnapshot

  /// The agent of `node` is killed, and its tasks run on.
  case killAgent
  /// The agent and the tasks of `node` are killed.
  case cutPower
  /// The same, once the agent has stopped its tasks gracefully.
  case shutDown
  /// `node` never returns. A history has it as a `cutPower` without an end.
  case destroyNode
  /// `node` reaches no server.
  case cutNetwork
  /// A stalled server delivers reports of `node` only at the step's end, after newer ones.
  case delayReports
  case killLeader, pauseLeader, killServers
  /// The wall clock of `node`, or else of all servers, is ahead by `amount` milliseconds.
  case stepClock

  static let spoilings: [Action] = [.crashOnNode, .failChecksOnNode, .failDownloadsOnNode]
}

extension Step: CustomStringConvertible {
  package var description: String {
    var words: [String] = [until > time ? "\(time)-\(until) ms" : "\(time) ms", action.rawValue]
    if !job.isEmpty { words.append(job) }
    if group != 0 { words.append("group \(group)") }
    if let node { words.append("node \(node)") }
    if amount != 0 { words.append(String(amount)) }
    if let shape { words.append(shape.summary) }
    return words.joined(separator: " ")
  }
}
