internal import Glibc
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
    let account: Account = reader(for: user)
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

  /// Whether an overlay refuses the user what a file's mode grants. It reports the host's current owner and mode, but checks
  /// those that the file had when it was looked up.
  func isWronglyRefused(_ file: OpenFile, to user: String) throws(SystemError) -> Bool {
    let account: Account = reader(for: user)
    let status: FileStatus = try file.descriptor.status()
    if account.uid == 0 || status.kind == .symbolicLink { return false }

    let isMember: Bool = ([account.gid] + account.groups).map(hostID).contains(status.gid)
    let shift: UInt32 = status.uid == hostID(account.uid) ? 6 : isMember ? 3 : 0
    let granted: Int32 = Int32(truncatingIfNeeded: status.permissions >> shift) & (R_OK | X_OK)
    return try asReader(user) { () throws(SystemError) in
      faccessat(AT_FDCWD, "/proc/self/fd/\(file.descriptor.number)", granted, AT_EACCESS) < 0 && errno == EACCES
    }
  }

  private func reader(for user: String) -> Account {
    var account = plan.directoryAccount ?? Self.hostAccount(user)
    if account.uid == 0 && firstID != 0 { account = Self.nobody }
    // Such a task is refused when its user is looked up.
    if idOutsideOfNamespace(account) != nil { account = Self.nobody }
    return account
  }

  private static func readAnything(_ effective: UInt64, _ permitted: UInt64, _ inheritable: UInt64) throws(SystemError)
  {
    try CurrentProcess.setFileSystemIDs(uid: 0, gid: 0)
    try CurrentProcess.setCapabilities(effective: effective, permitted: permitted, inheritable: inheritable)
  }

  /// Changes when the host's accounts do.
  static var hostAccountsVersion: [FileStatus?] { ["/etc/passwd", "/etc/group"].map { try? FileStatus.of($0) } }

  private static let nobody = Account(name: "nobody", uid: 65534, gid: 65534, groups: [], home: "/")

  /// Who a task's user is on the host, by the host's own files: those of the task may be the job's.
  private static func hostAccount(_ user: String) -> Account {
    if user == "nobody" || user == "65534" { return nobody }
    let accounts = Accounts(
      passwd: (try? Files.read("/etc/passwd")) ?? [], group: (try? Files.read("/etc/group")) ?? [])
    return accounts.account(user) ?? nobody
  }
}
