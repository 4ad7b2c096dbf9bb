internal import Codec
internal import Doctor
internal import Glibc
internal import Linux
internal import Log
internal import Model

/// The `serai doctor` command: finds the configuration that applies to this host, and checks the host against it.
public struct DoctorCommand {
  /// A GET of the agent's API: the body, or nil for a 404.
  public typealias Get = (_ path: String) throws -> [UInt8]?

  private static let packagedConfiguration: String = "/etc/serai.d"
  private let paths: [String]
  private let get: Get

  /// - Parameter paths: what `-config` names.
  public init(paths: [String], get: @escaping Get) {
    self.paths = paths
    self.get = get
  }

  /// Prints the findings. Returns the exit status: 1 if one is a fault.
  public func run(printsJSON: Bool) -> Int32 {
    let answer: Result<AgentConfiguration, any Error> = Result { try runningConfiguration() }
    let (configuration, source) = self.configuration(running: try? answer.get())
    let installation: Installation = Self.installation(configuration)
    let report = Report(
      [source] + installation.findings() + Self.certificates(configuration) + leftovers(installation, answer))
    DescriptorSink(descriptor: STDOUT_FILENO).write(
      line: printsJSON ? JSON.text(report.json, pretty: true) : report.text)
    return report.hasFault ? 1 : 0
  }

  private func runningConfiguration() throws -> AgentConfiguration {
    let answer = try JSON.decode(JSONValue.self, from: try get("/v1/agent/self") ?? [])
    let configuration = try JSON.decode(AgentConfiguration.self, from: JSON.encode(answer["config"] ?? .null))
    guard Installation.isAgentRunning(in: configuration.dataDir) else {
      throw ConfigurationError("the agent that answers does not run on this host")
    }
    return configuration
  }

  /// `-config`, else the running agent's, else the package's, else the defaults of a server with a client.
  private func configuration(running: AgentConfiguration?) -> (AgentConfiguration, Finding) {
    if paths.isEmpty, let running { return (running, .ok("configuration", "that of the running agent")) }
    var defaults: AgentConfiguration = AgentConfiguration()
    (defaults.dataDir, defaults.server.enabled, defaults.client.enabled) = ("/var/lib/serai", true, true)
    if paths.isEmpty, !Files.exists(Self.packagedConfiguration) {
      let message: String = "there is no \(Self.packagedConfiguration): checking for a server and client with defaults"
      return (defaults, Finding(.note, "configuration", message, fix: "name the agent's files with -config"))
    }
    let paths: [String] = paths.isEmpty ? [Self.packagedConfiguration] : paths
    do throws(ConfigurationError) {
      let (configuration, object) = try AgentCommand.load(["config": paths], isDevelopment: false)
      try ConfigurationCheck.run(configuration, object)
      if configuration.client.enabled { try ConfigurationCheck.host(configuration.client) }
      return (configuration, .ok("configuration", "valid: " + paths.joined(separator: ", ")))
    } catch {
      let fix: String = "correct it and run doctor again: the checks below assume the defaults"
      return (defaults, Finding(.fault, "configuration", error.description, fix: fix))
    }
  }

  static func installation(_ configuration: AgentConfiguration) -> Installation {
    let settings = Settings(configuration, isDevelopment: false, version: SeraiVersion.text)
    var installation = Installation(dataDirectory: configuration.dataDir)
    installation.listeners = settings.httpHosts.map { .init(name: "http", host: $0, port: configuration.ports.http) }
    if configuration.server.enabled {
      installation.listeners += [
        .init(name: "rpc", host: settings.rpcHost, port: configuration.ports.rpc),
        .init(name: "serf", host: settings.serfHost, port: configuration.ports.serf),
      ]
    }
    if configuration.ports.consulAPI > 0 {
      installation.listeners += settings.consulAPIHosts.map {
        .init(name: "consul_api", host: $0, port: configuration.ports.consulAPI)
      }
    }
    if configuration.client.enabled {
      installation.client = settings.client(
        stateDirectory: configuration.dataDir + "/client", allocationDirectory: configuration.dataDir + "/alloc",
        servers: [], httpPort: 0, supervisorPath: (try? SupervisorLocation.find()) ?? "")
    }
    return installation
  }

  private static func certificates(_ configuration: AgentConfiguration) -> [Finding] {
    do {
      guard let files = try TLSFiles(configuration) else { return [] }
      _ = (try files.rpc(), try files.http())
      let (certificate, authority) = try files.expiry()
      let now: Int = Int(Clock.realtimeNanoseconds / 1_000_000_000)
      return [
        .certificate(certificate, at: configuration.tls.certFile, isAuthority: false, now: now),
        .certificate(authority, at: configuration.tls.caFile, isAuthority: true, now: now),
      ]
    } catch {
      let fix: String = "correct the files of the tls block, or run doctor as the agent's user"
      return [Finding(.fault, "certificates", "\(error)", fix: fix)]
    }
  }

  private func leftovers(_ installation: Installation, _ answer: Result<AgentConfiguration, any Error>) -> [Finding] {
    guard let client = installation.client, geteuid() == 0, Installation.isAgentRunning(in: installation.dataDirectory)
    else { return [] }
    do {
      guard try answer.get().dataDir == installation.dataDirectory else {
        throw ConfigurationError("the agent that answers has another data_dir")
      }
      return try Leftovers(client: client) { [get] id in
        guard let bytes = try get("/v1/allocation/\(id)") else { return .unknown }
        let status: String? = try JSON.decode(JSONValue.self, from: bytes)["ClientStatus"]?.stringValue
        return ["complete", "failed", "lost"].contains(status) ? .ended : .live
      }.findings()
    } catch {
      let fix: String =
        "point NOMAD_ADDR at this host's agent; with TLS or ACLs set the certificates and NOMAD_TOKEN too"
      return [Finding(.warning, "leftovers", "not checked: \(error)", fix: fix)]
    }
  }
}
