package import Linux
internal import Locks

/// Which users of the host may enter an allocation's directory.
extension AllocationDirectory {
  /// Tasks are set up on several threads, and an ACL is read, changed and written whole.
  private static let aclLock: Mutex<Void> = Mutex(())

  /// Adjusts the directory for a task's user.
  ///
  /// A task in the host's file system needs a way in, as do the host programs that it names its paths to, so the directory
  /// is opened. An isolated task's directory belongs to its user's id, so the host user with that id is kept out.
  ///
  /// - Parameter mayBeRoot: the isolated task can leave set-user-id files of any owner. Then the directory is opened only to
  ///   the users of the allocation's own tasks. An entry for root, which needs none, records that.
  package func admit(user: UInt32, isIsolated: Bool, mayBeRoot: Bool = false) throws(SystemError) {
    if user == 0 && !mayBeRoot { return }
    let directory: FileDescriptor = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    try Self.aclLock.withLock { (_) throws(SystemError) in
      let wasOpen: Bool = try directory.status().permissions & 0o001 != 0
      let isOpen: Bool = wasOpen || !isIsolated
      do throws(SystemError) {
        var acl: DirectoryACL = DirectoryACL(try directory.extendedAttribute(DirectoryACL.attribute) ?? [])
        acl.mayEnter[user] = !isIsolated || acl.mayEnter[user] == true
        if mayBeRoot { acl.mayEnter[0] = false }
        let bytes: [UInt8] = acl.encoded(othersMayEnter: isOpen && acl.mayEnter[0] == nil)
        try directory.setExtendedAttribute(DirectoryACL.attribute, to: bytes)
      } catch {
        // A file system without ACLs, or an id that the agent's user namespace does not map.
        guard error.errno == .notSupported || error.errno == .invalidArgument else { throw error }
        if isOpen { try directory.setPermissions(0o711) }
      }
    }
  }

  /// Undoes every `admit`, for a directory that another allocation has taken over.
  func forgetAdmittedUsers() throws(SystemError) {
    let directory: FileDescriptor = try .open(path, [.readOnly, .directory, .noFollow])
    try directory.setPermissions(0o700)

    // An empty value removes the ACL. A file system without ACLs refuses that.
    try? directory.setExtendedAttribute(DirectoryACL.attribute, to: [])
  }
}

/// A POSIX ACL in the kernel's format: a version, then a tag, permissions and an id for each entry, all little-endian.
private struct DirectoryACL {
  static let attribute: String = "system.posix_acl_access"

  private enum Tag: UInt8 {
    case owner = 0x01
    case user = 0x02
    case group = 0x04
    case mask = 0x10
    case other = 0x20
  }

  /// The named users, and whether each has search permission.
  var mayEnter: [UInt32: Bool] = [:]

  init(_ bytes: [UInt8]) {
    for start in stride(from: 4, through: bytes.count - 8, by: 8) where bytes[start] == Tag.user.rawValue {
      let id: UInt32 = bytes[start + 4..<start + 8].reversed().reduce(0) { $0 << 8 | UInt32($1) }
      mayEnter[id] = bytes[start + 2] & 1 != 0
    }
  }

  func encoded(othersMayEnter: Bool) -> [UInt8] {
    func entry(_ tag: Tag, _ permissions: UInt8, id: UInt32 = .max) -> [UInt8] {
      [tag.rawValue, 0, permissions, 0] + withUnsafeBytes(of: id.littleEndian, Array.init)
    }
    var bytes: [UInt8] = [2, 0, 0, 0] + entry(.owner, 7)
    for (id, isAllowed) in mayEnter.sorted(by: { $0.key < $1.key }) { bytes += entry(.user, isAllowed ? 1 : 0, id: id) }
    let others: UInt8 = othersMayEnter ? 1 : 0
    let mask: UInt8 = mayEnter.values.contains(true) ? 1 : others
    return bytes + entry(.group, others) + entry(.mask, mask) + entry(.other, others)
  }
}
