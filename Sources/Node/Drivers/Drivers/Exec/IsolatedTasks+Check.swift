internal import Isolation
internal import Linux

extension IsolatedTasks {
  /// What `exec` and `java` check before a start.
  /// - Parameter more: finds what only one of them needs.
  func checkStart(
    _ task: TaskStart, command: Command, config: IsolationConfig, expecting expected: ExpectedFiles,
    more: @escaping @Sendable (StartCheck) -> MissingInput?
  ) async throws(DriverError) -> [MissingInput] {
    _ = try user(of: task)
    let unknownUser: MissingInput? = usesHostsAccounts(task, expected) ? try await task.missingUserOnHost() : nil

    let sandbox: Sandbox = outline(of: task, command: command, config: config)
    // The check would wait for such a mount. The start does without it, and names it.
    guard await MountProbe.shared.look(around: entries(for: config)).silent.isEmpty else { return [] }

    return await StartCheck.run(sandbox, expecting: expected) { check in
      let user: MissingInput? = unknownUser.map { check.missing($0.problem, at: [Accounts.passwdPath]) }
      return [user] + config.mounts.map(check.source) + [check.workingDirectory, more(check)]
    }
  }

  /// False if the node's `chroot_env`, an artifact or a template gives the task another /etc/passwd.
  private func usesHostsAccounts(_ task: TaskStart, _ expected: ExpectedFiles) -> Bool {
    let isReplacedByNode: Bool = settings.chroot.contains { entry in
      entry.source != entry.target && Accounts.passwdPath.path(below: entry.target) != nil
    }
    let own: String = task.directories.task + Accounts.passwdPath
    return !isReplacedByNode && !expected.files.keys.contains(own) && !Files.exists(own)
  }

  /// The files that the task will see. A standby has neither the ids nor the network for its whole sandbox.
  private func outline(of task: TaskStart, command: Command, config: IsolationConfig) -> Sandbox {
    var sandbox: Sandbox = .init(command: command)
    sandbox.command.environment = task.environment
    sandbox.command.workingDirectory = config.workingDirectory
    sandbox.root = Root(
      taskDirectory: task.directories.task, layersDirectory: task.directories.layers, entries: entries(for: config))

    let secrets: Mount = .init(source: .handedOver, target: "/secrets", attributes: [.noExecute])
    sandbox.mounts = task.directories.secretsMount == nil ? [] : [secrets]
    sandbox.mounts += [.bind(task.directories.shared, at: "/alloc")] + config.mounts
    return sandbox
  }
}

extension Accounts {
  static let passwdPath: String = "/etc/passwd"
}

extension TaskStart {
  func missingUserOnHost() async throws(DriverError) -> MissingInput? {
    let name: String = String(user.prefix { $0 != ":" })
    guard !name.isEmpty, try await NameService.awaitAccount(name) == nil else { return nil }
    return MissingInput(
      "this node's /etc/passwd has no user \"\(name)\", and neither has its name service: add it, or use a decimal id",
      hostPaths: [Accounts.passwdPath])
  }
}
