internal import CNet
internal import Glibc
internal import Locks

/// Sending: what the core has to say goes to the socket, by one thread at a time.
extension RPCConnection {
  /// Sends what the core has to say, unless another thread is at it, and that one will.
  func flush() {
    var events: [ConnectionCore.Event] = []
    var round = 0
    while let (socket, bytes, from) = nextOutput(round, &events) {
      round += 1
      let result = bytes.withUnsafeBytes { source -> Int in
        guard let base = source.baseAddress else { return 0 }
        return serai_net_send(socket.descriptor, base + from, source.count - from)
      }
      finishOutput(bytes, from, result, &events)
    }
    perform(events)
  }

  /// The bytes to send next; nil if there are none, or another thread sends. After the first round the caller is the
  /// one who sends.
  private func nextOutput(_ round: Int, _ events: inout [ConnectionCore.Event]) -> (Socket, [UInt8], Int)? {
    state.withLock { state in
      if round == 0, state.sending { return nil }
      guard let socket = state.socket, !state.blocked, !state.connecting else {
        state.sending = false
        return nil
      }
      if state.sent == state.output.count {
        state.output.removeAll(keepingCapacity: true)
        state.sent = 0
        produce(&state, &events)
        if state.output.count >= 16 << 10 { measureLink(&state) }
      }
      publishTimer(&state)
      guard !state.output.isEmpty else {
        state.sending = false
        // All was said: the peer sees the end, closes its side, and then ours goes. What it still sends is read and
        // dropped until then: closing with unread bytes would be a reset, which overtakes the words.
        if state.core.isClosed { socket.finish() }
        return nil
      }
      state.sending = true
      state.becameWritable = false
      var bytes: [UInt8] = []
      swap(&bytes, &state.output)
      return (socket, bytes, state.sent)
    }
  }

  /// Takes over the kernel's round-trip time.
  func measureLink(_ state: inout State) {
    guard let socket = state.socket else { return }
    let link: LinkProfile = LinkProfile(roundTrip: UInt64(serai_net_round_trip(socket.descriptor)) * 1000)
    // A kernel that refuses it queues more, no worse.
    if link.isLong != state.core.link.isLong { _ = serai_net_unsent_limit(socket.descriptor, link.unsentBytes) }
    state.core.link = link
  }

  /// Fills the output from the core, through TLS where that is on.
  private func produce(_ state: inout State, _ events: inout [ConnectionCore.Event]) {
    guard state.security.isEncrypted else {
      if state.security.mayTalk {
        state.core.produce(into: &state.output, limit: state.core.link.batchBytes, events: &events)
      }
      return
    }
    do throws(RPCError) {
      if state.security.mayTalk {
        var plaintext: [UInt8] = []
        state.core.produce(into: &plaintext, limit: state.core.link.batchBytes, events: &events)
        try state.security.send(plaintext, last: state.core.isClosed && plaintext.isEmpty)
      }
    } catch {
      state.core.disconnected(error, events: &events)
    }
    state.output = state.security.takeOutput()
  }

  private func finishOutput(_ bytes: [UInt8], _ from: Int, _ result: Int, _ events: inout [ConnectionCore.Event]) {
    state.withLock { state in
      assert(state.sending, "the thread that took the output is the only one to send")
      state.output = bytes
      state.sent = from
      if result >= 0 {
        state.sent += result
      } else if result == -Int(EAGAIN) {
        state.blocked = !state.becameWritable
      } else if result != -Int(EINTR) {
        state.sent = bytes.count
        state.core.disconnected(.system("sending to", remoteAddress, Int32(-result)), events: &events)
      }
    }
  }
}
