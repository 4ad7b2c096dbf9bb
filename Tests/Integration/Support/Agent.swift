import Codec
import Glibc
import HTTP
import Linux
import Model
import Synchronization
import Testing

/// A `serai agent` process: started, killed and started again on the same data directory and ports.
final class Agent: Sendable {
  let scratch: Scratch
  let label: String
  let role: Role
  /// See `withTokenIfAsked`.
  let managementToken = Mutex<String?>(nil)
  let httpPort: UInt16
  let rpcPort: UInt16
  let serfPort: UInt16
  let dataFolder: String
  /// The control group of the agent's tasks; the test's own unless it has several agents with clients.
  let cgroup: String
  private let arguments: [String]
  /// More of the process' environment.
  private let environment: [String: String]
  /// A command that prepares something and then becomes the agent, whose command line follows.
  private let launcher: [String]
  private let process = Mutex<Int32?>(nil)
  /// Another `serai` than the one that was built with the tests.
  private let otherProgram = Mutex<String?>(nil)

  /// Where it takes HTTP, RPC and gossip.
  let host: Host

  /// Nil for an agent without TLS and ACLs.
  private let access: Access?

  /// What requests and commands need for an agent with HTTPS and ACLs.
  struct Access: Sendable {
    let caFile: String
    let token: String
  }

  /// A host of the test's.
  struct Host: Sendable {
    var ip = "127.0.0.1"
    /// A network namespace; nil for the test's own.
    var namespace: String?

    init() {}

    /// The host of this number of a network.
    init(_ network: TunnelNetwork, _ number: Int) {
      (ip, namespace) = (network.address(of: number), network.namespace(of: number))
    }
  }

  var address: String { "\(access == nil ? "http" : "https")://\(host.ip):\(httpPort)" }
  var rpcAddress: String { "\(host.ip):\(rpcPort)" }
  var serfAddress: String { "\(host.ip):\(serfPort)" }
  var logPath: String { "\(scratch.folder)/\(label).log" }
  var logText: String { Self.withoutRequests((try? Files.read(logPath)) ?? []) }

