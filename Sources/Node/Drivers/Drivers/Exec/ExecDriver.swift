public import Codec
internal import Isolation

/// `exec`: a command in a root file system, with namespaces and limits of its own.
public struct ExecDriver: SupervisedDriver {
  /// See `TaskDriver`.
  public let name = "exec"
  /// See `TaskDriver`.
  public let capabilities = DriverCapabilities(isolation: .image, executesCommands: true)
  /// See `SupervisedDriver`.
  public let tasks: SupervisedTasks
  private let isolation: IsolatedTasks

  /// A driver that starts its tasks through `link`.
  public init(link: SupervisorLink, settings: IsolationSettings = IsolationSettings()) {
    tasks = SupervisedTasks(driver: "exec", link: link, refuses32BitPrograms: settings.allows32BitPrograms != true)
    isolation = IsolatedTasks(settings: settings)
  }

  /// See `TaskDriver`.
  public func fingerprint() async -> DriverFingerprint {
    if let problem = isolation.settings.problem { return .absent(problem) }
    return await supervisedFingerprint(["driver.exec": "1"])
  }

  /// See `TaskDriver`.
  public func validate(_ config: JSONObject) throws(DriverError) { _ = try Config(config, isolation.settings) }

  /// See `TaskDriver`.
  public func checkStart(_ task: TaskStart, expecting expected: ExpectedFiles) async throws(DriverError)
    -> [MissingInput]
  {
    let config: Config = try .init(task.config, isolation.settings)
    return try await isolation.checkStart(
      task, command: Command(config.command), config: config.isolation, expecting: expected, more: \.program)
  }

  /// See `TaskDriver`.
  public func resize(_ handle: TaskHandle, to task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config: Config = try .init(task.config, isolation.settings)
    return try await tasks.resize(handle, to: isolation.limits(of: task, config.isolation))
  }

  /// See `TaskDriver`.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config = try Config(task.config, isolation.settings)
    let task: TaskStart = try await isolation.surveyed(task, config.isolation)
    let sandbox: Sandbox = try sandbox(for: task)
    let notes: [String] = try isolation.notes(of: task, config.isolation)
    return try await tasks.start(
      task, sandbox: sandbox, notes: notes, shown: config.isolation.chroot ?? [],
      writable: config.isolation.writableDirectories)
  }

  /// The sandbox of a task: everything that isolates it, as a value.
  func sandbox(for task: TaskStart) throws(DriverError) -> Sandbox {
    let config = try Config(task.config, isolation.settings)
    return try isolation.sandbox(
      for: task, command: Command(config.command, arguments: config.arguments), config: config.isolation)
  }

  /// The `config` block.
  struct Config {
    var command: String
    var arguments: [String]
    var isolation: IsolationConfig

    init(_ config: JSONObject, _ settings: IsolationSettings) throws(DriverError) {
      var decoder = ConfigDecoder(driver: "exec", config: config)
      command = decoder.string("command", required: true) ?? ""
      arguments = decoder.strings("args") ?? []
      isolation = IsolationConfig(&decoder, settings)
      try decoder.finish()
    }
  }
}
