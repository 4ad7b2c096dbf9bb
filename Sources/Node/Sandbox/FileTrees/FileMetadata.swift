internal import CFileTrees
internal import Glibc
package import Linux

/// Owner, mode, time and extended attributes of a file.
package struct FileMetadata: Sendable {
  package typealias Owner = (uid: UInt32, gid: UInt32)

  /// Nil leaves the owner as it is.
  package var owner: Owner?
  package var permissions: UInt32
  /// Since 1970. Nil leaves the time as it is.
  package var modifiedNanoseconds: Int64?
  package var attributes: [ExtendedAttribute] = []

  package init(owner: Owner?, permissions: UInt32, modifiedNanoseconds: Int64?) {
    self.owner = owner
    self.permissions = permissions
    self.modifiedNanoseconds = modifiedNanoseconds
  }

  /// All but the extended attributes.
  package init(_ status: FileStatus) {
    self.init(
      owner: (status.uid, status.gid), permissions: status.permissions, modifiedNanoseconds: status.modifiedNanoseconds)
  }

  package init(of file: OpenFile) throws(SystemError) {
    self.init(try file.descriptor.status())
    attributes = try ExtendedAttribute.all(of: file)
  }
}

/// An extended attribute. Its name is bytes, like the name of a file.
package struct ExtendedAttribute: Sendable {
  package static let accessACL: [UInt8] = Array("system.posix_acl_access".utf8)
  package static let defaultACL: [UInt8] = Array("system.posix_acl_default".utf8)

  /// For all values of one file. With the names they then fit into the 1 MiB that libarchive reads of a pax header.
  static let mostBytes: Int = 512 << 10
  /// The kernel's limit for one value, and for the list of names.
  private static let bufferBytes: Int = 64 << 10

  package var name: [UInt8]
  package var value: [UInt8]

  package init(name: [UInt8], value: [UInt8]) {
    self.name = name
    self.value = value
  }

  /// Reads the attributes that go with a copy of a file, which may be opened with `.path`.
  package static func all(of file: OpenFile) throws(SystemError) -> [ExtendedAttribute] {
    defer { withExtendedLifetime(file) {} }
    var attributes: [ExtendedAttribute] = []
    var bytes = 0

    for name in try portableNames(of: file) {
      let value = try read("getxattr") { buffer, size in
        TreePath(bytes: name).withPath { serai_get_attribute(file.descriptor.number, $0, buffer, size) }
      }
      guard let value else { continue }

      bytes += value.count
      guard bytes <= mostBytes else {
        // Without /proc the file goes unnamed.
        let path = (try? Files.readLink(file.procPath)) ?? ""
        throw SystemError("read", path, .tooLarge, advice: "its extended attributes exceed \(mostBytes >> 10) KiB")
      }
      attributes.append(ExtendedAttribute(name: name, value: value))
    }
    return attributes
  }

  static func isPortable(_ name: [UInt8]) -> Bool {
    FileDescriptor.isPortable(attribute: String(decoding: name, as: UTF8.self))
  }

  static func portableNames(of file: OpenFile) throws(SystemError) -> [[UInt8]] {
    defer { withExtendedLifetime(file) {} }
    let list = try read("listxattr") { serai_list_attributes(file.descriptor.number, $0, $1) }
    return (list ?? []).split(separator: 0).map { Array($0) }.filter(isPortable)
  }

  /// Returns nil if the attribute was removed meanwhile, or the file system has none.
  private static func read(_ operation: String, by call: (UnsafeMutableRawPointer?, Int) -> Int) throws(SystemError)
    -> [UInt8]?
  {
    // Most files have no attributes, and need no buffer.
    if call(nil, 0) == 0 { return [] }

    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: bufferBytes, alignment: 1)
    defer { buffer.deallocate() }
    let count = call(buffer.baseAddress, buffer.count)
    let failure = errno

    if count >= 0 { return Array(UnsafeRawBufferPointer(start: buffer.baseAddress, count: count)) }
    if failure == ENODATA || failure == EOPNOTSUPP { return nil }
    throw SystemError(operation, "", Errno(rawValue: failure))
  }
}
