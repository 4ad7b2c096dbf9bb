internal import HTTP
internal import Linux
internal import TLS

/// Syslog over TCP or TLS. The protocol has no replies, so a batch counts as delivered when TCP has acknowledged it.
final class SyslogStreamSink: Sink {
  private typealias Connection = (socket: SinkSocket, session: TLSSession?)

  private let host: String
  private let port: UInt16
  private let tls: HTTPClientConfiguration.TLS?
  private let format: SyslogFormat
  private var connection: Connection?

  init(host: String, port: UInt16, tls: HTTPClientConfiguration.TLS?, format: SyslogFormat) {
    (self.host, self.port, self.tls, self.format) = (host, port, tls, format)
  }

  /// Receivers log an error for a TLS connection that ends without notice.
  deinit {
    guard let (socket, session) = connection, let session else { return }
    session.finish()
    try? socket.send(session.takeOutput()) { false }
  }

  func send(_ batch: [LineGroup], progress: inout Int, while keepWaiting: () -> Bool) throws(SinkError) {
    // A receiver may have closed an idle connection, which is no failure.
    if let idle = connection, (try? receive(on: idle)) == nil { connection = nil }
    let current: Connection = if let connection { connection } else { try connect(keepWaiting) }
    connection = nil
    var bytes: [UInt8] = framed(batch)
    if let session = current.session {
      do throws(TLSError) { try session.send(bytes) } catch { throw failure(error) }
      bytes = session.takeOutput()
    }
    try current.socket.send(bytes, while: keepWaiting)
    try current.socket.waitUntilAcknowledged(while: keepWaiting)
    try receive(on: current)
    connection = current
  }

  /// TLS wants each message's length before it (RFC 5425); on TCP more receivers understand a line feed after it.
  private func framed(_ batch: [LineGroup]) -> [UInt8] {
    var bytes: [UInt8] = []
    for group in batch {
      let encode: (Line) -> [UInt8] = format.messages(of: group)
      for line in group.lines {
        let message: [UInt8] = encode(line)
        if tls != nil { bytes += "\(message.count) ".utf8 }
        bytes += message
        if tls == nil { bytes.append(0x0A) }
      }
    }
    return bytes
  }

  /// Reads what has arrived, which can only be the end of the connection or messages of TLS.
  private func receive(on connection: Connection) throws(SinkError) {
    for _ in 0..<16 {
      let bytes: [UInt8] = try connection.socket.receive()
      if bytes.isEmpty { return }
      guard let session = connection.session else { continue }
      var plaintext: [UInt8] = []
      do throws(TLSError) { try session.receive(bytes.span, into: &plaintext) } catch { throw failure(error) }
      if session.hasEnded { throw SinkError(message: "\(hostPort(host, port)) closed the connection") }
    }
  }

  private func connect(_ keepWaiting: () -> Bool) throws(SinkError) -> Connection {
    let socket = try SinkSocket.connect(to: .network(host: host, port: port), isStream: true, while: keepWaiting)
    let session: TLSSession? = if let tls { try beginSession(tls) } else { nil }
    while let session {
      try socket.send(session.takeOutput(), while: keepWaiting)
      if session.isEstablished { break }
      guard try socket.wait(for: .readable, nanoseconds: 10_000_000_000, while: keepWaiting) else {
        throw SinkError(message: "\(hostPort(host, port)) does not answer the TLS handshake: does it speak TLS?")
      }
      try receive(on: (socket, session))
    }
    // A receiver that refuses this client, or a proxy without a backend, says so only by closing. Lines sent before that
    // would be acknowledged and lost.
    while try socket.wait(for: .readable, nanoseconds: 100_000_000, while: keepWaiting), keepWaiting() {
      try receive(on: (socket, session))
    }
    return (socket, session)
  }

  /// The files are read for each connection, so renewed certificates need no restart.
  private func beginSession(_ tls: HTTPClientConfiguration.TLS) throws(SinkError) -> TLSSession {
    do {
      let credentials = try TLSCredentials(
        authority: tls.caFile.map { try Files.read($0) }, certificate: tls.certificateFile.map { try Files.read($0) },
        key: tls.keyFile.map { try Files.read($0) }, object: "the log sink")
      let session = try TLSSession(
        .client(serverName: tls.serverName ?? host, verifies: !tls.skipVerify), credentials: credentials)
      try session.start()
      return session
    } catch {
      throw failure(error)
    }
  }

  private func failure(_ error: any Error) -> SinkError { SinkError(message: "\(hostPort(host, port)): \(error)") }
}
