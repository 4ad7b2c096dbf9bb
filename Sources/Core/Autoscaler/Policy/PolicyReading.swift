internal import Codec
public import Model
internal import State

/// Reading the `policy` block, which jobs and files share.
extension Policy {
  /// The policies of a job's groups. A `scaling` block that is disabled or has no check only limits manual scaling.
  public static func policies(of job: Job, _ settings: AutoscalerSettings) -> [Policy] {
    guard settings.readsJobs else { return [] }
    let key: JobKey = JobKey(job.namespace ?? "default", job.id)
    return job.taskGroups.compactMap { group in
      guard let scaling = group.scaling, scaling.enabled ?? true, let body = scaling.policy, body["check"] != nil
      else { return nil }
      func limit(_ value: Int64?) -> Int { Int(min(max(value ?? 0, 0), Int64(largestCount))) }
      var policy: Policy = Policy(
        name: "\(key.namespace)/\(key.id)/\(group.name)", target: .group(GroupName(job: key, group: group.name)),
        limits: min(limit(scaling.min), limit(scaling.max))...limit(scaling.max))
      policy.jobModifyIndex = job.jobModifyIndex ?? 0
      do throws(AutoscalerError) {
        try policy.read(body, settings, in: "group \"\(group.name)\" > scaling > policy")
      } catch {
        (policy.problem, policy.evaluationInterval) = (error.description, settings.defaultEvaluationInterval)
      }
      return policy
    }
  }

  /// Why policies of this job will not be followed, one sentence each.
  public static func warnings(about job: Job, _ settings: AutoscalerSettings) -> [String] {
    policies(of: job, settings).compactMap(\.problem).map { "the autoscaler cannot follow this policy: \($0)" }
  }

  mutating func read(_ body: JSONObject, _ settings: AutoscalerSettings, in place: String) throws(AutoscalerError) {
    var options: Options = Options(body, in: place)
    cooldown = try options.duration("cooldown") ?? settings.defaultCooldown
    cooldownOnScaleUp = try options.duration("cooldown_on_scale_up") ?? cooldown
    let interval: Nanoseconds = try options.duration("evaluation_interval") ?? .zero
    evaluationInterval = interval > .zero ? interval : settings.defaultEvaluationInterval
    isDryRun = settings.isDryRun
    let targets = try options.blocks("target")
    guard targets.count == 1 || targets.isEmpty && jobModifyIndex != nil else {
      throw options.error("write one target block, such as target \"aws-asg\" { … }")
    }
    for (label, body) in targets { try readTarget(label, body, settings, in: "\(place) > target \"\(label)\"") }
    let areRequired: Bool = try options.choice("on_check_error", Self.errorHandling) ?? false
    for (label, body) in try options.blocks("check") {
      let name: String = label.isEmpty ? "#\(checks.count + 1)" : label
      guard !checks.contains(where: { $0.name == name }) else {
        throw options.error("two checks are named \"\(name)\"")
      }
      checks.append(try check(name, body, areRequired, settings, in: "\(place) > check \"\(name)\""))
    }
    guard checks.count <= Self.mostChecks else { throw options.error("it has more than \(Self.mostChecks) checks") }
    try options.finish()
  }

  /// Each is a query in every evaluation and a line in every event.
  private static let mostChecks: Int = 32
  private static let errorHandling: [String: Bool] = ["fail": true, "ignore": false]

  private mutating func readTarget(
    _ label: String, _ body: JSONObject, _ settings: AutoscalerSettings, in place: String
  ) throws(AutoscalerError) {
    var options: Options = Options(body, in: place)
    if try options.bool("dry-run") == true { isDryRun = true }
    guard let provider = label.isEmpty ? .group : settings.providers[label] else {
      throw options.error("the server's autoscaler block has no such target: add it, with the driver aws-asg or exec")
    }
    let isInJob: Bool = jobModifyIndex != nil
    guard provider == .group else {
      // Whoever may submit a job must not get to start and terminate machines.
      guard !isInJob else { throw options.error("a job can only scale its own group: move the policy to a file") }
      target = .pool(try Pool(label, provider, &options, settings))
      return
    }
    let named = (try options.string("Namespace"), try options.string("Job"), try options.string("Group"))
    try options.finish()
    if isInJob, case .group(let own) = target {
      guard named.0 ?? own.job.namespace == own.job.namespace, named.1 ?? own.job.id == own.job.id,
        named.2 ?? own.group == own.group
      else { throw options.error("a job can only scale its own group: remove Namespace, Job and Group") }
      return
    }
    guard let job = named.1, let group = named.2 else { throw options.error("Job and Group are required") }
    target = .group(GroupName(job: JobKey(named.0 ?? "default", job), group: group))
  }

