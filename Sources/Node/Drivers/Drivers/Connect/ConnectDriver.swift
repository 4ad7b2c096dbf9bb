internal import Async
public import Codec
internal import Isolation
internal import Linux

/// `connect`: `serai-proxy` as an isolated task. Its root has the host's libraries and public certificates, and no other program.
public struct ConnectDriver: SupervisedDriver {
  /// See `TaskDriver`.
  public let name: String = "connect"
  /// See `TaskDriver`.
  public let capabilities: DriverCapabilities = DriverCapabilities(isolation: .image)
  /// See `SupervisedDriver`.
  public let tasks: SupervisedTasks
  private let isolation: IsolatedTasks
  /// On the host.
  private let program: String
  /// In the task.
  private let configurationPath: String

  private static let programInTask: String = "/serai-proxy"
  private static let hostPaths: [String] = [
    "/etc/ld.so.cache", "/etc/ssl/certs", "/lib", "/lib64", "/usr/lib", "/usr/lib64",
    "/usr/local/share/ca-certificates", "/usr/share/ca-certificates",
    // Where RHEL's GnuTLS finds the system's CAs and its policy. The rest of /etc/pki holds private keys.
    "/etc/pki/ca-trust", "/etc/pki/tls/certs", "/usr/share/pki", "/usr/share/p11-kit", "/etc/crypto-policies",
    "/usr/share/crypto-policies",
  ]

  /// A driver that starts its tasks through `link`.
  /// - Parameters:
  ///   - exec: the settings of the `exec` driver, whose rules for users and ids hold here too.
  ///   - configurationPath: the file in the task that the proxy is to follow.
  public init(link: SupervisorLink, exec: IsolationSettings, program: String, configurationPath: String) {
    var settings = IsolationSettings()
    (settings.deniedUsers, settings.userNamespaceProblem) = (exec.deniedUsers, exec.userNamespaceProblem)
    (settings.deniedUserIDs, settings.deniedGroupIDs) = (exec.deniedUserIDs, exec.deniedGroupIDs)
    settings.allowsHostIDs = exec.allowsHostIDs
    // For a gateway on a privileged port of the host.
    settings.allowedCapabilities = exec.allowedCapabilities.filter { $0 == "net_bind_service" }
    settings.chroot = (Self.hostPaths + Self.swiftRuntime()).map { ChrootEntry($0) }
    // The proxy loads its libraries once, and starts no other program.
    tasks = SupervisedTasks(driver: "connect", link: link, preparesRoots: false)
    (isolation, self.program, self.configurationPath) = (IsolatedTasks(settings: settings), program, configurationPath)
  }

  /// A debug build loads Swift's libraries from the toolchain, as this process has.
  private static func swiftRuntime() -> [String] {
    #if DEBUG
      let lines: [Substring] = ((try? Files.readText("/proc/self/maps")) ?? "").split(separator: "\n")
      guard let line = lines.first(where: { $0.hasSuffix("/libswiftCore.so") }) else { return [] }
      let directory: String = Files.parent(of: String(line.drop { $0 != "/" }))
      return hostPaths.contains { directory.hasPrefix($0 + "/") } ? [] : [directory]
    #else
      return []
    #endif
  }

  /// See `TaskDriver`.
  public func fingerprint() async -> DriverFingerprint {
    guard Files.exists(program) else { return .absent("\(program) is missing: install it beside serai") }
    return await supervisedFingerprint(["driver.connect": "1"])
  }

  /// See `TaskDriver`.
  public func validate(_ config: JSONObject) throws(DriverError) {
    try ConfigDecoder(driver: name, config: config).finish()
  }

  /// See `TaskDriver`.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let added: JSONValue = .array(isolation.settings.allowedCapabilities.map(JSONValue.string))
    var decoder = ConfigDecoder(driver: name, config: ["cap_add": added])
    let config = IsolationConfig(&decoder, isolation.settings)
    try decoder.finish()
    let task: TaskStart = try await task.withAccounts(deniedUsers: isolation.settings.deniedUsers)
    var sandbox: Sandbox = try isolation.sandbox(
      for: task, command: Command(Self.programInTask, arguments: [configurationPath]), config: config)
    if task.isStrict {
      sandbox.excludeCodeOfJob(with: task.directories)
      try await Self.makeRoot(task.directories.proxyRoot)
    }

    sandbox.mounts.append(.bind(program, at: Self.programInTask, readOnly: true))
    return try await tasks.start(task, sandbox: sandbox, notes: isolation.notes(of: task, config))
  }

  private static func makeRoot(_ path: String) async throws(DriverError) {
    try await BlockingPool.mounts.run { () throws(DriverError) in
      do throws(SystemError) {
        try Files.makeDirectories(path, permissions: 0o700)
        try FileDescriptor.open(path, [.readOnly, .directory, .noFollow]).setPermissions(0o755)
      } catch {
        throw DriverError(.system, "make the proxy's root: \(error)")
      }
    }
  }
}

extension TaskDirectories {
  /// The root of a strict proxy. No job can mount it or write to it.
  fileprivate var proxyRoot: String { layers + "/%root" }
}

extension Sandbox {
  /// Keeps the dynamic loader from giving the proxy a library of the job's. Call it before the proxy's program is mounted.
  ///
  /// A sandboxed namespace lets the proxy run on the host's kernel only because it is the node's own program. But a job
  /// could name a library in `LD_PRELOAD`, or write one into the proxy's task directory from a container beside it. So the
  /// proxy gets no environment and another root, and whatever the job can write is mounted without the right to execute.
  /// This holds in every strict namespace, since one can become sandboxed while its proxies run.
  mutating func excludeCodeOfJob(with directories: TaskDirectories) {
    command.environment = []
    root?.taskDirectory = directories.proxyRoot

    var places = [(source: directories.local, target: "/local")]
    if directories.secretsMount == nil { places.append((directories.secrets, "/secrets")) }
    for place in places {
      var mount = Mount.bind(place.source, at: place.target, hasTaskIDs: true)
      // Other tasks can replace these directories with links.
      mount.trustedPrefix = directories.allocation
      mounts.insert(mount, at: 0)
    }

    for index in mounts.indices { mounts[index].attributes.insert(.noExecute) }
  }
}
