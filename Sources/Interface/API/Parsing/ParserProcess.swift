internal import Glibc
internal import Linux

/// The child process that parses one jobspec. HCL is a programming language, so no inspection of the text bounds what it
/// costs; the kernel's resource limits do, and exceeding one ends this process only.
///
/// It reads the request's body from standard input and writes the job, or the reason for a refusal, to standard output.
public enum ParserProcess {
  /// The first argument that makes `serai` this process.
  public static let argument: String = "--parse-jobspec"
  /// The second argument, for indented JSON.
  static let prettyArgument: String = "--pretty"
  /// The exit status when the output is the reason for a refusal.
  static let refusedStatus: Int32 = 65

  static let processorSeconds: UInt64 = 2
  static let memoryBytes: UInt64 = 512 << 20
  static let outputBytes: Int = 64 << 20

  /// Runs it and returns the exit status.
  public static func run(arguments: [String]) -> Int32 {
    do throws(SystemError) {
      try lower(RLIMIT_CORE, to: 0)
      try lower(RLIMIT_CPU, to: processorSeconds)
      try lower(RLIMIT_DATA, to: memoryBytes)
      try lower(RLIMIT_FSIZE, to: UInt64(outputBytes))
      let body: [UInt8] = try FileDescriptor.duplicate(of: STDIN_FILENO).readAll(limit: Int(memoryBytes))
      let (output, status) = answer(to: body, isPretty: arguments.contains(prettyArgument))
      try FileDescriptor.duplicate(of: STDOUT_FILENO).writeAll(output)
      return status
    } catch {
      return 1
    }
  }

  private static func answer(to body: [UInt8], isPretty: Bool) -> (output: [UInt8], status: Int32) {
    do throws(APIError) {
      return (try JobspecParsing.job(from: body, isPretty: isPretty), 0)
    } catch {
      return (Array(error.message.utf8), refusedStatus)
    }
  }

  /// Lowers the soft limit only: at the hard limit on processor time the signal would be SIGKILL, which names no cause.
  private static func lower(_ resource: __rlimit_resource, to value: UInt64) throws(SystemError) {
    let number = Int32(resource.rawValue)
    let current = try CurrentProcess.limit(number)
    try CurrentProcess.setLimit(number, soft: min(value, current.soft), hard: current.hard)
  }
}
