internal import ClusterTrust
internal import Codec
internal import Doctor
internal import Glibc
internal import Linux
internal import Log
internal import Model
internal import Net
internal import TLS

/// The `serai doctor` command: finds the configuration that applies to this host, and checks the host against it.
public struct DoctorCommand {
  /// A GET of an agent's API: the body, or nil for a 404.
  /// - Parameter flags: values for the general flags, such as `address`, in the place of those that were given.
  public typealias Get = (_ path: String, _ query: [String: String], _ flags: [String: String]) throws -> [UInt8]?

  /// An agent that has answered, and runs on this host.
  private struct LocalAgent {
    let configuration: AgentConfiguration
    /// How it is reached.
    let flags: [String: String]
  }

  static let packagedConfiguration: String = "/etc/serai.d"
  private let flags: [String: [String]]
  private let get: Get

  /// - Parameter flags: the command's; `address` and `client-cert` also where the environment gives them.
  public init(flags: [String: [String]], get: @escaping Get) {
    self.flags = flags
    self.get = get
  }

  /// Prints the findings. Returns the exit status: 1 if one is a fault.
  public func run() -> Int32 {
    var (configuration, source): (AgentConfiguration, Finding) = configurationInFiles()
    let agent: Result<LocalAgent, any Error> = Result {
      try localAgent(configuredAs: source.severity == .ok ? configuration : nil)
    }
    if flags["config"] == nil, case .success(let running) = agent {
      (configuration, source) = (running.configuration, .ok("configuration", "that of the running agent"))
    }
    let installation: Installation = Self.installation(configuration)
    let settings = Settings(configuration, isDevelopment: false, version: SeraiVersion.text)
    let access: [Finding] = source.severity == .ok ? settings.exposures + settings.openDoors() : []
    let report = Report(
      [source] + access + hostFindings(installation, agent) + certificates(configuration, try? agent.get())
        + leader(configuration, try? agent.get())
        + leftovers(installation, agent))
    DescriptorSink(descriptor: STDOUT_FILENO).write(
      line: flags["json"]?.last == "true" ? JSON.text(report.json, pretty: true) : report.text)
    return report.hasFault ? 1 : 0
  }

  /// An agent that does not show its configuration holds its ports rightly, so they are not checked.
  private func hostFindings(_ installation: Installation, _ agent: Result<LocalAgent, any Error>) -> [Finding] {
    let findings: [Finding] = installation.findings()
    let place = flags["address"]?.last.flatMap { HostPort(URLParts($0).hostAndPort, defaultPort: 80) }
    guard flags["config"] == nil, Settings.isLoopback(place?.host ?? "localhost"), case .failure(let refusal) = agent,
      "\(refusal)".contains("serai acl token create"), !Installation.isAgentRunning(in: installation.dataDirectory)
    else { return findings }

    let message: String = "not checked: an agent is running, and does not show its configuration to this user"
    let fix: String = "run `sudo serai doctor`, set NOMAD_TOKEN, or name the agent's files with -config"
    return findings.filter { $0.check != "ports" } + [Finding(.note, "ports", message, fix: fix)]
  }

  /// Tries the address that was named, or without TLS files the default, and then the one in this host's configuration.
  private func localAgent(configuredAs configuration: AgentConfiguration?) throws -> LocalAgent {
    let needsFiles: Bool = configuration.map { $0.tls.enableHTTP && !$0.tls.usesClusterCA } ?? false
    var ways: [[String: String]] = flags["address"] == nil && needsFiles ? [] : [[:]]
    if let configuration, Installation.isAgentRunning(in: configuration.dataDir) {
      ways.append(Self.way(to: configuration))
    } else if flags["config"] != nil {
      ways = []
    }
    var failure: any Error = ConfigurationError("no agent runs on this host")
    for way in ways {
      do {
        let agent: LocalAgent = try ask(way)
        guard flags["config"] == nil || agent.configuration.dataDir == configuration?.dataDir else {
          throw ConfigurationError("the agent that answers has another data_dir")
        }
        return agent
      } catch {
        failure = error
      }
    }
    throw failure
  }

  private func ask(_ way: [String: String]) throws -> LocalAgent {
    let answer = try JSON.decode(JSONValue.self, from: try get("/v1/agent/self", [:], way) ?? [])
    let configuration = try JSON.decode(AgentConfiguration.self, from: JSON.encode(answer["config"] ?? .null))
    let instance = answer["stats"]?["serai"]?["instance"]?.stringValue
    let isHere = instance != nil && instance == Installation.agentInstance(in: configuration.dataDir)
    guard isHere, Installation.isAgentRunning(in: configuration.dataDir) else {
      throw ConfigurationError("the agent that answers does not run on this host")
    }
    return LocalAgent(configuration: configuration, flags: way)
  }

