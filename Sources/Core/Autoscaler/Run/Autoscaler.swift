internal import Codec
public import Model
internal import State

/// The autoscaler of one leader, without clock or I/O. `tick` says which commands to begin, and `resume` takes the outcome of
/// each. A policy has at most one command under way.
///
/// A new leader begins with a new value. Cooldowns and unfinished operations are in the replicated state, and every decision
/// is committed by check-and-set before it is carried out, so a deposed leader cannot decide anything.
public struct Autoscaler: Sendable {
  private let settings: AutoscalerSettings
  /// The policies of the folder.
  public var filePolicies: [Policy] { didSet { jobsIndex = nil } }
  private var jobPolicies: [JobKey: (index: UInt64?, policies: [Policy])] = [:]
  private var jobsIndex: UInt64?
  private var nextScan: Nanoseconds = .zero
  private var controllers: [String: Controller] = [:]

  /// An autoscaler that has evaluated nothing yet.
  public init(_ settings: AutoscalerSettings, filePolicies: [Policy]) {
    (self.settings, self.filePolicies) = (settings, filePolicies)
  }

  /// Begins the evaluations that are due. Call it a few times a second.
  public mutating func tick(_ situation: Situation) -> [(policy: String, command: Command)] {
    if situation.uptime >= nextScan, jobsIndex != situation.state.index(of: .jobs) { scan(situation) }
    // Another leader may have begun an operation with a policy that this one does not have.
    for (_, record) in situation.state.clusterScalings where record.value.operation != nil {
      let name: String = record.value.policy
      if controllers[name] == nil { controllers[name] = Controller(retired: name) }
    }
    controllers = controllers.filter { !$0.value.isDisposable(situation) }
    return controllers.filter { $0.value.isDue(situation) }.keys.sorted().compactMap { name in
      controllers[name]?.begin(situation).map { (name, $0) }
    }
  }

  /// Takes the outcome of a policy's command, and returns its next one; nil when the evaluation is over.
  public mutating func resume(_ policy: String, with outcome: CommandResult, _ situation: Situation) -> Command? {
    // Only files have policies for pools.
    var situation = situation
    situation.isAnotherPoolDeciding = filePolicies.contains {
      $0.name != policy && controllers[$0.name]?.isDecidingOnPool == true
    }
    return controllers[policy]?.resume(with: outcome, situation)
  }

  /// Where every policy stands, by name.
  public func statuses(_ situation: Situation) -> [AutoscalerPolicyStatus] {
    controllers.values.filter { $0.upcoming != nil }.map { $0.status(in: situation.state) }.sorted { $0.name < $1.name }
  }

  private mutating func scan(_ situation: Situation) {
    (jobsIndex, nextScan) = (situation.state.index(of: .jobs), situation.uptime + .seconds(1))
    let known = jobPolicies
    jobPolicies = [:]
    var policies: [Policy] = filePolicies
    for (key, job) in situation.state.jobs where !job.isStopped {
      let spec: Job = job.spec.value
      // A service with a count of zero is dead too, and can grow again; a batch job that is done must not run again.
      if job.status == .dead, spec.type == .batch, spec.taskGroups.contains(where: { $0.count != 0 }) { continue }
      let entry = known[key].flatMap { $0.index == spec.jobModifyIndex ? $0 : nil }
      let own: [Policy] = entry?.policies ?? Policy.policies(of: spec, settings)
      jobPolicies[key] = (spec.jobModifyIndex, own)
      policies += own
    }
    for name in controllers.keys { controllers[name]?.upcoming = nil }
    for policy in policies { controllers[policy.name, default: Controller(policy)].upcoming = policy }
  }
}
