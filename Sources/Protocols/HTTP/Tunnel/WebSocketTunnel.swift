internal import Async

/// Carries one TCP connection over a WebSocket; both ends run the same code.
///
/// Binary messages hold the connection's bytes; an empty one only keeps proxies from timing out. The text message `eof`
/// is a half-close, which the other end answers with `ack` once it has delivered everything before it. An end closes the
/// WebSocket when it has received both. No more than one message is buffered in each direction.
public struct WebSocketTunnel: Sendable {
  private enum Outcome {
    /// Nothing more is to be sent, or it can't be; what has arrived is still to be delivered.
    case sendingEnded
    /// The TCP peer takes nothing more; what it has sent is still to be forwarded.
    case deliveryFailed
    case over
  }

  /// The largest message that an end has to accept.
  public static let maxMessageBytes: Int = 1 << 20
  private static let keepAliveInterval: Duration = .seconds(20)

  private let webSocket: WebSocket
  private let stream: HTTPUpgradedSocket

  /// A tunnel between an open WebSocket and an open TCP connection.
  public init(_ webSocket: WebSocket, _ stream: HTTPUpgradedSocket) {
    self.webSocket = webSocket
    self.stream = stream
  }

  /// Relays until both directions have ended or either connection breaks, and closes both.
  public func run() async {
    await withTaskGroup(of: Outcome.self) { group in
      group.addTask { await send() }
      group.addTask { await deliver() }
      group.addTask { await keepAlive() }
      if await group.next() != .over { _ = await group.next() }
      group.cancelAll()
    }
    stream.close()
    await webSocket.close()
  }

  private func send() async -> Outcome {
    while true {
      guard let bytes = try? await stream.read() else { return .over }
      do { try await webSocket.send(bytes.isEmpty ? .text("eof") : .binary(bytes)) } catch { return .sendingEnded }
      if bytes.isEmpty { return .sendingEnded }
      // A busy connection never suspends, and would keep a thread of the cooperative pool to itself.
      await letOthersRun()
    }
  }

  private func deliver() async -> Outcome {
    var (hasEnded, isAcknowledged) = (false, false)
    while !hasEnded || !isAcknowledged {
      switch try? await webSocket.receive() {
      case .binary(let bytes)?:
        do { try await stream.write(bytes) } catch { return .deliveryFailed }
        await letOthersRun()
      case .text("eof")?:
        hasEnded = true
        stream.finishWriting()
        // If the other end has gone, the next `receive` says so.
        try? await webSocket.send(.text("ack"))
      case .text("ack")?: isAcknowledged = true
      default: return .over
      }
    }
    return .over
  }

  /// Also notices that the other end has gone while delivery is stalled. A ping would not do: its answer would stall one
  /// direction behind the other.
  private func keepAlive() async -> Outcome {
    while await sleep(for: Self.keepAliveInterval) {
      do { try await webSocket.send(.binary([])) } catch { break }
    }
    return .over
  }
}
