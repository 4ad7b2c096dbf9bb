internal import Async
internal import Autoscaler
internal import Codec
internal import Linux
public import Log
public import Model
public import Server
internal import State
internal import Telemetry

/// Runs the `Autoscaler` core while its server leads.
public actor AutoscalerService: AttachedAutoscaler {
  private static let tickInterval: Duration = .milliseconds(200)

  private let server: Server
  private let setup: Setup
  private let logger: Logger
  private var filePolicies: [Policy]
  /// The core of the term in which this server leads.
  private var core: Autoscaler?
  private var evaluations: [String: Task<Void, Never>] = [:]
  private var loop: Task<Void, Never>?
  private var metrics: MetricCollection?

  private init(_ server: Server, _ setup: Setup, _ filePolicies: [Policy], _ logger: Logger) {
    (self.server, self.setup, self.filePolicies, self.logger) = (server, setup, filePolicies, logger)
  }

  /// Starts the service and attaches it to the server; nil if it is not enabled.
  /// - Throws: what is wrong with the configuration or a policy file.
  public static func start(_ configuration: AutoscalerConfiguration, server: Server, logger: Logger) async throws
    -> AutoscalerService?
  {
    guard configuration.enabled else { return nil }
    let (setup, policies) = try await BlockingPool.shared.run {
      let setup: Setup = try Setup(configuration, environment: try environment())
      return (setup, try setup.readPolicies())
    }
    let service: AutoscalerService = AutoscalerService(server, setup, policies, logger)
    await service.begin()
    server.admission.autoscaler = service
    return service
  }

  private static func environment() throws -> [String: String] {
    var variables: [String: String] = [:]
    for line in try Files.read("/proc/self/environ").split(separator: 0) {
      guard let equals = line.firstIndex(of: UInt8(ascii: "=")) else { continue }
      variables[String(decoding: line[..<equals], as: UTF8.self)] = String(
        decoding: line[(equals + 1)...], as: UTF8.self)
    }
    return variables
  }

  private func begin() {
    loop = Task { await server.whileLeading { await self.lead() } }
    metrics = Metrics.collect { [weak self] readings in
      for status in await self?.statuses ?? [] {
        var labels: MetricLabels = ["policy": status.name]
        labels["namespace"] = status.target["Namespace"]
        if let count = status.count { readings.gauge("autoscaler.count", Double(count), labels) }
        readings.gauge("autoscaler.max", Double(status.max), labels)
        readings.gauge("autoscaler.failing", PolicyStatus(rawValue: status.status)?.isProblem == true ? 1 : 0, labels)
      }
    }
  }

  /// Stops at once. The next leader finishes what is recorded.
  public func stop() {
    loop?.cancel()
    (loop, metrics, server.admission.autoscaler) = (nil, nil, nil)
    resign()
  }

  /// Reads the policy files again. If one is wrong, all stay as they were.
  public func reload() async {
    do {
      filePolicies = try await BlockingPool.shared.run { [setup] in try setup.readPolicies() }
      core?.filePolicies = filePolicies
      logger.info("policy files reloaded", ["policies": "\(filePolicies.count)"])
    } catch {
      logger.error("failed to reload the policy files; the earlier policies stay", ["error": "\(error)"])
    }
  }

  /// Where every policy stands.
  public var statuses: [AutoscalerPolicyStatus] { core?.statuses(situation) ?? [] }

  /// Why policies of this job will not be followed.
  public nonisolated func warnings(about job: Job) -> [String] { Policy.warnings(about: job, setup.settings) }

  private var situation: Situation {
    Situation(
      state: server.reader, now: server.now, uptime: Nanoseconds(Clock.bootNanoseconds),
      members: server.poolMembers.map(\.name) + [server.configuration.name], region: server.configuration.region)
  }

  /// Time is an input of the core, which decides at each tick what is due.
  private func lead() async {
    core = Autoscaler(setup.settings, filePolicies: filePolicies)
    while !Task.isCancelled {
      for (policy, command) in core?.tick(situation) ?? [] {
        evaluations[policy] = Task { await evaluate(policy, beginningWith: command) }
      }
      await sleep(for: Self.tickInterval)
    }
    resign()
  }

  private func resign() {
    for task in evaluations.values { task.cancel() }
    (evaluations, core) = ([:], nil)
  }

  private func evaluate(_ policy: String, beginningWith first: Command) async {
    let performer: Performer = Performer(server: server, setup: setup)
    var next: Command? = first
    while let command = next, !Task.isCancelled {
      let outcome: CommandResult = await performer.perform(command, for: policy)
      if Task.isCancelled { return }
      next = core?.resume(policy, with: outcome, situation)
      log(command, outcome, of: policy)
    }
    if !Task.isCancelled { evaluations[policy] = nil }
  }

  /// Logs what was recorded as an event, or could not be.
  private func log(_ command: Command, _ outcome: CommandResult, of policy: String) {
    let event: (message: String, isProblem: Bool)
    switch command {
    case .scaleGroup(_, let request): event = (request.message, request.error)
    case .record(let update): event = (update.event.message, update.event.error)
    case .describe, .query, .drain, .purge, .grow, .terminate: return
    }
    if case .failed(let why) = outcome {
      logger.warn("failed to record a scaling event", ["policy": policy, "event": event.message, "error": why])
    } else if event.isProblem {
      logger.warn(event.message, ["policy": policy])
    } else {
      logger.info(event.message, ["policy": policy])
    }
  }
}