  /// The flags that reach an agent of this host: with TLS, by its own CA and certificate.
  private static func way(to configuration: AgentConfiguration) -> [String: String] {
    let listener: String =
      Settings(configuration, isDevelopment: false, version: SeraiVersion.text).httpHosts.first ?? ""
    let host: String = IPAddress(listener)?.isUnspecified == true ? "127.0.0.1" : listener
    let tls: TLSSection = configuration.tls
    var flags: [String: String] = [
      "address": (tls.enableHTTP ? "https://" : "http://") + hostPort(host, configuration.ports.http)
    ]
    guard tls.enableHTTP else { return flags }
    if tls.usesClusterCA {
      flags["ca-cert"] = TrustFiles(folder: configuration.dataDir + "/server").certificatePath
      flags["tls-server-name"] = "localhost"
      return flags
    }
    (flags["ca-cert"], flags["client-cert"], flags["client-key"]) = (tls.caFile, tls.certFile, tls.keyFile)
    // The certificate need not be for the address that it is reached at from here.
    flags["tls-server-name"] = (try? TLSFiles(configuration))?.contents.chain[0].dnsNames.first ?? ""
    return flags
  }

  /// `-config`, else the package's, else the defaults of a server with a client.
  private func configurationInFiles() -> (AgentConfiguration, Finding) {
    var defaults: AgentConfiguration = AgentConfiguration()
    (defaults.dataDir, defaults.server.enabled, defaults.client.enabled) = ("/var/lib/serai", true, true)
    if flags["config"] == nil, !Files.exists(Self.packagedConfiguration) {
      let message: String = "there is no \(Self.packagedConfiguration): checking for a server and client with defaults"
      return (defaults, Finding(.note, "configuration", message, fix: "name the agent's files with -config"))
    }
    let paths: [String] = flags["config"] ?? [Self.packagedConfiguration]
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

  /// The flags that reach a running agent, also one that does not show its configuration to this token.
  private func way(to agent: LocalAgent?, _ configuration: AgentConfiguration) -> [String: String]? {
    if let agent { return agent.flags }
    if flags["address"] != nil { return [:] }
    return Installation.isAgentRunning(in: configuration.dataDir) ? Self.way(to: configuration) : nil
  }

  private func leader(_ configuration: AgentConfiguration, _ agent: LocalAgent?) -> [Finding] {
    guard let way = way(to: agent, configuration), let bytes = try? get("/v1/status/leader", [:], way),
      (try? JSON.decode(JSONValue.self, from: bytes)) == ""
    else { return [] }
    let fix: String = "start a majority of the servers; if they are gone, follow the runbook for a lost quorum"
    return [Finding(.warning, "cluster", "the servers have no leader", fix: fix)]
  }

  private func certificates(_ configuration: AgentConfiguration, _ agent: LocalAgent?) -> [Finding] {
    var findings: [Finding] = DoctorCertificates.ofAgent(configuration)
    if let path = flags["client-cert"]?.last { findings += DoctorCertificates.ofCommandLine(path) }
    guard let way = way(to: agent, configuration) else { return findings }
    do {
      guard let bytes = try get("/v1/operator/certificates", ["stale": "true"], way) else {
        return findings
      }
      return findings + DoctorCertificates.ofCluster(try JSON.decode(JSONValue.self, from: bytes).arrayValue ?? [])
    } catch {
      // Without TLS there is nothing that was missed.
      guard !findings.isEmpty else { return [] }
      let fix: String = "run `serai tls status` with a token that has node:read"
      return findings + [
        Finding(.note, "certificates", "those of the other agents were not checked: \(error)", fix: fix)
      ]
    }
  }

  private func leftovers(_ installation: Installation, _ answer: Result<LocalAgent, any Error>) -> [Finding] {
    guard let client = installation.client, geteuid() == 0, Installation.isAgentRunning(in: installation.dataDirectory)
    else { return [] }
    do {
      let agent: LocalAgent = try answer.get()
      return try Leftovers(client: client) { [get] id in
        guard let bytes = try get("/v1/allocation/\(id)", [:], agent.flags) else { return .unknown }
        let status: String? = try JSON.decode(JSONValue.self, from: bytes)["ClientStatus"]?.stringValue
        return ["complete", "failed", "lost"].contains(status) ? .ended : .live
      }.findings()
    } catch {
      let fix: String =
        "with ACLs or on a client, set NOMAD_TOKEN and run `sudo -E serai doctor`; name the agent's files with -config"
      return [Finding(.warning, "leftovers", "not checked: \(error)", fix: fix)]
    }
  }
}