  private func check(
    _ name: String, _ body: JSONObject, _ isRequired: Bool, _ settings: AutoscalerSettings, in place: String
  ) throws(AutoscalerError) -> Check {
    var options: Options = Options(body, in: place)
    let strategies = try options.blocks("strategy")
    guard strategies.count == 1, let kind = settings.strategies[strategies[0].label] else {
      throw options.error(
        "write one strategy block, labelled " + settings.strategies.keys.sorted().joined(separator: " or "))
    }
    let strategy = try Strategy(kind, Options(strategies[0].body, in: "\(place) > strategy \"\(strategies[0].label)\""))
    var check: Check = Check(name: name, strategy: strategy)
    check.group = try options.string("group") ?? ""
    check.isRequired = try options.choice("on_error", Self.errorHandling) ?? isRequired
    let isInstant: Bool = try options.string("query_window") == "instant"
    if !isInstant, let window = try options.duration("query_window"), window > .zero { check.window = window }
    let offset: Nanoseconds = try options.duration("query_window_offset") ?? .zero
    let (sourceName, text) = (try options.string("source") ?? "nomad-apm", try options.string("query"))
    try options.finish()
    if case .fixedValue = strategy { return check }
    guard let text else { throw options.error("query is required") }
    guard let source = settings.sources[sourceName] else {
      throw options.error(
        "the server's autoscaler block has no apm \"\(sourceName)\": add it, or use "
          + settings.sources.keys.sorted().joined(separator: " or "))
    }
    guard source == .prometheus || offset == .zero else {
      throw options.error("query_window_offset needs a source with a history, such as Prometheus")
    }
    do throws(AutoscalerError) {
      check.query =
        switch source {
        case .prometheus:
          .prometheus(
            PrometheusQuery(source: sourceName, text: text, window: isInstant ? nil : check.window, offset: offset))
        case .usage: try Query(usage: text, of: target, isInJob: jobModifyIndex != nil)
        case .scheduler: .scheduler(try SchedulerQuery(text, of: target))
        }
    } catch {
      throw options.error("query \"\(text)\": \(error)")
    }
    return check
  }
}

extension Pool {
  fileprivate init(
    _ name: String, _ kind: AutoscalerSettings.Provider, _ options: inout Options, _ settings: AutoscalerSettings
  ) throws(AutoscalerError) {
    let filter: NodeFilter = NodeFilter(
      nodeClass: try options.string("node_class"), datacenter: try options.string("datacenter"),
      nodePool: try options.string("node_pool"))
    self.init(provider: name, options: [:], filter: filter)
    let selectors = Dictionary(uniqueKeysWithValues: NodeSelector.allCases.map { ($0.rawValue, $0) })
    selector = try options.choice("node_selector_strategy", selectors) ?? selector
    drainDeadline = try options.duration("node_drain_deadline") ?? drainDeadline
    ignoresSystemJobs = try options.bool("node_drain_ignore_system_jobs") ?? false
    purgesNodes = try options.bool("node_purge") ?? false
    respectsProtection = try options.bool("scale_in_protection") ?? settings.protectingProviders.contains(name)
    ignoresDrainingNodes = try options.bool("node_filter_ignore_drain") ?? false
    ignoresInitializingNodes = try options.bool("node_filter_ignore_init") ?? false
    if kind == .awsASG {
      let group: String? = try options.string("aws_asg_name")
      try options.finish()
      guard group != nil else { throw options.error("aws_asg_name is required") }
    }
    guard filter != NodeFilter() else {
      throw options.error("say which nodes are in the pool: set node_class, datacenter or node_pool")
    }
    self.options = try options.strings()
  }
}
