internal import API
internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Log
internal import Model
internal import Services
internal import TLS

/// The `serai agent` command.
public enum AgentCommand {
  /// Runs an agent until a signal ends it.
  ///
  /// Called on the main thread, before any other exists: the signals are blocked here for all threads and waited for here.
  /// - Parameter flags: values by flag name (`AgentFlags`), in the order given.
  /// - Returns: the exit status.
  public static func run(flags: [String: [String]]) -> Int32 {
    var waited = sigset_t()
    sigemptyset(&waited)
    for signal in [SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2] { sigaddset(&waited, signal) }
    pthread_sigmask(SIG_BLOCK, &waited, nil)
    signal(SIGPIPE, SIG_IGN)
    let isDevelopment = ["dev", "dev-consul", "dev-connect", "dev-vault"].contains { flags[$0]?.last == "true" }
    var temporary: String?
    do {
      let flags = try DevelopmentMesh.completing(flags)
      var (configuration, object) = try load(flags, isDevelopment: isDevelopment)
      if isDevelopment, configuration.dataDir.isEmpty {
        configuration.dataDir = try makeTemporaryDirectory()
        temporary = configuration.dataDir
      }
      // Tasks of other users must reach what a client makes for them. What is private gets its mode explicitly.
      if configuration.client.enabled { CurrentProcess.setUmask(0o022) }
      try ConfigurationCheck.run(configuration, object)
      // While there is one thread: under libfiu, one that loads a library and one that begins its work wait for each other.
      try HTTPServer.loadLibrary()
      TLSLibrary.load()
      let logger = try makeLogger(configuration)
      raiseDescriptorLimit(logger)
      for option in UnusedOptions(in: object).withoutEffect {
        logger.warn(NoEffect.logMessage, ["option": option])
      }
      for warning in ConfigurationCheck.warnings(configuration) { logger.warn(warning) }
      let settings = Settings(
        configuration, isDevelopment: isDevelopment, version: SeraiVersion.text, files: flags["config"] ?? [])
      let agent = Agent(settings: settings, object: object, logger: logger)
      banner(settings)
      let loop = SignalLoop(agent: agent, manager: ServiceManager(logger: logger), logger: logger) {
        () throws(ConfigurationError) in
        try load(flags, isDevelopment: isDevelopment)
      }
      let status = loop.run(&waited)
      if let temporary { remove(temporary, logger) }
      return status
    } catch {
      DescriptorSink(descriptor: STDERR_FILENO).write(line: "==> \(error)")
      if let temporary { rmdir(temporary) }
      return 1
    }
  }

  /// Looks at configuration files as an agent that is started with them does, and says what is wrong with them.
  /// Address templates are not evaluated, so that the files of another host can be checked.
  /// - Parameter paths: files and folders, in the order of `-config`.
  /// - Returns: the exit status: 0 when an agent would start.
  public static func validate(_ paths: [String]) -> Int32 {
    let (output, errors) = (DescriptorSink(descriptor: STDOUT_FILENO), DescriptorSink(descriptor: STDERR_FILENO))
    do {
      let (configuration, object) = try load(["config": paths], isDevelopment: false, looksAtHost: false)
      try ConfigurationCheck.run(configuration, object)
      for option in UnusedOptions(in: object).withoutEffect {
        errors.write(line: NoEffect.warning(option))
      }
      for warning in ConfigurationCheck.warnings(configuration) { errors.write(line: warning) }

      let settings = Settings(configuration, isDevelopment: false, version: SeraiVersion.text)
      for warning in settings.exposureWarnings { errors.write(line: warning) }
      for note in settings.safeDefaultNotes { errors.write(line: note) }
      output.write(line: "Configuration is valid!")
      return 0
    } catch {
      errors.write(line: "\(error)")
      return 1
    }
  }

  /// Runs a child process of an agent, a jobspec's parser or the DNS standby, if the program's arguments ask for that.
  /// - Returns: its exit status; nil for other arguments.
  public static func runChild(arguments: [String]) -> Int32? {
    if arguments.count == 3, arguments[0] == StandbyProcess.argument {
      return StandbyProcess.run(cgroup: arguments[1], runtimeDirectory: arguments[2])
    }
    return arguments.first == ParserProcess.argument ? ParserProcess.run() : nil
  }

  /// Each client, connection and followed log takes a descriptor, and the usual soft limit is 1,024.
  private static func raiseDescriptorLimit(_ logger: Logger) {
    let resource = Int32(RLIMIT_NOFILE.rawValue)
    do throws(SystemError) {
      let hard: UInt64 = try CurrentProcess.limit(resource).hard
      try CurrentProcess.setLimit(resource, soft: hard, hard: hard)
    } catch {
      logger.warn("failed to raise the limit on open files", ["error": "\(error)"])
    }
  }

