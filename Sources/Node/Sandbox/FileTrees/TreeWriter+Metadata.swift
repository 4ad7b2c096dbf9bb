internal import CFileTrees
internal import Glibc
package import Linux

extension TreeWriter {
  /// The `operation` of the error for an extended attribute that cannot be set. Its `object` is the attribute.
  package static let settingAttribute: String = "setxattr"

  /// Gives a complete file its metadata.
  package func apply(_ metadata: FileMetadata, to file: OpenFile) throws(SystemError) {
    // A new owner clears the set-id bits and file capabilities, so it comes first.
    try setOwner(metadata.owner, of: file)

    // Without privileges, attributes can be changed only while the file is writable.
    if !isPrivileged { try file.descriptor.setPermissions(metadata.permissions | S_IWUSR) }
    if rules.removesOtherAttributes { try removeAttributes(of: file, except: metadata.attributes) }
    for attribute in metadata.attributes where attribute.name != ExtendedAttribute.accessACL {
      try set(attribute, on: file)
    }

    // The mode's group bits are the mask of the ACL. Archives differ in what they put there, so the ACL decides.
    try file.descriptor.setPermissions(metadata.permissions)
    for attribute in metadata.attributes where attribute.name == ExtendedAttribute.accessACL {
      try set(attribute, on: file)
    }

    try setTime(metadata.modifiedNanoseconds, of: file)
  }

  /// For a link or a device, which cannot be opened.
  func applyOwnerAndTime(_ metadata: FileMetadata, to name: TreePath, in parent: OpenFile) throws(SystemError) {
    if let owner = metadata.owner { try setOwner(owner, of: try parent.open(name, .path)) }

    guard let nanoseconds = metadata.modifiedNanoseconds else { return }
    try parent.call("utimensat", on: name) { utimensat($0, $1, Self.times(nanoseconds), AT_SYMLINK_NOFOLLOW) }
  }

  func setOwner(_ owner: FileMetadata.Owner?, of file: OpenFile) throws(SystemError) {
    guard let owner else { return }

    do throws(SystemError) { try file.descriptor.setOwner(uid: owner.uid, gid: owner.gid) } catch {
      // Under an agent that is not root, everything belongs to its user.
      if error.errno == .notPermitted, !isPrivileged { return }
      // A task's volume is an idmapped mount, which may have no id for this owner.
      if error.errno.rawValue == EOVERFLOW, rules.isShared { return }
      throw error
    }
  }

  func setTime(_ nanoseconds: Int64?, of file: OpenFile) throws(SystemError) {
    guard let nanoseconds else { return }
    try file.call("futimens", on: .root) { number, _ in futimens(number, Self.times(nanoseconds)) }
  }

  private func set(_ attribute: ExtendedAttribute, on file: OpenFile) throws(SystemError) {
    guard ExtendedAttribute.isPortable(attribute.name) else { return }

    do throws(SystemError) {
      try file.call(Self.settingAttribute, on: TreePath(bytes: attribute.name)) {
        serai_set_attribute($0, $1, attribute.value, attribute.value.count)
      }
    } catch {
      guard rules.excusesAttribute(error.errno) else { throw error }
    }
  }

  private func removeAttributes(of file: OpenFile, except kept: [ExtendedAttribute]) throws(SystemError) {
    for name in Set(try ExtendedAttribute.portableNames(of: file)).subtracting(kept.map(\.name)) {
      try file.call("removexattr", on: TreePath(bytes: name)) { serai_remove_attribute($0, $1) }
    }
  }

  /// The times of access and modification. The nanoseconds of a `timespec` count forwards, also before 1970.
  private static func times(_ nanoseconds: Int64) -> [timespec] {
    let second = 1_000_000_000
    var time = timespec(tv_sec: Int(nanoseconds) / second, tv_nsec: Int(nanoseconds) % second)
    if time.tv_nsec < 0 {
      time.tv_sec -= 1
      time.tv_nsec += second
    }
    return [time, time]
  }
}
