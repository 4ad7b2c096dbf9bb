internal import Codec
public import HTTP
internal import Log
internal import Login
internal import Model
internal import Server
internal import Transport
internal import Workload

/// What a request is answered with when it fails: a status and a text that says what is wrong.
public struct APIError: Error, Sendable, CustomStringConvertible {
  /// Status of the response.
  public let status: HTTPStatus
  /// What is wrong, for the one who asked; the body of the response.
  public let message: String

  /// An error with any status.
  public init(_ status: HTTPStatus, _ message: String) {
    self.status = status
    self.message = URLCredentials.redacted(in: message).shortened(toBytes: JSONText.wholeBytes)
  }

  /// The request makes no sense as it is.
  public static func badRequest(_ message: String) -> APIError { APIError(.badRequest, message) }
  /// What was asked for is not there.
  public static func notFound(_ message: String) -> APIError { APIError(.notFound, message) }

  /// Runs `body` on what the request gave, and makes a bad request of what it throws, after `context`.
  static func wrapping<Value>(_ context: String, _ body: () throws -> Value) throws(APIError) -> Value {
    do { return try body() } catch { throw .badRequest("\(context): \(error)") }
  }

  /// The message alone.
  public var description: String { message }

  var response: HTTPResponse { .text(message, status: status) }

  /// Where the servers cannot be reached while a certificate is being refused, that is the reason to give.
  init(_ error: any Error, refusedCertificate: @autoclosure () -> String?) {
    self.init(error)
    guard (error as? ServerError)?.kind == .notLeader || (error as? RPCError)?.code == .unavailable,
      let refusal = refusedCertificate()
    else { return }
    self.init(.internalServerError, "\(message). A connection between agents failed over a certificate: \(refusal)")
  }

  /// The one translation from the errors below to HTTP.
  init(_ error: any Error) {
    switch error {
    case let error as APIError: self = error
    case let error as ServerError:
      let status: HTTPStatus =
        switch error.kind {
        case .invalid: .badRequest
        case .notFound: .notFound
        case .permissionDenied: .forbidden
        case .conflict: .conflict
        case .notLeader, .uncertain: .internalServerError
        case .unavailable: .serviceUnavailable
        case .internal: .internalServerError
        }
      self.init(status, error.message)
    case let error as LoginError:
      self.init(error.kind == .invalid ? .badRequest : error.kind == .refused ? .unauthorized : .badGateway, "\(error)")
    case let error as ClientError:
      let status: HTTPStatus =
        switch error.code {
        case .notFound: .notFound
        case .invalid: .badRequest
        case .forbidden: .forbidden
        case .conflict: .conflict
        default: .internalServerError
        }
      self.init(status, error.description)
    case let error as RPCError:
      let status: HTTPStatus =
        switch error.code {
        case .invalid: .badRequest
        case .notFound: .notFound
        case .permissionDenied, .unauthenticated: .forbidden
        case .conflict: .conflict
        case .deadlineExceeded: .gatewayTimeout
        case .unavailable, .noLeader, .resourceExhausted: .serviceUnavailable
        default: .internalServerError
        }
      self.init(status, error.message)
    case let error as CodecError: self.init(.badRequest, "the body can't be read: \(error)")
    case is CancellationError: self.init(.serviceUnavailable, "the request was given up")
    default: self.init(.internalServerError, "\(error)")
    }
  }
}
