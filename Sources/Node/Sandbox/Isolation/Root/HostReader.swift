import Linux

// As whom a task's overlays look into the host's directories.
extension Child {
  /// CAP_DAC_OVERRIDE and CAP_DAC_READ_SEARCH.
  private static let readingAnything: UInt64 = 1 << 1 | 1 << 2

  /// Runs `body`, which mounts an overlay, with no more rights over files than the task's user has on the host: the kernel
  /// opens what lies below an overlay as whoever has mounted it, whatever rights the task has above. Among ids of its own a
  /// task may be root, or hold root's capabilities: there it reads of the host's files what nobody can.
  ///
  /// - Parameter user: nil: root.
  func asReader<Result: ~Copyable>(
    _ user: String?, _ body: () throws(SystemError) -> Result
  ) throws(SystemError) -> Result {
    guard let user else { return try body() }
    let account = Account.reader(user, known: plan.directoryAccount, among: ids)
    if account.uid == 0 { return try body() }
    let (effective, permitted, inheritable) = try CurrentProcess.capabilities()
    // The supervisor's own groups, which nothing needs from here on, may be let to read more.
    try CurrentProcess.setGroups(account.groups.map(hostID))
    try CurrentProcess.setFileSystemIDs(uid: hostID(account.uid), gid: hostID(account.gid))
    // Changing the ids does not always take them.
    try CurrentProcess.setCapabilities(
      effective: effective & ~Self.readingAnything, permitted: permitted, inheritable: inheritable)
    let result: Result
    do {
      result = try body()
    } catch {
      try Self.readAnything(effective, permitted, inheritable)
      throw error
    }
    try Self.readAnything(effective, permitted, inheritable)
    return result
  }

  private static func readAnything(_ effective: UInt64, _ permitted: UInt64, _ inheritable: UInt64) throws(SystemError)
  {
    try CurrentProcess.setFileSystemIDs(uid: 0, gid: 0)
    try CurrentProcess.setCapabilities(effective: effective, permitted: permitted, inheritable: inheritable)
  }
}

extension Account {
  /// The host's account with whose rights a task reads the host's directories. Blocks.
  ///
  /// - Parameters:
  ///   - known: see `Sandbox.directoryAccount`.
  ///   - ids: the task's own ids; nil for the host's.
  public static func reader(_ user: String, known: Account?, among ids: UserNamespace?) -> Account {
    let account = known ?? hostAccount(user)
    guard let ids else { return account }

    // A task with an id outside of its namespace is refused when its user is looked up.
    let isInside = ([account.uid, account.gid] + account.groups).allSatisfy { ids.hostID($0) != nil }
    return account.uid != 0 && isInside ? account : nobody
  }

  private static let nobody = Account(name: "nobody", uid: 65534, gid: 65534, groups: [], home: "/")

  /// Who a task's user is on the host, by the host's own files: those of the task may be the job's.
  private static func hostAccount(_ user: String) -> Account {
    if user == "nobody" || user == "65534" { return nobody }
    let accounts = Accounts(
      passwd: (try? Files.read("/etc/passwd")) ?? [], group: (try? Files.read("/etc/group")) ?? [])
    return accounts.account(user) ?? nobody
  }
}
