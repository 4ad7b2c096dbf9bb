internal import Async
public import Codec
internal import Isolation
internal import Linux
internal import Model

/// `java`: a class or a jar on one of the host's Java runtimes, isolated as `exec` does it. A snapshot of the runtime is
/// laid into the task's root, and the heap is sized from the task's memory unless the job says otherwise.
public struct JavaDriver: SupervisedDriver {
  /// See `TaskDriver`.
  public let name = "java"
  /// See `TaskDriver`.
  public let capabilities = DriverCapabilities(isolation: .image, executesCommands: true)
  /// See `SupervisedDriver`.
  public let tasks: SupervisedTasks
  private let isolation: IsolatedTasks
  private let runtimes: JavaRuntimes
  /// Where a handle keeps the runtime that its task started with. The node's default may change meanwhile.
  private static let homeKey: String = "java_home"
  /// Otherwise `jcmd` asks the JVM to listen by creating a file in its root, which the host's root cannot do among mapped ids.
  private static let attachOption: String = "-XX:+StartAttachListener"

  /// A driver that starts its tasks through `link`.
  /// - Parameter homes: directories of Java runtimes beside those in PATH and /usr/lib/jvm; the first is the default.
  public init(link: SupervisorLink, settings: IsolationSettings = IsolationSettings(), homes: [String] = []) {
    tasks = SupervisedTasks(driver: "java", link: link, refuses32BitPrograms: settings.allows32BitPrograms != true)
    isolation = IsolatedTasks(settings: settings)
    runtimes = JavaRuntimes(homes: homes)
  }

  /// See `TaskDriver`.
  public func fingerprint() async -> DriverFingerprint {
    if let problem = isolation.settings.problem { return .absent(problem) }
    let found = await runtimes.all()
    // The copy of a runtime goes when the host has upgraded it.
    tasks.link.roots?.snapshots.scheduleSweep()
    guard let first = found.first else {
      // System jobs leave a node that lacks their driver. While tasks keep a runtime, its removal only prevents starts.
      let isKept: Bool = await BlockingPool.shared.run { [tasks] in tasks.link.roots?.snapshots.hasRuntime == true }
      return DriverFingerprint(
        detected: isKept, healthy: false,
        description: "no Java runtime in PATH, in /usr/lib/jvm or in the plugin's java_homes: install one")
    }
    return await supervisedFingerprint([
      "driver.java": "1", "driver.java.version": first.version, "driver.java.runtime": first.runtime,
      "driver.java.vm": first.vm, JavaVersion.attribute: found.map(\.version).joined(separator: ","),
    ])
  }

  /// See `TaskDriver`.
  public func validate(_ config: JSONObject) throws(DriverError) { _ = try Config(config, isolation.settings) }

  /// See `TaskDriver`.
  public func checkStart(_ task: TaskStart, expecting expected: ExpectedFiles) async throws(DriverError)
    -> [MissingInput]
  {
    let config: Config = try .init(task.config, isolation.settings)
    let runtime: JavaRuntime = try runtime(for: task, config, among: await runtimes.all())

    return try await isolation.checkStart(
      task, command: Command(runtime.program), config: config.isolation, expecting: expected
    ) { [jar = config.jar] check in
      jar.isEmpty ? nil : check.file(jar, called: "the jar_path")
    }
  }

  /// See `TaskDriver`.
  public func resize(_ handle: TaskHandle, to task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config: Config = try .init(task.config, isolation.settings)

    // A virtual machine keeps the heap limit that it started with, and would grow past less memory.
    let sizesHeap: Bool =
      JavaHeap.option(for: task.resources, options: config.options, environment: task.environment) != nil
    if sizesHeap, let before = handle.size, TaskSize(task.resources).hasLessMemory(than: before) {
      throw DriverError(.unsupported, "the Java heap was sized for more memory")
    }
    return try await tasks.resize(handle, to: isolation.limits(of: task, config.isolation))
  }

  /// See `TaskDriver`.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config = try Config(task.config, isolation.settings)
    let task: TaskStart = try await isolation.surveyed(task, config.isolation)
    let runtime: JavaRuntime = try runtime(for: task, config, among: await runtimes.all())
    let sandbox = try sandbox(for: task, among: [runtime])
    let notes: [String] = try isolation.notes(of: task, config.isolation)
    let own: [String] = [runtime.home, runtime.configuration].compactMap { $0 }

