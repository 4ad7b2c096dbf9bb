internal import Linux
internal import Locks
public import Net

/// How a channel uses TLS. The server's certificate is checked against the system's CAs.
public struct GRPCTLS: Sendable, Hashable {
  /// The name that the certificate must have; nil for the target's address.
  public var serverName: String?
  /// Takes any certificate.
  public var skipsVerification: Bool

  /// Options from their parts.
  public init(serverName: String? = nil, skipsVerification: Bool = false) {
    self.serverName = serverName
    self.skipsVerification = skipsVerification
  }
}

/// Calls to one gRPC server. It connects on first use and again after a failure; calls run concurrently.
public final class GRPCChannel: Sendable {
  /// Where the server listens.
  public enum Target: Sendable, Hashable, CustomStringConvertible {
    case unix(path: String)
    /// `host` is an IP address. The connection comes from the network of `origin`, which the caller has asked for a refusal.
    case tcp(host: String, port: Int, origin: DialGuard? = nil)

    /// The path, or `host:port`.
    public var description: String {
      if case .unix(let path) = self { path } else { authority }
    }

    var authority: String {
      if case .tcp(let host, let port, _) = self { hostPort(host, port) } else { "localhost" }
    }
  }

  /// A stream whose reader is this many messages behind is cancelled.
  private static let maximumBacklog: Int = 1024
  private static let longestTimeout: Duration = .seconds(365 * 86400)

  private let id: UInt64 = GRPCLoop.makeID()
  private let target: Target
  private let tls: GRPCTLS?

  /// A channel that is not connected yet.
  public init(_ target: Target, tls: GRPCTLS? = nil) {
    self.target = target
    self.tls = tls
  }

  deinit { close() }

  /// Cancels the calls that are under way and closes the connection. A later call connects again.
  public func close() { GRPCLoop.post(.close(channel: id)) }

  /// A unary call. Cancelling the task cancels it.
  /// - Parameter method: the path, such as `/csi.v1.Node/NodeGetInfo`.
  public func call<Response: ProtoMessage>(
    _ method: String, _ request: some ProtoMessage, timeout: Duration
  ) async throws(GRPCStatus) -> Response {
    let callID: UInt64 = GRPCLoop.makeID()
    let deadline: Int64 = Clock.monotonicNanoseconds + Int64(min(max(timeout, .zero), Self.longestTimeout).nanoseconds)
    let answer: Mutex<[UInt8]?> = Mutex(nil)
    let status: GRPCStatus = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let call: Call = Call(
          id: callID, channel: id, target: target, tls: tls, method: method, request: Protobuf.encode(request),
          deadline: deadline,
          receive: { message throws(GRPCStatus) in
            guard answer.withLock({ exchange(&$0, with: message) }) == nil else {
              throw GRPCStatus(code: .internal, message: "\(method) returned more than one message")
            }
          }, finish: { continuation.resume(returning: $0) })
        GRPCLoop.post(.start(call))
        // A cancellation before the start has found no call.
        if Task.isCancelled { GRPCLoop.post(.cancel(call: callID)) }
      }
    } onCancel: {
      GRPCLoop.post(.cancel(call: callID))
    }
    withExtendedLifetime(self) {}
    guard status.code == .ok else { throw status }
    guard let message = answer.withLock({ $0 }) else {
      throw GRPCStatus(code: .internal, message: "\(method) returned no message")
    }
    return try Self.decode(message, of: method)
  }

  /// A call that the server answers with a stream. It ends with a `GRPCStatus` as its error unless the status is OK.
  public func stream<Response: ProtoMessage>(
    _ method: String, _ request: some ProtoMessage, of _: Response.Type
  ) -> AsyncThrowingStream<Response, any Error> {
    responses(to: method, request, id: GRPCLoop.makeID(), streamsRequests: false, backlog: Self.maximumBacklog)
  }

  /// A call with a stream in each direction. `send` returns when its message has left or the call has ended.
  /// - Parameter backlog: the call is cancelled when its reader is this many messages behind.
  public func bidirectionalStream<Request: ProtoMessage, Response: ProtoMessage>(
    _ method: String, first: Request, of _: Response.Type, backlog: Int
  ) -> (responses: AsyncThrowingStream<Response, any Error>, send: @Sendable (Request) async -> Void) {
    let callID: UInt64 = GRPCLoop.makeID()
    let send: @Sendable (Request) async -> Void = { message in
      await withCheckedContinuation { continuation in
        GRPCLoop.post(.send(Protobuf.encode(message), call: callID, done: { continuation.resume() }))
      }
    }
    return (responses(to: method, first, id: callID, streamsRequests: true, backlog: backlog), send)
  }

  private func responses<Response: ProtoMessage>(
    to method: String, _ request: some ProtoMessage, id callID: UInt64, streamsRequests: Bool, backlog: Int
  ) -> AsyncThrowingStream<Response, any Error> {
    AsyncThrowingStream(bufferingPolicy: .bufferingOldest(backlog)) { continuation in
      let call: Call = Call(
        id: callID, channel: id, target: target, tls: tls, method: method, request: Protobuf.encode(request),
        deadline: nil,
        receive: { message throws(GRPCStatus) in
          if case .dropped = continuation.yield(try Self.decode(message, of: method)) {
            throw GRPCStatus(code: .resourceExhausted, message: "\(method) sends faster than its messages are read")
          }
        }, finish: { continuation.finish(throwing: $0.code == .ok ? nil : $0) }, streamsRequests: streamsRequests)
      // The closure keeps the channel, and so its connection, for as long as the stream lasts.
      continuation.onTermination = { [self] _ in
        withExtendedLifetime(self) { GRPCLoop.post(.cancel(call: callID)) }
      }
      GRPCLoop.post(.start(call))
    }
  }

  private static func decode<Response: ProtoMessage>(_ bytes: [UInt8], of method: String) throws(GRPCStatus) -> Response
  {
    do { return try Protobuf.decode(Response.self, from: bytes) } catch {
      throw GRPCStatus(code: .internal, message: "the response of \(method) is malformed: \(error)")
    }
  }
}
