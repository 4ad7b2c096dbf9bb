internal import CLinux

extension FileDescriptor {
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

  /// ENODATA.
  private static var noData: Int32 { 61 }
}