  /// A log without the line for each request, of which a test's polling makes thousands.
  ///
  /// Tests poll logs too, and `String.split` and `contains` would take most of a core for that.
  static func withoutRequests(_ log: [UInt8]) -> String {
    log.withUnsafeBytes { bytes in
      var text: String = ""
      var rest: UnsafeRawBufferPointer = bytes

      while let start = rest.baseAddress, !rest.isEmpty {
        let length: Int = memchr(start, 0x0A, rest.count).map { UnsafeRawPointer($0) - start } ?? rest.count
        let line: String = .init(decoding: UnsafeRawBufferPointer(start: start, count: length), as: UTF8.self)
        if length > 0, strstr(line, "request complete") == nil { text += line + "\n" }
        rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(length + 1))
      }
      return text
    }
  }

  enum Role: Sendable { case development, server, client(server: UInt16), clientOf([Agent]), both }

  /// An agent that has not begun.
  /// - Parameter settings: more of the configuration file, in HCL.
  /// - Parameter closed: leaves an agent in another network namespace with the default access, which asks for tokens.
  init(
    _ scratch: Scratch, _ role: Role, label: String = "agent", settings: String = "", clientSettings: String = "",
    serverSettings: String = "",
    dataFolder: String? = nil, ports: (http: UInt16, rpc: UInt16)? = nil, ownCgroup: Bool = false,
    namesCgroup: Bool = true, expect: Int = 1, environment: [String: String] = [:], on host: Host = Host(),
    launcher: [String] = [], access: Access? = nil, closed: Bool = false
  ) throws {
    self.access = access
    self.launcher = launcher
    self.scratch = scratch
    self.environment = environment
    self.host = host
    self.label = label
    self.role = role
    httpPort = try ports?.http ?? FreePorts.next()
    rpcPort = try ports?.rpc ?? FreePorts.next()
    serfPort = try FreePorts.next()
    self.dataFolder = dataFolder ?? "\(scratch.folder)/\(label)"
    let cgroup = ownCgroup ? "\(scratch.name)-\(label)" : scratch.name
    self.cgroup = cgroup
    if ownCgroup { scratch.atEnd { try await AgentCgroups(name: cgroup).remove() } }
    var (server, client, servers) = (true, true, "")
    switch role {
    case .development, .both: break
    case .server: client = false
    case .client(let port): (server, servers) = (false, "servers = [\"127.0.0.1:\(port)\"]")
    case .clientOf(let others):
      let list = others.map { "\"\($0.rpcAddress)\"" }.joined(separator: ", ")
      (server, servers) = (false, "servers = [\(list)]")
    }

    // An RSA key takes as long to make as all the rest of a start. Where a peer verifies identities, the default stays.
    let all: String = settings + serverSettings
    let hasVerifier: Bool = ["vault", "consul", "oidc", "identity_algorithm"].contains { all.contains($0) }

    // To an agent in another network or pid namespace, the test and the agents of other namespaces are strangers.
    let isApart: Bool = !closed && (host.namespace != nil || launcher.joined().contains("--pid"))
    let isOpen: Bool = isApart && !settings.contains(#/\bacl\s*\{/#)
    let joinsOpenly: Bool = isApart && !isOpen && !all.contains("client_introduction")
    let path = try scratch.write(
      "\(label).hcl",
      """
      name      = "\(label)"
      bind_addr = "\(host.ip)"
      data_dir  = "\(self.dataFolder)"
      log_level = "DEBUG"
      ports {
        http = \(httpPort)
        rpc  = \(rpcPort)
        serf = \(serfPort)
      }
      server {
        enabled          = \(server)
        bootstrap_expect = \(expect)
        \(hasVerifier ? "" : "identity_algorithm = \"EdDSA\"")
        \(joinsOpenly ? "client_introduction { enforcement = \"none\" }" : "")
        \(serverSettings)
      }
      client {
        enabled       = \(client)
        \(namesCgroup ? "cgroup_parent = \"\(cgroup)\"" : "")
        \(servers)
        \(clientSettings)
      }
      \(isOpen ? "acl { enabled = false }" : "")
      \(settings)

      """)
    if case .development = role {
      arguments = ["agent", "-dev", "-config", path]
    } else {
      arguments = ["agent", "-config", path]
    }
    if server { scratch.servers.withLock { $0.append(self) } }
  }

  /// A development agent that answers.
  static func development(_ scratch: Scratch, clientSettings: String = "") async throws -> Agent {
    let agent = try Agent(scratch, .development, clientSettings: clientSettings)
    try await agent.start()
    return agent
  }

  // MARK: - Life

  /// Starts the process and waits until the agent is healthy.
  func start() async throws {
    try launch()
    try await waitUntilHealthy()
  }

  /// Chooses the program for the next start and for commands; nil for the one that was built with the tests.
  func use(program: String?) { otherProgram.withLock { $0 = program } }

  private var program: String { get throws { try otherProgram.withLock { $0 } ?? Programs.path("serai") } }

  /// Starts the process.
  func launch() throws {
    let log = try FileDescriptor.open(logPath, [.writeOnly, .create, .append], permissions: 0o644)
    var command = try launcher + [program] + arguments
    if let namespace = host.namespace {
      command = ["/usr/bin/nsenter", "--net=/run/netns/\(namespace)", "--"] + command
    }
    var request = SpawnRequest(path: command[0], arguments: command, environment: Scratch.environment(environment))
    request.streams = [nil, log.number, log.number]
    request.newSession = true
    let pid = try request.start()
    process.withLock { $0 = pid }
    scratch.atEnd { [self] in
      if process.withLock({ $0 == pid }) { try await kill() }
    }
  }

  var pid: Int32 { get throws { try #require(process.withLock { $0 }, "the agent \(label) does not run") } }

  /// Nil when it has ended, also by itself.
  func runningPID() throws -> Int32? { try hasEnded() == nil ? process.withLock { $0 } : nil }

  func waitUntilHealthy() async throws {
    try await until("the agent \(label) is healthy", orSay: { self.logTail }) {
      if try hasEnded() != nil { throw Failure("the agent \(label) has ended:\n\(logTail)") }
      guard let answer = try? await request(.get, "/v1/agent/health") else { return false }
      return answer.status == .ok
    }
  }

  private var logTail: String { logText.split(separator: "\n").suffix(15).joined(separator: "\n") }

  /// The process' status once it has ended; it is reaped.
  private func hasEnded() throws -> WaitStatus? {
    guard let pid = process.withLock({ $0 }) else { return nil }
    var status: Int32 = 0
    guard waitpid(pid, &status, WNOHANG) == pid else { return nil }
    process.withLock { $0 = nil }
    return WaitStatus(rawValue: status)
  }

  /// Stops the process without ending it, or lets it go on.
  func signal(_ number: Int32) throws { Glibc.kill(try pid, number) }

  /// SIGKILL; returns when the process is gone.
  func kill() async throws {
    Glibc.kill(try pid, SIGKILL)
    _ = try await waitForEnd()
  }

  /// SIGTERM; returns the status with which the agent ended in order.
  @discardableResult
  func terminate() async throws -> WaitStatus {
    Glibc.kill(try pid, SIGTERM)
    return try await waitForEnd()
  }

  /// Ends the process in order if it still runs, and starts it again.
  func restart() async throws {
    if process.withLock({ $0 }) != nil, try hasEnded() == nil { try await terminate() }
    try await start()
  }

  func waitForEnd() async throws -> WaitStatus {
    try await eventually("the agent \(label) ends", orSay: { self.logTail }) { try hasEnded() }
  }

  /// The supervisor of this agent's tasks, nil while none runs.
  var supervisor: HostProcess? {
    HostProcess.mentioning("\(dataFolder)/client/supervisor").first {
      $0.arguments.first?.contains("serai-supervisor") == true
    }
  }

  // MARK: - The API

  /// One request; the whole answer.
  func request(
    _ method: HTTPMethod, _ path: String, body: String? = nil, headers: HTTPHeaders = [:],
    timeout: Duration = .seconds(60)
  ) async throws -> Answer {
    try await withTokenIfAsked { token in
      var headers: HTTPHeaders = headers
      headers["X-Nomad-Token"] = headers["X-Nomad-Token"] ?? token
      return try await send(method, path, body: body, headers: headers, timeout: timeout)
    } isRefusal: {
      $0.status == .forbidden && headers["X-Nomad-Token"] == nil && Self.asksForToken($0.text)
    }
  }

  private func send(_ method: HTTPMethod, _ path: String, body: String?, headers: HTTPHeaders, timeout: Duration)
    async throws -> Answer
  {
    var (headers, tls) = (headers, HTTPClientConfiguration.TLS())
    if headers["X-Nomad-Token"] == nil { headers["X-Nomad-Token"] = access?.token }
    tls.caFile = access?.caFile
    let response = try await scratch.http.request(
      HTTPClientRequest(
        method: method, url: address + path, headers: headers, body: body.map { Array($0.utf8) }, timeout: timeout),
      tls: tls)
    return Answer(status: response.status, headers: response.headers, bytes: try await response.bytes())
  }

  struct Answer: Sendable, CustomStringConvertible {
    var status: HTTPStatus
    var headers: HTTPHeaders
    var bytes: [UInt8]
    var text: String { String(decoding: bytes, as: UTF8.self) }
    var json: JSONValue { get throws { try JSON.decode(JSONValue.self, from: bytes) } }
    var index: UInt64? { headers["X-Nomad-Index"].flatMap { UInt64($0) } }
    var description: String { "\(status.rawValue) \(text)" }
  }

  /// The JSON at a path. What it throws fails a test only if nobody catches it: some ask until there is an answer.
  func get(_ path: String) async throws -> JSONValue {
    let answer = try await request(.get, path)
    guard answer.status == .ok else { throw Failure("GET \(path): \(answer)") }
    return try answer.json
  }

  // MARK: - The command line

  func command(_ arguments: [String], in folder: String?) async throws -> Outcome {
    try await withTokenIfAsked { token in
      var environment = ["NOMAD_ADDR": address]
      environment["NOMAD_CACERT"] = access?.caFile
      environment["NOMAD_TOKEN"] = access?.token ?? token
      return try await scratch.run(try program, arguments, environment: environment, in: folder)
    } isRefusal: {
      Self.asksForToken($0.errors) || $0.code != 0 && Self.asksForToken($0.output)
    }
  }

  /// Runs `serai` against this agent.
  func serai(_ arguments: String..., in folder: String? = nil) async throws -> Outcome {
    try await command(arguments, in: folder)
  }

  /// Runs `serai` and returns what it prints; throws when it fails, as `get` does.
  @discardableResult
  func succeeds(_ arguments: String..., in folder: String? = nil) async throws -> String {
    let outcome = try await command(arguments, in: folder)
    guard outcome.code == 0 else { throw Failure("serai \(arguments.joined(separator: " ")): \(outcome)") }
    return outcome.output
  }
}
