internal import Glibc
internal import Linux

/// `serai-supervisor` as a command in a task: what `alloc cp` needs of `tar` and `test`, for an image that has neither.
///
/// It is a process of the task like any other command, with the task's user, root and limits.
enum FileTool {
  /// As `tar` and `test` exit after an error.
  private static let failure: Int32 = 2

  /// - Parameter arguments: what follows the program's name.
  static func run(_ arguments: [String]) -> Int32 {
    do throws(SystemError) {
      // The task's other processes get no way to this program's file.
      try CurrentProcess.setDumpable(false)
      let operands: [String] = Array(arguments.dropFirst())

      switch (arguments.first, operands.count) {
      case ("is-directory", 1): return (try? FileStatus.of(operands[0]).kind) == .directory ? 0 : 1
      case ("is-file", 1): return (try? FileStatus.of(operands[0]).kind) == .regular ? 0 : 1
      case ("pack", 2):
        try CurrentProcess.changeDirectory(operands[0])
        let packer: TarPacker = .init(output: OpenFile(try FileDescriptor.duplicate(of: STDOUT_FILENO)))
        return try packer.pack(Array(operands[1].utf8), warn: warn) ? 0 : failure
      case ("unpack", 1):
        try CurrentProcess.changeDirectory(operands[0])
        try TarUnpacker(input: OpenFile(try FileDescriptor.duplicate(of: STDIN_FILENO))).unpack(in: Array(".".utf8))
        return 0
      default: throw SystemError("run", arguments.joined(separator: " "), .invalidArgument, advice: "use alloc cp")
      }
    } catch {
      warn(error)
      return failure
    }
  }

  private static func warn(_ error: SystemError) {
    try? FileDescriptor.duplicate(of: STDERR_FILENO).writeAll(Array("\(error)\n".utf8))
  }
}

/// Calls the C library with a path of any bytes. The older calls are used, which every task's filter allows.
@discardableResult func callWithPath(
  _ operation: String, _ path: [UInt8], _ call: (UnsafePointer<CChar>) -> Int32
) throws(SystemError) -> Int32 {
  let exact: ExactPath = .init(bytes: path)
  let result: Int32 = exact.withPath { name in
    let result: Int32 = call(name)
    return result < 0 ? -errno : result
  }
  guard result >= 0 else { throw SystemError(operation, exact.description, Errno(rawValue: -result)) }
  return result
}