    var handle: TaskHandle = try await tasks.start(
      task, sandbox: sandbox, notes: notes, shown: config.isolation.chroot.map { $0 + own } ?? [],
      writable: config.isolation.writableDirectories, runtime: runtime)
    handle.state[Self.homeKey] = runtime.home
    return handle
  }

  /// See `TaskDriver`.
  public func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    var command: TaskCommand = command
    // A command without variables gets the task's.
    if let home = handle.state[Self.homeKey], !command.environment.isEmpty {
      command.environment = JavaEnvironment.adding(home: home, to: command.environment)
    }
    return try await tasks.execute(command, in: handle)
  }

  /// The sandbox of a task: everything that isolates it, as a value.
  func sandbox(for task: TaskStart, among found: [JavaRuntime]) throws(DriverError) -> Sandbox {
    let config = try Config(task.config, isolation.settings)
    let runtime: JavaRuntime = try runtime(for: task, config, among: found)
    var task = task
    task.environment = JavaEnvironment.adding(home: runtime.home, to: task.environment)
    let heap = JavaHeap.option(for: task.resources, options: config.options, environment: task.environment)
    let arguments = (heap.map { [$0] } ?? []) + [Self.attachOption] + config.arguments
    var sandbox = try isolation.sandbox(
      for: task, command: Command(runtime.program, arguments: arguments), config: config.isolation)
    let isThere = isolation.entries(for: config.isolation).contains { entry in
      entry.source == entry.target && (runtime.home == entry.source || runtime.home.hasPrefix(entry.source + "/"))
    }
    let isWanted: Bool = config.isolation.chroot?.contains(where: runtime.home.isWithin) ?? true
    if !isThere || !isWanted { sandbox.root?.entries.append(ChrootEntry(runtime.home)) }
    if let directory = runtime.configuration, sandbox.root?.entries.holder(of: directory) == nil {
      sandbox.root?.entries.append(ChrootEntry(directory))
    }
    return sandbox
  }

  private func runtime(for task: TaskStart, _ config: Config, among found: [JavaRuntime]) throws(DriverError)
    -> JavaRuntime
  {
    let runtime = config.version.map { wanted in found.first { wanted.matches($0.version) } } ?? found.first
    guard let runtime else {
      let versions = found.map(\.version).joined(separator: ", ")
      let error = DriverError(
        .unsupported,
        "task \"\(task.taskName)\" needs Java\(config.version.map { " \($0.text)" } ?? ""), this node has "
          + (versions.isEmpty ? "none" : versions) + ": put a constraint on ${attr.driver.java.versions}")
      throw task.missingProgram(error)
    }
    return runtime
  }

  /// The plugin option `java_homes`.
  static func homes(_ decoder: inout ConfigDecoder) -> [String] {
    let homes: [String] = decoder.strings("java_homes") ?? []
    for home in homes where !home.hasPrefix("/") { decoder.refuse("java_homes: \"\(home)\" is no absolute path") }
    return homes
  }

  /// The `config` block.
  struct Config {
    /// Options of the virtual machine.
    var options: [String]
    /// Everything that follows the program's name but the heap's size.
    var arguments: [String]
    /// Empty for a task that names a class.
    var jar: String
    /// The version asked for; nil for the node's default.
    var version: JavaVersion?
    var isolation: IsolationConfig

    init(_ config: JSONObject, _ settings: IsolationSettings) throws(DriverError) {
      var decoder = ConfigDecoder(driver: "java", config: config)
      options = decoder.strings("jvm_options") ?? []
      let classPath = decoder.string("class_path") ?? ""
      let className = decoder.string("class") ?? ""
      jar = decoder.string("jar_path") ?? ""
      if className.isEmpty == jar.isEmpty { decoder.refuse("give either class or jar_path") }
      version = decoder.string("java_version").flatMap { JavaVersion($0) }
      arguments = options
      if !classPath.isEmpty { arguments += ["-cp", classPath] }
      arguments += jar.isEmpty ? [className] : ["-jar", jar]
      arguments += decoder.strings("args") ?? []
      isolation = IsolationConfig(&decoder, settings)
      try decoder.finish()
    }
  }
}
