public import Linux

/// The permission bits of one class of users.
public struct FileAccess: OptionSet, Sendable {
  /// The bits, as in a mode.
  public let rawValue: UInt32

  /// Takes the lowest three bits.
  public init(rawValue: UInt32) { self.rawValue = rawValue & 0o7 }

  /// Reading a file, or the names in a directory.
  public static let read: FileAccess = .init(rawValue: 0o4)
  static let execute: FileAccess = .init(rawValue: 0o1)
}

extension Account {
  /// Whether the user may have any part of this access to a file. It errs towards true: owners can change the mode, and an ACL
  /// counts as granting all that its mask allows. Blocks.
  public func mayHave(
    _ access: FileAccess, to name: ExactPath, in directory: borrowing FileDescriptor, status: FileStatus
  ) -> Bool {
    let ofOthers = FileAccess(rawValue: status.permissions)
    if status.uid == uid || !ofOthers.isDisjoint(with: access) { return true }

    let ofGroup = FileAccess(rawValue: status.permissions >> 3)
    if ofGroup.isDisjoint(with: access) { return false }
    if status.gid == gid || groups.contains(status.gid) { return true }

    // Opening any other kind of file could have an effect.
    guard status.kind == .regular || status.kind == .directory else { return true }
    do throws(SystemError) {
      let file = try directory.open(beneath: name, [.readOnly, .nonBlocking, .noControllingTerminal])
      return try file.extendedAttributeNames().contains("system.posix_acl_access")
    } catch {
      return error.errno != .notSupported
    }
  }
}
