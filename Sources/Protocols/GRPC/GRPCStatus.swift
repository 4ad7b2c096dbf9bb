/// How a call has ended.
public struct GRPCStatus: Error, Sendable, Equatable, CustomStringConvertible {
  /// The status codes of gRPC, with their numbers.
  public enum Code: Int, Sendable {
    case ok, cancelled, unknown, invalidArgument, deadlineExceeded, notFound, alreadyExists, permissionDenied
    case resourceExhausted, failedPrecondition, aborted, outOfRange, unimplemented, `internal`, unavailable, dataLoss
    case unauthenticated
  }

  /// The kind of failure, which decides whether a call is repeated.
  public var code: Code
  /// The server's explanation, or ours if the call did not get that far.
  public var message: String

  /// A status from its parts.
  public init(code: Code, message: String) {
    self.code = code
    self.message = message
  }

  /// "NotFound: no such volume".
  public var description: String {
    let name: String = String(describing: code)
    return name.prefix(1).uppercased() + name.dropFirst() + (message.isEmpty ? "" : ": \(message)")
  }
}
