internal import ClusterTrust
internal import Codec
internal import Glibc
internal import HCL
internal import Linux
internal import Membership
internal import Model
internal import Storage

/// The configuration and the data directory of this machine's agent, as the setup commands find them. The agent may be running.
struct ThisMachine {
  /// A file or a directory.
  let configurationPath: String
  let dataDirectory: String
  /// The configuration that the operator has written, which stays. Nil if there is none, or only the package's.
  let kept: Settings?
  private let fileToWrite: String

  var serverFolder: String { dataDirectory + "/server" }
  var trust: TrustFiles { TrustFiles(folder: serverFolder) }
  var pool: PoolFiles { PoolFiles(folder: serverFolder) }

  /// - Parameter flags: `config` and `data-dir`.
  init(_ flags: [String: [String]]) throws {
    let path = flags["config"]?.last ?? DoctorCommand.packagedConfiguration
    configurationPath = path
    fileToWrite = path.hasSuffix(".hcl") ? path : path + "/serai.hcl"

    let written = Files.exists(path) ? try ConfigurationFiles.read([path]) : JSONObject()
    let isReplaced = try written.members.isEmpty || Self.isPackaged(fileToWrite)
    kept = isReplaced ? nil : try Self.settings(at: path)

    // An agent may get its data directory from a flag too.
    let configured = written["DataDir"]?.stringValue
    let given = flags["data-dir"]?.last
    if !isReplaced, let configured, let given, given != configured {
      throw ConfigurationError("\(path) has data_dir = \"\(configured)\": leave -data-dir out, or change the file")
    }
    dataDirectory = given ?? configured ?? "/var/lib/serai"
    guard dataDirectory.isAbsolutePath else {
      throw ConfigurationError("the data directory must be an absolute path, not \"\(dataDirectory)\"")
    }
    if kept?.configuration.tls.enableRPC == true {
      throw ConfigurationError(
        "\(path) has tls { rpc = true }, so machines join by their certificates: see `serai setup add`")
    }
  }

  /// Whether a file says what the package's does: one machine, on loopback.
  private static func isPackaged(_ file: String) throws -> Bool {
    guard Files.exists(file) else { return false }
    var found = try ConfigurationFiles.read([file])
    found["DataDir"] = nil
    let packaged =
      "bind_addr = \"127.0.0.1\"\nserver {\nenabled = true\nbootstrap_expect = 1\n}\nclient {\nenabled = true\n}\n"
    return try found == ConfigurationFiles.parse(SourceFile(name: file, bytes: Array(packaged.utf8)))
  }

  private static func settings(at path: String) throws -> Settings {
    let (configuration, _) = try AgentCommand.load(["config": [path]], isDevelopment: false)
    return Settings(configuration, isDevelopment: false, version: SeraiVersion.text)
  }

  /// Throws unless the configuration that stays is that of a server that asks for tokens.
  func requireClosedServer() throws(ConfigurationError) {
    guard let kept else { return }
    guard kept.configuration.server.enabled else {
      throw ConfigurationError(
        "\(configurationPath) is no server's configuration: run this on a server, or name its -config")
    }
    guard !kept.joinsOpenly else {
      throw ConfigurationError(
        "\(configurationPath) lets machines join without a token: remove acl { enabled = false } and "
          + "client_introduction { enforcement = \"none\" }, and restart the agent")
    }
  }

  /// Creates the data directory if need be, and makes sure that the agent will be able to read what is put there.
  func prepareDataDirectory() throws {
    // A running agent holds the lock, and has made the directory.
    if !Files.exists(dataDirectory + "/version") { _ = try DataDirectory(owning: dataDirectory) }
    let owner = try FileStatus.of(dataDirectory + "/version").uid
    guard owner == geteuid() else {
      throw ConfigurationError("\(dataDirectory) belongs to the user with id \(owner): run this command as that user")
    }
    try Files.makeDirectories(serverFolder, permissions: 0o700)
  }

  /// Writes `file`, unless the operator has written a configuration.
  /// - Returns: the configuration that counts from now on, and a sentence that says which it is.
  func configure(_ file: MachineFile) throws -> (settings: Settings, report: String) {
    if let kept { return (kept, "Kept the configuration in \(configurationPath).") }
    try Files.makeDirectories(Files.parent(of: fileToWrite))
    try Files.replace(fileToWrite, with: Array(file.text.utf8), permissions: 0o644, durable: true)
    return (try Self.settings(at: configurationPath), "Wrote \(fileToWrite).")
  }

  /// The folder of the client's state under these settings.
  func clientFolder(_ settings: Settings) -> String {
    let configured = settings.configuration.client.stateDir
    return configured.isEmpty ? dataDirectory + "/client" : configured
  }

  /// What the operator does next.
  var startAdvice: String {
    let command =
      configurationPath == DoctorCommand.packagedConfiguration
      ? "sudo systemctl enable serai && sudo systemctl restart serai" : "serai agent -config \(configurationPath)"
    return "Start the agent, or restart it:\n\n  \(command)"
  }
}
