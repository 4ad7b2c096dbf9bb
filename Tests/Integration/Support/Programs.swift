import Linux
@_exported import TestKit
import Testing

let needsRoot: Comment = "starts agents that run isolated tasks: needs root"

/// What a program that has ended left.
struct Outcome: Sendable, CustomStringConvertible {
  var status: WaitStatus
  var output: String
  var errors: String

  /// The exit code; 128 and the signal's number for a program that was killed, as shells say it.
  var code: Int32 { status.exitCode ?? 128 + (status.signal ?? 0) }
  var description: String { "exit code \(code)\n--- output\n\(output)--- errors\n\(errors)---" }
}