  /// The configuration, with its address templates evaluated on this host.
  /// - Parameter looksAtHost: false to check only the templates' syntax.
  static func load(
    _ flags: [String: [String]], isDevelopment: Bool, looksAtHost: Bool = true
  ) throws(ConfigurationError) -> (AgentConfiguration, JSONObject) {
    var (configuration, object) = try read(flags, isDevelopment: isDevelopment)
    try AddressTemplate.fill(&configuration, looksAtHost: looksAtHost)
    return (configuration, object)
  }

  /// Files, then flags, over the defaults (those of `-dev` where that is given).
  private static func read(
    _ flags: [String: [String]], isDevelopment: Bool
  ) throws(ConfigurationError) -> (AgentConfiguration, JSONObject) {
    var object = isDevelopment ? developmentDefaults : JSONObject()
    if flags["dev-vault"]?.last == "true" { object["Vaults"] = [developmentVault] }
    object = merged(object, with: try ConfigurationFiles.read(flags["config"] ?? []))
    // As in Nomad, a file cannot take a role away from `-dev`.
    if isDevelopment { object = merged(object, with: ["Server": ["Enabled": true], "Client": ["Enabled": true]]) }
    object = merged(object, with: try AgentFlags.overlay(flags))
    try ConsulSection.resolve(&object, hasIdentities: flags["dev-consul"]?.last == "true")
    return try ConfigurationError.wrapping("invalid configuration") {
      (try JSON.decode(AgentConfiguration.self, from: JSON.encode(object)), object)
    }
  }

  private static let developmentDefaults: JSONObject = [
    "BindAddr": "127.0.0.1", "LogLevel": "DEBUG", "EnableDebug": true,
    "Server": ["Enabled": true, "BootstrapExpect": 1], "Client": ["Enabled": true],
  ]

  /// Where `vault server -dev` listens.
  private static let developmentVault: JSONValue = ["Enabled": true, "Addr": "http://127.0.0.1:8200"]

  private static func makeLogger(_ configuration: AgentConfiguration) throws -> Logger {
    var sinks: [any LogSink] = [DescriptorSink(descriptor: STDERR_FILENO)]
    if !configuration.logFile.isEmpty {
      let rotation = FileSink.Rotation(
        bytes: configuration.logRotateBytes,
        seconds: Nanoseconds(parsing: configuration.logRotateDuration).map { Int($0.count / 1_000_000_000) } ?? 86400,
        maxFiles: configuration.logRotateMaxFiles)
      sinks.append(
        try FileSink(
          path: configuration.logFile, rotation: rotation, clock: { Int(Clock.realtimeNanoseconds / 1_000_000_000) }))
    }
    // The name was checked by `ConfigurationCheck`.
    if configuration.enableSyslog, let syslog = SyslogSink(facility: configuration.syslogFacility) {
      sinks.append(syslog)
    }
    return Logger(
      module: "agent", level: LogLevel(named: configuration.logLevel) ?? .info, sink: CombinedSink(sinks),
      json: configuration.logJson)
  }

  private static func banner(_ settings: Settings) {
    let configuration = settings.configuration
    DescriptorSink(descriptor: STDOUT_FILENO).write(
      line: """
        ==> Serai agent v\(settings.version)

             Client: \(configuration.client.enabled)
           Data dir: \(configuration.dataDir)
          Log level: \(configuration.logLevel)
               Node: \(settings.nodeName)
             Region: \(configuration.region) (DC: \(configuration.datacenter))
             Server: \(configuration.server.enabled)

        ==> Log data follows:

        """)
  }

  // MARK: the directory of a development agent

  private static func makeTemporaryDirectory() throws(ConfigurationError) -> String {
    let base = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
    var template = Array("\(base)/serai-dev-XXXXXX".utf8CString)
    guard let path = mkdtemp(&template) else {
      throw ConfigurationError(
        "failed to create a temporary directory in \(base): \(String(cString: strerror(errno))): use "
          + "-data-dir instead")
    }
    // Tasks must be able to pass through to their own directories.
    chmod(path, 0o755)
    return String(cString: path)
  }

  private static func remove(_ path: String, _ logger: Logger) {
    do throws(SystemError) {
      // The disks of allocations and volumes.
      for mount in try Proc.mounts().reversed() where mount.target.hasPrefix(path + "/") {
        try MountTree.detach(mount.target)
      }
      try Files.removeTree(path)
    } catch {
      logger.warn("failed to remove the temporary directory", ["path": path, "error": "\(error)"])
    }
  }
}
