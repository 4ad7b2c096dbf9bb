internal import CNet
internal import Glibc
package import Linux
internal import Locks
internal import Net

/// The socket: readiness, bytes and time, on the reactor's thread.
extension RPCConnection: Pollable {
  package func timer(now: UInt64) {
    var events: [ConnectionCore.Event] = []
    let lingered = state.withLock { state in
      if state.core.isClosed { return true }
      measureLink(&state)
      state.core.tick(now: now, events: &events)
      publishTimer(&state)
      return false
    }
    if lingered {
      alarm.time = .max
      abandon()
      return
    }
    perform(events)
    flush()
  }

  package var handshakeStage: HandshakeStage? {
    state.withLock { $0.security.mayTalk ? nil : $0.security.isEncrypted ? .begun : .fresh }
  }

  package func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool {
    guard let socket = state.withLock({ $0.socket }) else { return false }
    if !events.isDisjoint(with: [.writable, .error, .hangUp]), !becameWritable(socket) {
      return false
    }
    // Nobody is left to finish this handshake.
    if events.contains(.peerClosed), handshakeStage == .fresh {
      lost(RPCError(.unavailable, "\(remoteAddress) closed the connection"))
      return false
    }
    // A few buffers a turn, so that one busy peer does not keep the others waiting.
    for _ in 0..<4 {
      let count = buffer.withUnsafeMutableBytes { target -> Int in
        guard let base = target.baseAddress else { return 0 }
        return serai_net_receive(socket.descriptor, base, target.count)
      }
      if count == -Int(EINTR) { continue }
      if count == -Int(EAGAIN) { return false }
      guard count > 0 else {
        let reason =
          count == 0
          ? RPCError(.unavailable, "\(remoteAddress) closed the connection")
          : RPCError.system("receiving from", remoteAddress, Int32(-count))
        lost(reason)
        return false
      }
      received(buffer.span.extracting(0..<count))
      // Less than asked for: the socket is empty, and what comes later is another event. The end may have come with an earlier
      // one, though, where this goes on with what that one left.
      if count < buffer.count, !events.isEmpty, events.isDisjoint(with: [.peerClosed, .hangUp]) { return false }
    }
    return true
  }

  private func received(_ bytes: Span<UInt8>) {
    let now = UInt64(Clock.monotonicNanoseconds)
    var events: [ConnectionCore.Event] = []
    let isShakingHands: Bool = state.withLock { state in
      do throws(RPCError) {
        switch try state.security.receive(bytes) {
        case .plain: state.core.receive(bytes, now: now, events: &events)
        case .decrypted(let plaintext):
          if !plaintext.isEmpty { state.core.receive(plaintext.span, now: now, events: &events) }
        case .refused(let refusal): state.core.shutDown(refusal, events: &events)
        }
      } catch {
        // What there is to say about it, TLS says in an alert of its own.
        state.core.disconnected(error, events: &events)
      }
      publishTimer(&state)
      return state.core.peer == nil
    }
    perform(events)
    flush()
    if isShakingHands { endpoint.received(bytes.count, inHandshakeOf: self) }
    guard isUnproven.load(ordering: .relaxed) else { return }
    let (held, role): (Int, RPCRole?) = state.withLock { ($0.core.heldBytes, $0.core.peer?.role) }
    bytesInCore.store(held, ordering: .relaxed)
    endpoint.unprovenPeers(role).makeRoom(for: self)
  }

  func lost(_ reason: RPCError) {
    var events: [ConnectionCore.Event] = []
    state.withLock { state in
      state.core.disconnected(reason, events: &events)
      state.sent = state.output.count
    }
    perform(events)
    release()
  }

  /// False if connecting failed.
  private func becameWritable(_ socket: Socket) -> Bool {
    let (connecting, blocked) = state.withLock { state in
      defer { (state.blocked, state.becameWritable) = (false, true) }
      return (state.connecting, state.blocked)
    }
    // epoll says this with everything that comes; most often nothing waits for it.
    guard connecting || blocked else { return true }
    if connecting {
      if let failure = pendingError(ofSocket: socket.descriptor) {
        lost(.system("connecting to", remoteAddress, failure.rawValue))
        return false
      }
      state.withLock { $0.connecting = false }
    }
    flush()
    return true
  }
}
