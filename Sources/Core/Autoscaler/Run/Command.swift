public import Codec
public import Model
public import State

/// What the shell is to do next for a policy.
public enum Command: Sendable {
  /// Ask the provider; answered by `.pool`. With a trial, the scheduler also says which of its nodes are needed.
  case describe(Pool, trial: RemovalTrial? = nil)
  /// Ask the sources; answered by `.readings` in the same order. `count` is the target's.
  case query([Query], count: Int)
  /// Set a group's count, or only add an event.
  case scaleGroup(JobKey, ScalingRequest)
  /// Commit this entry.
  case record(ClusterScalingUpdate)
  /// Begin or end a drain.
  case drain(Identifier, NodeUpdateDrainRequest)
  /// Remove a node from the state.
  case purge(Identifier)
  /// Have the provider grow the pool to this size.
  case grow(Pool, to: Int)
  /// Have the provider terminate this machine and make the pool one smaller.
  case terminate(Pool, instance: String)
}

/// The drains to rehearse before a pool shrinks.
public struct RemovalTrial: Sendable {
  /// In the order in which they would go.
  public let candidates: [NodeRemoval]
  /// How many of them are to go.
  public let count: Int
}

/// What became of a `Command`.
public enum CommandResult: Sendable {
  case done
  /// It may have taken effect all the same.
  case failed(String)
  case pool(PoolStatus)
  case readings([Reading])
}

/// What the core looks at for each step.
public struct Situation: Sendable {
  /// The committed state, with every change that a finished command has made.
  public let state: StateReader
  /// The wall clock, which the times in the state are compared with.
  public let now: Timestamp
  /// A clock that is never set.
  public let uptime: Nanoseconds
  /// The names of the nodes that are servers too.
  public let servers: Set<String>
  /// Another policy's decision about a pool is being committed, so `state` may not show it yet.
  var isAnotherPoolDeciding: Bool = false

  /// All of it.
  /// - Parameter members: the names of the servers of all regions, each as `node.region`.
  public init(state: StateReader, now: Timestamp, uptime: Nanoseconds, members: [String] = [], region: String = "") {
    self.state = state
    self.now = now
    self.uptime = uptime

    let suffix = "." + region
    servers = Set(members.filter { $0.hasSuffix(suffix) }.map { String($0.dropLast(suffix.count)) })
  }
}

/// The outcome of an evaluation in a word: `Status` in the API, and `status` in the `Meta` of an event.
public enum PolicyStatus: String, CaseIterable, Sendable {
  case pending, steady, scaled, cooldown, waiting, limited, draining, error
  case dryRun = "dry-run"
  case noData = "no-data"

  /// Whether something needs an operator's attention.
  public var isProblem: Bool { self == .error || self == .noData }
}

/// What an evaluation came to.
struct Report: Sendable {
  var status: PolicyStatus
  /// A sentence with the numbers.
  var message: String
  var meta: JSONObject = JSONObject()
  /// Equal for reports that differ only in their measured values. Such a report is recorded once.
  var gist: String = ""

  func event(count: Int?, previous: Int?) -> ScalingEvent {
    var event: ScalingEvent = ScalingEvent()
    (event.count, event.previousCount) = (count.map(Int64.init), Int64(previous ?? 0))
    (event.message, event.error, event.meta) = (message, status.isProblem, meta)
    event.meta["status"] = .string(status.rawValue)
    if !gist.isEmpty { event.meta["reason"] = .string(gist) }
    return event
  }

  /// Whether it tells something that the newest event does not. All being well is news only after a problem.
  func isNews(after newest: ScalingEvent?) -> Bool {
    let known: PolicyStatus? = newest?.meta["status"]?.stringValue.flatMap(PolicyStatus.init)
    if status == .steady || status == .cooldown { return known?.isProblem == true }
    return known != status || newest?.meta["reason"]?.stringValue ?? "" != gist
      || Self.errors(in: newest?.meta ?? JSONObject()) != Self.errors(in: meta)
  }

  /// The errors of the checks without their digits, which may be times.
  private static func errors(in meta: JSONObject) -> [String] {
    (meta["checks"]?.arrayValue ?? []).compactMap { $0["error"]?.stringValue?.filter { !$0.isNumber } }
  }
}
