internal import CLinux

extension FileDescriptor {
  /// flistxattr(2).
  public borrowing func extendedAttributeNames() throws(SystemError) -> [String] {
    let size: Int = serai_flistxattr(number, nil, 0)
    var names: [CChar] = Array(repeating: 0, count: max(size, 0))
    let count: Int = size <= 0 ? size : serai_flistxattr(number, &names, names.count)
    try check(Int32(clamping: count), "flistxattr")
    return names.prefix(count).split(separator: 0).map {
      String(decoding: $0.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
  }

  /// fgetxattr(2); nil when the file has no such attribute.
  public borrowing func extendedAttribute(_ name: String) throws(SystemError) -> [UInt8]? {
    let size: Int = serai_fgetxattr(number, name, nil, 0)
    if size == -Int(Self.noData) { return nil }
    var value: [UInt8] = Array(repeating: 0, count: max(size, 0))
    let count: Int = size <= 0 ? size : serai_fgetxattr(number, name, &value, value.count)
    try check(Int32(clamping: count), "fgetxattr", name)
    return Array(value.prefix(count))
  }

  /// fsetxattr(2).
  public borrowing func setExtendedAttribute(_ name: String, to value: [UInt8]) throws(SystemError) {
    try check(serai_fsetxattr(number, name, value, value.count), "fsetxattr", name)
  }

  /// Whether an attribute goes with a file into a layer or a volume. Those of overlayfs could redirect lookups, and security
  /// labels belong to the host.
  public static func isPortable(attribute name: String) -> Bool {
    ["security.capability", "system.posix_acl_access", "system.posix_acl_default"].contains(name)
      || (name.utf8.starts(with: "user.".utf8) && !name.utf8.starts(with: "user.overlay.".utf8))
  }

  /// ENODATA.
  private static var noData: Int32 { 61 }
}
