public import Client
public import Codec
internal import HTTP
public import Log
internal import Login
public import Membership
public import Model
public import Server
public import Telemetry

/// What the routes work on: the parts that this agent plays, and what it knows of itself.
public final class APIContext: Sendable {
  /// The server, where the agent is one.
  public let server: Server?
  /// The client, where the agent is one.
  public let client: Client?
  /// The gossip pool that the server is in.
  public let membership: Membership?
  /// What the agent knows of itself.
  public let agent: any AgentInformation
  /// For requests that fail.
  public let logger: Logger
  /// Parses jobspecs in child processes; nil where the API is embedded in a program that can't be one.
  public let parsers: ParserPool?
  /// What this agent's own configuration says; `access` is what is in force.
  let configuredAccess: APIAccess
  /// Nil unless the agent keeps one.
  let audit: AuditLog?
  let resolver: CallerResolver
  /// Shared by all who follow the event stream.
  let encodedEvents = EncodedEvents()
  let encodedJobs: EncodedJobs = .init()
  let encodedStatuses: EncodedJobs = .init()
  /// Shared by the bodies of all callers who have shown no right, whichever way they come.
  let anonymousBodies: HTTPBodyBudget = HTTPBodyBudget(bytes: API.anonymousBodyBytes)
  /// Shared by the bodies of callers who have a right, and of everybody while ACLs are off.
  let bodies: HTTPBodyQueue = HTTPBodyQueue(bytes: API.queuedBodyBytes, timeout: API.queuedBodyTimeout)
  /// Apart from those, so that no other caller can hold up an operator.
  let managementBodies: HTTPBodyQueue = HTTPBodyQueue(bytes: API.queuedBodyBytes, timeout: API.queuedBodyTimeout)
  let metricsAnswers: MetricsAnswers = MetricsAnswers()
  let schedulerWorkers: SchedulerWorkers = SchedulerWorkers()
  /// Keeps what identity providers publish.
  let authenticator: Authenticator = Authenticator()

  /// A context; an agent plays at least one of the two parts.
  /// - Parameters:
  ///   - access: for an agent that is only a client; a server's own configuration says so.
  ///   - tokenCacheLifetime: how long such an agent follows a token after it has asked a server about it.
  public init(
    server: Server?, client: Client?, membership: Membership? = nil, agent: any AgentInformation, logger: Logger,
    parsers: ParserPool? = nil, access: APIAccess = .operators, tokenCacheLifetime: Nanoseconds = .seconds(30),
    audit: AuditLog? = nil
  ) {
    self.server = server
    self.client = client
    self.membership = membership
    self.agent = agent
    self.logger = logger
    self.parsers = parsers
    configuredAccess = server.map { APIAccess($0.configuration.acl) } ?? access
    self.audit = audit
    resolver = CallerResolver(lifetime: tokenCacheLifetime)
    audit?.hide(secrets)
  }

  /// Logs that a request has set something without effect.
  /// - Returns: the same for the answer.
  @discardableResult func warnOfNoEffect(_ name: String) -> String {
    logger.warn(NoEffect.logMessage, ["option": name])
    return NoEffect.warning(name)
  }

  /// What must not be logged.
  var secrets: SecretFilter.Source { SecretFilter.Source(server: server, enforcesACLs: configuredAccess != .open) }

  /// Whether the server knows who leads, as answers say it.
  var knowsLeader: Bool { server?.raftStatus.leader != nil }

  /// The server, for routes that are only reached where there is one.
  func theServer() throws(APIError) -> Server {
    guard let server else { throw APIError(.internalServerError, "this agent runs no server") }
    return server
  }

  func theMembership() throws(APIError) -> Membership {
    guard let membership else { throw APIError(.notImplemented, "this agent is no server: ask one") }
    return membership
  }

  func theClient() throws(APIError) -> Client {
    guard let client else { throw APIError(.notFound, "this agent runs no client") }
    return client
  }
}

/// What an agent knows of itself.
public protocol AgentInformation: Sendable {
  /// Name, `node.region` for a server.
  var name: String { get }
  var region: String { get }
  var datacenter: String { get }
  var version: String { get }
  /// The configuration as `agent/self` shows it, without secrets.
  var configuration: JSONValue { get }
  /// The servers that this agent knows of.
  var members: [AgentMember] { get }
  /// `host:port` of the leading server's RPC; empty while none is known.
  var leader: String { get }
  /// RPC addresses of the servers.
  var peers: [String] { get }
  /// Whether profiling and other debugging routes are on.
  var isDebugging: Bool { get }
  /// Seconds until the TLS certificate (`cert`) and its CA (`ca`) expire; empty without TLS.
  var certificateSecondsLeft: [String: Int] { get }
  /// Why a connection to another agent has just failed, if a certificate was the cause.
  var refusedCertificate: String? { get }
  /// Tells this agent from those that have the same data directory on other hosts.
  var instance: String { get }
  /// Which metrics it publishes.
  var telemetry: TelemetryOptions { get }
  /// The file that it logs to; nil without `log_file`.
  var logFile: String? { get }
  /// Reads the configuration again, as on SIGHUP.
  /// - Returns: why that failed; nil when it did not.
  func reload() async -> String?
  /// Posts a test message to the webhook of a name, or to all. By webhook, what went wrong; empty if nothing did.
  func testNotifications(_ name: String?) async -> [String: String]
}

extension AgentInformation {
  /// The defaults.
  public var telemetry: TelemetryOptions { TelemetryOptions() }
  /// None.
  public var refusedCertificate: String? { nil }
  /// None.
  public var instance: String { "" }
  /// None.
  public var logFile: String? { nil }
  /// There are no webhooks.
  public func testNotifications(_ name: String?) async -> [String: String] { [:] }
  /// An API that is embedded in another program has no files.
  public func reload() async -> String? { "this agent has no configuration files" }
}
