internal import CNet
internal import Linux
internal import Net
internal import TLS

/// A non-blocking connection to a server, with TLS if asked for. It belongs to one thread.
final class ClientSocket {
  /// Reading the system's CA certificates takes tens of milliseconds.
  private static let credentials: Result<TLSCredentials, TLSError> = Result { () throws(TLSError) in
    try TLSCredentials(authority: nil, certificate: nil, key: nil)
  }

  let descriptor: FileDescriptor
  private let target: GRPCChannel.Target
  private let tls: TLSSession?
  private var unsent: [UInt8] = []

  /// Begins to connect. A failure that is not known at once shows in `receive` or `flush`.
  init(_ target: GRPCChannel.Target, tls options: GRPCTLS?) throws(GRPCStatus) {
    self.target = target
    tls = try Self.session(target, options)
    descriptor = try Self.connect(target)
    unsent = tls?.takeOutput() ?? []
  }

  /// The kernel has not taken everything yet.
  var hasBacklog: Bool { !unsent.isEmpty }

  /// Whether `queue` may be called now.
  var isReady: Bool { unsent.isEmpty && tls?.isEstablished != false }

  /// Adds bytes for `flush` to send.
  func queue(_ bytes: [UInt8]) throws(GRPCStatus) {
    guard let tls else { return unsent += bytes }
    do { try tls.send(bytes) } catch { throw target.unavailable("\(error)") }
    unsent += tls.takeOutput()
  }

  /// Sends as much as the kernel takes.
  func flush() throws(GRPCStatus) {
    while !unsent.isEmpty {
      let sent: Int = serai_net_send(descriptor.number, unsent, unsent.count)
      if sent == -Int(Errno.wouldBlock.rawValue) { return }
      guard sent >= 0 else { throw target.unavailable(result: sent) }
      unsent.removeFirst(sent)
    }
  }

  /// What has arrived, which may be nothing. Throws when the connection has ended.
  func receive() throws(GRPCStatus) -> [UInt8] {
    var bytes: [UInt8] = [UInt8](repeating: 0, count: 16384)
    let count: Int = serai_net_receive(descriptor.number, &bytes, 16384)
    if count == -Int(Errno.wouldBlock.rawValue) { return [] }
    guard count > 0 else {
      throw count == 0 ? target.unavailable("the server closed the connection") : target.unavailable(result: count)
    }
    bytes.removeLast(bytes.count - count)
    guard let tls else { return bytes }
    var plaintext: [UInt8] = []
    do { try tls.receive(bytes.span, into: &plaintext) } catch { throw target.unavailable("\(error)") }
    unsent += tls.takeOutput()
    return plaintext
  }

  private static func session(_ target: GRPCChannel.Target, _ options: GRPCTLS?) throws(GRPCStatus) -> TLSSession? {
    guard let options else { return nil }
    do throws(TLSError) {
      let side: TLSSession.Side = .client(
        serverName: options.serverName ?? target.host, verifies: !options.skipsVerification)
      let session: TLSSession = try TLSSession(side, credentials: credentials.get())
      try session.offer(applicationProtocol: "h2")
      try session.start()
      return session
    } catch {
      throw target.unavailable("\(error)")
    }
  }

  private static func connect(_ target: GRPCChannel.Target) throws(GRPCStatus) -> FileDescriptor {
    switch target {
    case .tcp(let host, let port, let origin):
      guard let address = UInt16(exactly: port).flatMap({ SocketAddress(host: host, port: $0) }) else {
        throw target.unavailable("this is not an IP address and a port")
      }
      func dial() -> Result<Int32, SystemError> {
        Result { () throws(SystemError) in try address.startDial { _ = serai_net_no_delay($0) }.release() }
      }
      guard let result = origin == nil ? dial() : origin?.inNetwork(dial) else {
        throw target.unavailable("its network has gone")
      }
      do throws(SystemError) { return FileDescriptor(adopting: try result.get()) } catch {
        throw target.unavailable("\(error.errno)")
      }
    case .unix(let path):
      do throws(SystemError) {
        // An address holds 107 bytes, fewer than many paths in a data directory have.
        let file: FileDescriptor = try FileDescriptor.open(path, [.path])
        let socket: FileDescriptor = try SocketAddress(socketFile: file).startDial()
        _ = consume file
        return socket
      } catch {
        throw target.unavailable("\(error.errno)")
      }
    }
  }
}

extension GRPCChannel.Target {
  /// The name that a certificate must have unless another is configured.
  var host: String {
    if case .tcp(let host, _, _) = self { host } else { "localhost" }
  }

  func unavailable(_ reason: String) -> GRPCStatus {
    GRPCStatus(code: .unavailable, message: "the connection to \(self) failed: \(reason)")
  }

  /// For a system call that returned minus an errno.
  fileprivate func unavailable(result: Int) -> GRPCStatus {
    unavailable(Errno(rawValue: Int32(clamping: -result)).description)
  }
}
