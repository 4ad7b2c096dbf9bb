internal import Glibc
internal import Linux

/// The child process that parses jobspecs, one at a time. HCL is a programming language, so no inspection of the text bounds
/// what it costs; the kernel's resource limits do, and exceeding one ends this process only.
///
/// Its standard input is a socket. A request is one byte, 1 for indented JSON, with two files: the request's body, and an empty
/// one for the job or the reason for a refusal. The answer is one byte, an `Outcome`. The process ends when the socket closes.
public enum ParserProcess {
  /// The first argument that makes `serai` this process.
  public static let argument: String = "--parse-jobspec"

  enum Outcome: UInt8 { case parsed, refused }

  /// For each jobspec.
  static let processorSeconds: Int = 2
  static let memoryBytes: UInt64 = 512 << 20
  static let outputBytes: Int = 64 << 20

  /// Runs it and returns the exit status.
  public static func run() -> Int32 {
    do throws(SystemError) {
      try lower(RLIMIT_CORE, to: 0)
      try lower(RLIMIT_DATA, to: memoryBytes)
      try lower(RLIMIT_FSIZE, to: UInt64(outputBytes))
      let agent = UnixSocket(adopting: try FileDescriptor.duplicate(of: STDIN_FILENO))

      while let request = try agent.receive(capacity: 1, blocking: true), request.descriptors.count == 2 {
        // SIGPROF ends the process when the time is used up. RLIMIT_CPU would count the earlier jobspecs too.
        var budget = itimerval(it_interval: timeval(), it_value: timeval(tv_sec: processorSeconds, tv_usec: 0))
        guard setitimer(Int32(ITIMER_PROF.rawValue), &budget, nil) == 0 else { return 1 }

        let body = try FileDescriptor(adopting: request.descriptors[0]).readAll(limit: Int(memoryBytes))
        let (output, outcome) = answer(to: body, isPretty: request.bytes == [1])
        try FileDescriptor(adopting: request.descriptors[1]).writeAll(output)
        _ = try agent.send([outcome.rawValue], blocking: true)
      }
      return 0
    } catch {
      return 1
    }
  }

  private static func answer(to body: [UInt8], isPretty: Bool) -> (output: [UInt8], outcome: Outcome) {
    do throws(APIError) {
      return (try JobspecParsing.job(from: body, isPretty: isPretty), .parsed)
    } catch {
      return (Array(error.message.utf8), .refused)
    }
  }

  private static func lower(_ resource: __rlimit_resource, to value: UInt64) throws(SystemError) {
    let number = Int32(resource.rawValue)
    let current = try CurrentProcess.limit(number)
    try CurrentProcess.setLimit(number, soft: min(value, current.soft), hard: current.hard)
  }
}
