internal import Artifact
internal import Drivers
internal import Isolation
internal import Lifecycle
internal import Linux
internal import Model
internal import Workload

/// Creates the allocation's and the task's directories, and repairs their owners and modes. They stay until the allocation
/// is garbage collected.
final class DirectoryHook: EarlyTaskHook {
  static let name: String = "task_dir"

  private var owner: ArtifactOwner = ArtifactOwner(uid: 0, gid: 0)
  /// The user that a task without isolation names.
  private var hostUser: Account?

  func apply(to input: inout TaskEnvironmentInput) {
    if let hostUser { input.base.merge(HostVariables.variables(of: hostUser)) { _, own in own } }
  }

  func apply(to results: inout TaskResults) { results.owner = (owner.uid, owner.gid) }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let interpolation = context.interpolation(for: task)
    let (directory, name, isIsolated) = (context.directory, task.name, task.isIsolated)
    let secrets = context.directories(of: name).secretsMount
    let user = interpolation(task.spec.user)
    let wanted = user.isEmpty && isIsolated ? "nobody" : user
    let ownAccount: Account? =
      task.driver.capabilities.runsImages
      ? Self.accountOfContainer(user) : Self.accountInTemplates(wanted, of: task, directory.task(name), interpolation)
    // An isolated task's mount points are created when it starts.
    let places: [String] =
      isIsolated
      ? []
      : task.spec.volumeMounts.compactMap { $0.destination.map { interpolation($0) } }.filter { !$0.isAbsolutePath }
    let runsImage: Bool = task.driver.capabilities.runsImages

    // The account of a default user is in a local file, which is read together with the other work on the disk.
    let isDefault: Bool = ownAccount == nil && user.isEmpty
    let named: Account? = ownAccount == nil && !isDefault ? try await Self.accountOnHost(wanted) : ownAccount
    let isStandby: Bool = context.machine.isStandby
    owner = try await context.blocking("build the task's directory") {
      let account: Account? = isDefault ? try NameService.account(isIsolated ? "nobody" : "root") : named
      let owner = ArtifactOwner(uid: account?.uid ?? 0, gid: account?.gid ?? 0)
      try directory.ensure(isStandby: isStandby)
      try directory.admit(
        user: owner.uid, isIsolated: isIsolated, mayBeRoot: runsImage || (isIsolated && owner.uid == 0))
      try directory.ensure(task: name, owner: (owner.uid, owner.gid), secretsPath: secrets?.hostPath)
      if isIsolated { try secrets?.give(to: owner.uid, gid: owner.gid) }
      for place in places { try directory.ensurePlace(place, inTask: name) }
      // An agent that is not root keeps the directory.
      let given = try FileStatus.of(directory.task(name).task)
      return ArtifactOwner(uid: given.uid, gid: given.gid)
    }
    hostUser = isIsolated || user.isEmpty ? nil : named
  }

  private static func accountOnHost(_ user: String) async throws(HookFailure) -> Account? {
    do throws(DriverError) {
      return try await NameService.awaitAccount(String(user.prefix { $0 != ":" }))
    } catch {
      throw HookFailure(error.message, isTemporary: true)
    }
  }

  /// The names of a container's users are its image's, which is not there yet: only ids count, and anything else is root.
  private static func accountOfContainer(_ user: String) -> Account? {
    let none = Accounts(passwd: "", group: "")
    return none.account(inImage: user) ?? none.account(inImage: "0")
  }

  /// The account that the job's own /etc/passwd gives a user, where an inline template spells it out. An isolated task's
  /// user is looked up in that file, which is rendered only after the task's directories have been given their owner.
  private static func accountInTemplates(
    _ user: String, of task: HookTask, _ directories: TaskDirectories, _ interpolation: Interpolation
  ) -> Account? {
    guard task.isIsolated else { return nil }
    let passwd = TaskPath("etc/passwd", directories)
    let template = task.spec.templates.last { TaskPath(interpolation($0.destPath ?? ""), directories) == passwd }
    return template?.embeddedTmpl.flatMap { Accounts(passwd: $0, group: "").account(user) }
  }
}
