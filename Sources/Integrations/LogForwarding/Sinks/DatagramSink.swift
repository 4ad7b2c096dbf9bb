internal import Linux

/// Sends each line as a datagram: to the journal, or to syslog on a Unix socket or over UDP.
final class DatagramSink: Sink {
  private let peer: SinkSocket.Peer
  /// Gives the encoder for the lines of a group.
  private let format: (LineGroup) -> (Line) -> [UInt8]
  private var socket: SinkSocket?

  init(to peer: SinkSocket.Peer, format: @escaping (LineGroup) -> (Line) -> [UInt8]) {
    (self.peer, self.format) = (peer, format)
  }

  func send(_ batch: [LineGroup], progress: inout Int, while keepWaiting: () -> Bool) throws(SinkError) {
    let socket: SinkSocket =
      if let socket { socket } else { try SinkSocket.connect(to: peer, isStream: false, while: keepWaiting) }
    // After a failure the next attempt connects anew: a daemon that restarts may make a new socket.
    self.socket = nil
    let isUDP: Bool = if case .network = peer { true } else { false }
    var number: Int = 0
    for group in batch {
      let encode: (Line) -> [UInt8] = format(group)
      for line in group.lines {
        number += 1
        if number <= progress { continue }
        try socket.send(encode(line), while: keepWaiting)
        if isUDP {
          try socket.check()
          // UDP has no flow control, and a receiver's buffer holds a few hundred datagrams by default.
          if number % 16 == 0 { Clock.sleep(nanoseconds: 1_000_000) }
        }
        progress = number
      }
    }
    self.socket = socket
  }
}
