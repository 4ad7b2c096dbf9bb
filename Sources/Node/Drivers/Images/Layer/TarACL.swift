internal import CArchive
package import FileTrees

/// A POSIX ACL that `tar --acls` has stored as text.
package struct TarACL {
  /// Finds the id of a user or a group; nil if the name is unknown.
  package typealias Resolver = (_ name: String, _ isGroup: Bool) throws -> UInt32?

  /// The kernel's tags, in the order in which it wants them.
  private enum Tag: UInt32 {
    case owner = 0x01
    case user = 0x02
    case owningGroup = 0x04
    case group = 0x08
    case mask = 0x10
    case others = 0x20
  }

  private struct Entry {
    let tag: Tag
    let permissions: UInt32
    var id: UInt32
    let name: String
  }

  private static let formatVersion: UInt32 = 2
  private static let noID: UInt32 = .max
  private static let tags: [Int32: Tag] = [
    ARCHIVE_ENTRY_ACL_USER_OBJ: .owner, ARCHIVE_ENTRY_ACL_USER: .user, ARCHIVE_ENTRY_ACL_GROUP_OBJ: .owningGroup,
    ARCHIVE_ENTRY_ACL_GROUP: .group, ARCHIVE_ENTRY_ACL_MASK: .mask, ARCHIVE_ENTRY_ACL_OTHER: .others,
  ]

  package let attributeName: [UInt8]
  private var entries: [Entry] = []

  /// The access ACL and the default ACL of a member, as far as it has them.
  static func all(of header: OpaquePointer) -> [TarACL] {
    [
      TarACL(header, type: ARCHIVE_ENTRY_ACL_TYPE_ACCESS, attributeName: ExtendedAttribute.accessACL),
      TarACL(header, type: ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, attributeName: ExtendedAttribute.defaultACL),
    ].compactMap { $0 }
  }

  private init?(_ header: OpaquePointer, type: Int32, attributeName: [UInt8]) {
    guard archive_entry_acl_reset(header, type) > 0 else { return nil }
    self.attributeName = attributeName

    var foundType: Int32 = 0
    var permissions: Int32 = 0
    var code: Int32 = 0
    var id: Int32 = 0
    var name: UnsafePointer<CChar>?

    while archive_entry_acl_next(header, type, &foundType, &permissions, &code, &id, &name) == ARCHIVE_OK {
      guard let tag = Self.tags[code] else { continue }

      // libarchive cuts an id to 31 bits, but also keeps its digits as the name.
      let text = name.map { String(cString: $0) } ?? ""
      entries.append(
        Entry(tag: tag, permissions: UInt32(permissions & 0o7), id: UInt32(text) ?? UInt32(bitPattern: id), name: text))
    }
  }

  /// The extended attribute in which Linux keeps it: a version, then tag, permissions and id of each entry.
  package func attribute(resolve: Resolver) throws -> ExtendedAttribute {
    var resolved: [Entry] = []
    for var entry in entries {
      let needsID = entry.tag == .user || entry.tag == .group
      if needsID, entry.id == Self.noID {
        // An entry for an unknown name applies to nobody here, and must not keep a backup from being restored.
        guard let id = try resolve(entry.name, entry.tag == .group) else { continue }
        entry.id = id
      }
      resolved.append(entry)
    }
    resolved.sort { ($0.tag.rawValue, $0.id) < ($1.tag.rawValue, $1.id) }

    var words = [Self.formatVersion]
    for entry in resolved { words += [entry.tag.rawValue | entry.permissions << 16, entry.id] }
    return ExtendedAttribute(name: attributeName, value: words.map(\.littleEndian).withUnsafeBytes { Array($0) })
  }
}
