internal import Async
internal import Glibc
package import Isolation
internal import Linux

/// The host's users and groups as the C library knows them (NSS): from /etc, LDAP, SSSD and so on. Calls block, for as long as
/// a directory server takes.
package enum NameService {
  private static let bufferSizes: [Int] = [4 << 10, 256 << 10, 16 << 20]
  /// The last is the most that a process can have.
  private static let groupCounts: [Int32] = [256, 65536]
  /// How getpwnam_r(3) and its relatives may say that there is no such entry.
  private static let notFound: [Int32] = [ENOENT, ESRCH, EBADF, EPERM]

  /// The account of a name or a decimal id. If the service has none, the host's files decide.
  ///
  /// - Throws: if the service fails and the files do not have the user either.
  package static func account(_ user: String) throws(DriverError) -> Account? {
    // These are the default users, whose tasks must start without a directory server.
    let isBuiltIn: Bool = ["root", "0"].contains(user) || IsolatedTasks.namesNobody(user)
    let local: Account? = Accounts.ofHost.account(user)
    if isBuiltIn { return local }

    do throws(SystemError) { return try lookUp(user) ?? local } catch {
      if let local { return local }
      throw DriverError(.system, "the host's name service failed: \(error); check it with `id \(user)` on the node")
    }
  }

  /// The same on a thread of its own, so that a silent directory server holds up no other task.
  package static func awaitAccount(_ user: String) async throws(DriverError) -> Account? {
    try await BlockingPool.mounts.run { () throws(DriverError) in try account(user) }
  }

  /// The id of a group's name or decimal id.
  package static func groupID(_ name: String) -> UInt32? {
    if let local = Accounts.ofHost.groupID(name) { return local }
    return try? query(name, into: group(), { getgrnam_r(name, $0, $1, $2, $3) }, read: { $0.gr_gid })
  }

  /// What the service itself says about a name or a decimal id.
  static func lookUp(_ user: String) throws(SystemError) -> Account? {
    var found: Account? = try query(user, into: passwd(), { getpwnam_r(user, $0, $1, $2, $3) }, read: account(of:))
    if found == nil, let id = UInt32(user), String(id) == user {
      found = try query(user, into: passwd(), { getpwuid_r(id, $0, $1, $2, $3) }, read: account(of:))
    }

    // To the kernel the largest id means "no change", which would leave the task root.
    guard var account = found, account.uid != .max, account.gid != .max else { return nil }
    account.groups = try groups(of: account)
    return account
  }

  private static func account(of entry: passwd) -> Account {
    let name: String = entry.pw_name.map { String(cString: $0) } ?? "\(entry.pw_uid)"
    let home: String = entry.pw_dir.map { String(cString: $0) } ?? ""
    return Account(name: name, uid: entry.pw_uid, gid: entry.pw_gid, groups: [], home: home.isEmpty ? "/" : home)
  }

  private static func groups(of account: Account) throws(SystemError) -> [UInt32] {
    for var count in groupCounts {
      var ids = [gid_t](repeating: 0, count: Int(count))
      if getgrouplist(account.name, account.gid, &ids, &count) < 0 { continue }
      return ids.prefix(Int(count)).filter { $0 != account.gid }
    }
    throw SystemError("getgrouplist", account.name, .invalidArgument, advice: "the user is in too many groups")
  }

  private typealias Call<Entry> = (
    UnsafeMutablePointer<Entry>, UnsafeMutablePointer<CChar>, Int, UnsafeMutablePointer<UnsafeMutablePointer<Entry>?>
  ) -> Int32

  /// Makes a reentrant lookup. The entry's strings are valid only during `read`.
  private static func query<Entry, Value>(
    _ name: String, into empty: Entry, _ call: Call<Entry>, read: (Entry) -> Value
  ) throws(SystemError) -> Value? {
    // C would see only the part before it.
    if name.utf8.contains(0) { return nil }

    for size in bufferSizes {
      let buffer: UnsafeMutablePointer<CChar> = .allocate(capacity: size)
      defer { buffer.deallocate() }
      var entry: Entry = empty
      var result: UnsafeMutablePointer<Entry>?

      let code: Int32 = call(&entry, buffer, size, &result)
      if code == 0 { return result == nil ? nil : read(entry) }
      if notFound.contains(code) { return nil }
      if code != ERANGE { throw SystemError("look up", name, Errno(rawValue: code)) }
    }
    throw SystemError("look up", name, Errno(rawValue: ERANGE))
  }
}

extension TaskStart {
  /// The task's user on the host.
  var hostAccount: Account? { directoryAccount ?? Accounts.ofHost.account(user) }

  /// This request with what the name service knows about its user and the denied ones.
  func withAccounts(deniedUsers: [String] = []) async throws(DriverError) -> TaskStart {
    let denied: [String] = deniedUsers.filter { !IsolationSettings.defaultDeniedUsers.contains($0) }
    if IsolatedTasks.namesNobody(user) && denied.isEmpty { return self }

    return try await BlockingPool.mounts.run { () throws(DriverError) in
      var task: TaskStart = self
      let account: Account? = try NameService.account(user)
      if account != Accounts.ofHost.account(user) { task.directoryAccount = account }

      // A directory may know one user under several names, so the ids count.
      for name in denied {
        do throws(SystemError) {
          if let id = try NameService.lookUp(name)?.uid { task.deniedUserIDs.append(id) }
        } catch {
          throw DriverError(.system, "look up the users of user.denylist: \(error)")
        }
      }
      return task
    }
  }
}
