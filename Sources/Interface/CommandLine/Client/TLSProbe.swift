internal import Glibc
internal import Linux
internal import Net
internal import TLS

/// One connection to an agent's HTTPS port that finds out what libcurl does not tell: which certificate the agent shows, and
/// whether it takes ours. It trusts nobody, and so sends nothing secret.
struct TLSProbe {
  /// The agent's certificate and those between it and its CA. Empty if the handshake did not get that far.
  private(set) var shown: [CertificateSummary] = []
  /// Whether a request was answered.
  private(set) var isAdmitted: Bool = false
  /// What the agent said in an alert.
  private(set) var refusal: TLSError?

  private static let timeoutSeconds: Int32 = 5

  /// - Parameter authority: any PEM, which spares reading the system's CAs.
  /// - Throws: when there is no connection, or no answer in time.
  init(_ place: HostPort, showing own: CertificateAndKey?, authority: [UInt8]?) throws {
    let credentials = try TLSCredentials(authority: authority, certificate: own?.certificate, key: own?.key)
    let session = try TLSSession(.client(serverName: nil, verifies: false), credentials: credentials)
    let socket: FileDescriptor = try Self.dial(place)
    let deadline: Int64 = Clock.monotonicNanoseconds + Int64(Self.timeoutSeconds) * 1_000_000_000
    var (answer, hasAsked): ([UInt8], Bool) = ([], false)
    do {
      try session.start()
      while answer.isEmpty, !session.hasEnded {
        if session.isEstablished, !hasAsked {
          try session.send(Array("HEAD / HTTP/1.0\r\n\r\n".utf8))
          hasAsked = true
        }
        // An agent that refuses us may be gone already; what it said is still to be read.
        let output: [UInt8] = session.takeOutput()
        if !output.isEmpty { _ = send(socket.number, output, output.count, Int32(MSG_NOSIGNAL)) }
        let left: Int32 = Int32(clamping: (deadline - Clock.monotonicNanoseconds) / 1_000_000)
        guard left > 0, try !poll(socket, .readable, timeoutMilliseconds: left).isEmpty else {
          throw CommandFailure("\(place) did not answer within \(Self.timeoutSeconds) s")
        }
        guard let bytes = try? socket.read(upTo: 16384), !bytes.isEmpty else { break }
        try bytes.withUnsafeBufferPointer { try session.receive(Span(_unsafeElements: $0), into: &answer) }
      }
    } catch let error as TLSError {
      refusal = error
    }
    (shown, isAdmitted) = (session.peerCertificates, !answer.isEmpty)
  }

  private static func dial(_ place: HostPort) throws -> FileDescriptor {
    var failure: any Error = CommandFailure("\(place.host) has no address")
    for address in try SocketAddress.resolve(place.host, port: place.port) {
      do { return try address.dial(timeout: .seconds(timeoutSeconds)) } catch { failure = error }
    }
    throw failure
  }
}
