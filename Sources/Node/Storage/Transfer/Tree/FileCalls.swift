internal import CTransfer
internal import FileTrees
internal import Glibc
internal import Linux

/// Throws the failure of a shim, which returns -errno.
@discardableResult
func checked<Value: SignedInteger>(_ result: Value, _ operation: String, _ object: String = "") throws(SystemError)
  -> Value
{
  guard result >= 0 else { throw SystemError(operation, object, Errno(rawValue: Int32(-result))) }
  return result
}

extension Errno {
  /// The failures that the same data would cause again.
  static let lasting: [Errno] = [
    .noSpace, .nameTooLong, .notSupported, .tooManyLinks, .notDirectory, .tooLarge, Errno(rawValue: EDQUOT),
  ]
}

extension OpenFile {
  /// A new file without a name in this directory.
  func scratchFile() throws(SystemError) -> OpenFile {
    defer { withExtendedLifetime(self) {} }
    return OpenFile(FileDescriptor(adopting: try checked(serai_open_scratch(descriptor.number), "open O_TMPFILE")))
  }
}
