internal import Glibc
package import Linux

extension FileDescriptor {
  /// SEEK_DATA and SEEK_HOLE of lseek(2), which Glibc does not export to Swift.
  private static let seekData: Int32 = 3
  private static let seekHole: Int32 = 4

  /// The first stretch without a hole at or after `offset`; nil if there is none.
  package borrowing func extent(from offset: Int64) throws(SystemError) -> Range<Int64>? {
    guard let start = try find(Self.seekData, from: offset), let end = try find(Self.seekHole, from: start) else {
      return nil
    }

    // A running task may have punched a hole between the two calls.
    return start..<max(end, start + 1)
  }

  private borrowing func find(_ kind: Int32, from offset: Int64) throws(SystemError) -> Int64? {
    let found: off_t = lseek(number, off_t(offset), kind)
    if found >= 0 { return Int64(found) }

    let failure: Errno = .init(rawValue: errno)
    guard failure == .noDeviceOrAddress else { throw SystemError("lseek", "", failure) }
    return nil
  }
}
