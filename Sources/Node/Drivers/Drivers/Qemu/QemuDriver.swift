internal import Async
public import Codec
internal import Isolation
internal import Linux
internal import Model

/// `qemu`: a virtual machine. QEMU runs in the sandbox of `exec`, and the guest's serial console is the task's output.
public struct QemuDriver: SupervisedDriver {
  /// See `TaskDriver`.
  public let name: String = "qemu"
  /// See `TaskDriver`.
  public let capabilities: DriverCapabilities = DriverCapabilities(isolation: .image)
  /// See `SupervisedDriver`.
  public let tasks: SupervisedTasks
  private let isolation: IsolatedTasks
  private let allocationDirectory: String
  private let installation: QemuInstallation = QemuInstallation()

  /// A driver that starts its tasks through `link`.
  /// - Parameter allocationDirectory: the directory that holds those of the allocations.
  public init(link: SupervisorLink, settings: IsolationSettings, allocationDirectory: String) {
    var settings: IsolationSettings = settings
    // `chroot_env` is chosen for the programs of jobs, and QEMU needs the host's libraries and firmware.
    settings.chroot = ChrootEntry.defaults
    tasks = SupervisedTasks(driver: "qemu", link: link)
    isolation = IsolatedTasks(settings: settings)
    self.allocationDirectory = allocationDirectory
  }

  /// See `TaskDriver`.
  public func fingerprint() async -> DriverFingerprint {
    if let problem = isolation.settings.problem { return .absent(problem) }
    let emulators: [String: String] = await installation.emulators()
    let names: [String] = emulators.keys.filter(isolation.settings.qemu.allows(emulator:)).sorted()
    guard let first = names.first, let program = emulators["x86_64"] ?? emulators[first] else {
      return .absent("no allowed qemu-system-* program is in PATH: install qemu-system-x86")
    }
    guard let version = await installation.version(of: program) else {
      return .absent("\(program) --version does not print a version")
    }
    return await supervisedFingerprint([
      "driver.qemu": "1", "driver.qemu.version": version, "driver.qemu.emulators": names.joined(separator: ","),
      QemuOptions.kvmAttribute: String(await installation.hasKVM()),
    ])
  }

  /// See `TaskDriver`.
  public func validate(_ config: JSONObject) throws(DriverError) { _ = try QemuConfig(config, isolation.settings) }

  /// See `TaskDriver`.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config = try QemuConfig(task.config, isolation.settings)
    let emulators: [String: String] = await installation.emulators()
    guard let program = emulators[config.emulator] else {
      throw DriverError(
        .unsupported,
        "task \"\(task.taskName)\" needs qemu-system-\(config.emulator), which is not in this node's PATH: install it, or put "
          + "a constraint on ${attr.driver.qemu.emulators}")
    }
    let hasKVM: Bool = await installation.hasKVM()
    if config.kvm == .required && !hasKVM {
      throw DriverError(.unsupported, "task \"\(task.taskName)\" needs KVM, and this node cannot open /dev/kvm")
    }
    let task: TaskStart = try await isolation.surveyed(task, config.isolation)
    let (sandbox, notes): (Sandbox, [String]) = try await BlockingPool.shared.run { () throws(DriverError) in
      var sandbox: Sandbox = try self.sandbox(for: task, config, program: program)
      if config.kvm != .unused && hasKVM { sandbox.devices.append(try KVMDevice.node(in: task.directories.layers)) }
      return (sandbox, try isolation.notes(of: task, config.isolation))
    }
    return try await tasks.start(
      task, sandbox: sandbox, notes: notes, shown: config.isolation.chroot ?? [],
      writable: config.isolation.writableDirectories)
  }

  /// Presses the guest's power button. Without `graceful_shutdown`, or if QEMU does not answer, it gets the signal.
  public func stop(_ handle: TaskHandle, signal: Int32) async throws(DriverError) {
    do throws(DriverError) {
      try await BlockingPool.shared.run { () throws(DriverError) in
        try QMPConnection.pressPowerButton(in: try directory(of: handle))
      }
    } catch {
      try await self.signal(handle, signal)
    }
  }

  /// Found by the handle's id, which is all that is known of a task whose agent died while starting it. Blocks.
  private func directory(of handle: TaskHandle) throws(DriverError) -> String {
    if let attempt = AttemptID(handle.id) {
      let allocation: String = "\(allocationDirectory)/\(attempt.allocation)"
      let entries: [DirectoryEntry] = (try? FileDescriptor.open(allocation, [.readOnly, .directory]).entries()) ?? []
      if let entry = entries.first(where: { attempt.isOf(task: $0.name) }) { return "\(allocation)/\(entry.name)" }
    }
    throw DriverError(.unknownTask, "task \(handle.id) has no directory")
  }

  /// The sandbox of a task, without /dev/kvm. Blocks.
  func sandbox(for task: TaskStart, _ config: QemuConfig, program: String) throws(DriverError) -> Sandbox {
    let machine = try VirtualMachine(task, config)
    let command = Command(program, arguments: try machine.arguments())
    var sandbox: Sandbox = try isolation.sandbox(for: task, command: command, config: config.isolation)
    sandbox.limits.memoryBytes = sandbox.limits.memoryBytes.map { max($0, machine.memoryLimitBytes) }
    let folder: String = Files.parent(of: program)
    if !isolation.settings.chroot.contains(where: { folder.isWithin($0.source) }) {
      // An installation such as /opt/qemu has its firmware beside `bin`.
      sandbox.root?.entries.append(ChrootEntry(folder.pathSegments.count > 2 ? Files.parent(of: folder) : folder))
    }
    try HostImages(settings: isolation.settings).expose(to: &sandbox, config)
    return sandbox
  }
}

extension String {
  /// Whether this path is `directory` or lies below it, going by the names alone.
  func isWithin(_ directory: String) -> Bool {
    pathSegments.starts(with: directory.pathSegments) { $0.utf8.elementsEqual($1.utf8) }
  }
}
