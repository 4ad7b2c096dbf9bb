internal import Glibc
package import Linux

extension Errno {
  /// EFBIG, which is also the error for a tree that exceeds a limit of this module.
  package static let tooLarge: Errno = .init(rawValue: EFBIG)
}

extension OpenFile {
  /// Leads to this very file, whatever has its name by now.
  package var procPath: String { "/proc/self/fd/\(descriptor.number)" }

  /// Opens what lies below this directory, and follows no link.
  package func open(_ path: TreePath, _ flags: OpenFlags) throws(SystemError) -> OpenFile {
    OpenFile(try descriptor.open(beneath: path, flags.union(.noFollow)))
  }

  /// Returns nil if this directory has no such name. Does not follow a link.
  package func status(of name: TreePath) throws(SystemError) -> FileStatus? {
    do throws(SystemError) {
      return try descriptor.status(of: name)
    } catch {
      guard error.errno == .noSuchFile else { throw error }
      return nil
    }
  }

  /// Removes a name of this directory, with all below it. What is not there is no error.
  package func removeTree(_ name: TreePath) throws(SystemError) {
    do throws(SystemError) {
      return try descriptor.remove(name)
    } catch {
      if error.errno == .noSuchFile { return }
      guard error.errno == .isDirectory else { throw error }
    }

    // `Files.removeTree` takes text, which the name may not be.
    let text: String = String(validating: name.bytes, as: UTF8.self) ?? ".removed-\(UInt64.random(in: 0...UInt64.max))"
    try descriptor.rename(name, to: text)
    try Files.removeTree("\(procPath)/\(text)")
    withExtendedLifetime(self) {}
  }

  /// Makes a call of the C library with this file's descriptor and a name.
  package func call(_ operation: String, on name: TreePath, _ body: (Int32, UnsafePointer<CChar>) -> Int32)
    throws(SystemError)
  {
    let failure: Int32 = name.withPath { body(descriptor.number, $0) == 0 ? 0 : errno }
    withExtendedLifetime(self) {}
    if failure != 0 { throw SystemError(operation, name.description, Errno(rawValue: failure)) }
  }
}
