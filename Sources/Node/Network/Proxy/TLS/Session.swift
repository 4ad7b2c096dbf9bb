internal import CGnuTLS
internal import Glibc
internal import ProxyConfig

/// One end of a TLS connection. It reads `SessionContext.input` and appends to `SessionContext.output`.
///
/// Two Serai proxies recognise each other by a TLS extension, which other peers ignore. Between them the callee's first byte
/// is a `Confirmation`.
final class Session {
  /// From the range for private use (RFC 8446 §11).
  private static let confirmationExtension: Int32 = 0xff5e

  private let pointer: gnutls_session_t
  private let context: SessionContext
  private let isServer: Bool
  /// A server's credentials for the name that its client has sent; nil refuses the client.
  private var choose: ((String) -> Credentials?)?
  private var unknownName: String?
  /// A server has them once it has read its client's first message.
  private(set) var credentials: Credentials?
  private(set) var isEstablished: Bool = false
  /// Whether the callee sends a `Confirmation`.
  private(set) var isConfirmed: Bool = false
  /// The peer has said that it sends no more.
  private(set) var hasEnded: Bool = false

  /// A client.
  /// - Parameter ticket: of an earlier session with the same server.
  convenience init(
    calling name: String, credentials: Credentials, ticket: [UInt8]?, _ context: SessionContext
  ) throws(Refusal) {
    try self.init(isServer: false, isMesh: credentials.identity != nil, context)
    use(credentials)
    // Only a gateway needs the name, so one that is too long for DNS is left out.
    if !name.isEmpty { _ = gnutls_server_name_set(pointer, GNUTLS_NAME_DNS, name, name.utf8.count) }
    // Without it there is a full handshake.
    if let ticket { _ = gnutls_session_set_data(pointer, ticket, ticket.count) }
  }

  /// A server.
  /// - Parameter isMesh: whether callers must have a certificate.
  convenience init(isMesh: Bool, _ context: SessionContext, choose: @escaping (String) -> Credentials?) throws(Refusal)
  {
    try self.init(isServer: true, isMesh: isMesh, context)
    self.choose = choose
    if isMesh { gnutls_certificate_server_set_request(pointer, GNUTLS_CERT_REQUIRE) }
    // Told our CAs, a caller with another CA's certificate would show none, and the log would have the wrong reason.
    gnutls_certificate_send_x509_rdn_sequence(pointer, 1)
    gnutls_handshake_set_post_client_hello_function(pointer) { pointer in
      Session.owner(of: pointer)?.chooseCredentials() ?? GNUTLS_E_INTERNAL_ERROR
    }
  }

  private init(isServer: Bool, isMesh: Bool, _ context: SessionContext) throws(Refusal) {
    let flags: UInt32 =
      isServer
      ? SERAI_GNUTLS_SERVER | UInt32(GNUTLS_NO_AUTO_SEND_TICKET.rawValue)
      : SERAI_GNUTLS_CLIENT | UInt32(GNUTLS_KEY_SHARE_TOP.rawValue) | UInt32(GNUTLS_FORCE_CLIENT_CERT.rawValue)
    var made: gnutls_session_t?
    guard gnutls_init(&made, flags) == 0, let made else { throw Refusal(.handshake, "out of memory") }
    (pointer, self.context, self.isServer) = (made, context, isServer)
    _ = gnutls_priority_set(made, context.priorities)
    // The connection has a deadline of its own.
    gnutls_handshake_set_timeout(made, 0)
    gnutls_session_set_ptr(made, Unmanaged.passUnretained(self).toOpaque())
    connectTransport()
    if isMesh { offerConfirmation() }
  }

  deinit { gnutls_deinit(pointer) }

  // MARK: - The handshake

  /// Goes on as far as the input allows.
  func shakeHands() throws(Refusal) {
    while !isEstablished {
      let code: Int32 = gnutls_handshake(pointer)
      if code == GNUTLS_E_AGAIN, context.input.isEmpty { return }
      if code == 0 {
        isEstablished = true
      } else if code != GNUTLS_E_AGAIN, code != GNUTLS_E_WARNING_ALERT_RECEIVED {
        throw failure(code)
      }
    }
  }

  /// Verifies the peer's certificate and says whose it is.
  func meshPeer() throws(Refusal) -> SPIFFEID {
    guard let credentials else { throw Refusal(.handshake, "the handshake has not finished") }
    return try credentials.meshPeer(of: pointer, isCaller: isServer)
  }

  /// Verifies the certificate of a server outside the mesh.
  func verifyServer(named name: String) throws(Refusal) {
    try Credentials.verify(pointer, name: name.isEmpty ? nil : name, isCaller: false)
  }

  /// Tells the peer why it is refused.
  func alert(_ refusal: Refusal) {
    let alert: gnutls_alert_description_t =
      switch refusal.reason {
      case .unknownAuthority: GNUTLS_A_UNKNOWN_CA
      case .expired: GNUTLS_A_CERTIFICATE_EXPIRED
      case .intention: GNUTLS_A_ACCESS_DENIED
      default: GNUTLS_A_BAD_CERTIFICATE
      }
    _ = gnutls_alert_send(pointer, GNUTLS_AL_FATAL, alert)
  }

  /// Lets a caller that is a Serai proxy skip the signatures of its next handshakes.
  func issueTicket() {
    // A caller without a ticket makes full handshakes.
    if isConfirmed, gnutls_session_is_resumed(pointer) == 0 { _ = gnutls_session_ticket_send(pointer, 1, 0) }
  }

  /// What resumes this session; nil unless the server has sent a new ticket.
  var ticket: [UInt8]? {
    guard gnutls_session_get_flags(pointer) & GNUTLS_SFLAGS_SESSION_TICKET.rawValue != 0,
      gnutls_session_is_resumed(pointer) == 0
    else { return nil }
    var datum = gnutls_datum_t()
    guard gnutls_session_get_data2(pointer, &datum) == 0 else { return nil }
    defer { serai_gnutls_free(datum.data) }
    return Array(UnsafeBufferPointer(start: datum.data, count: Int(datum.size)))
  }

  // MARK: - Records

  /// Takes all input. The plaintext is valid until the next call on any session.
  /// - Returns: with a failure, the plaintext that came before it.
  func decrypt() -> (plaintext: UnsafeRawBufferPointer, failure: Refusal?) {
    let room: UnsafeMutableRawBufferPointer = context.decrypted
    var used: Int = 0
    var problem: Refusal?
    while !hasEnded, problem == nil, let start = room.baseAddress {
      let count: Int = gnutls_record_recv(pointer, start + used, room.count - used)
      if count > 0 {
        used += count
      } else if count == 0 {
        hasEnded = true
      } else if count != Int(GNUTLS_E_AGAIN) {
        problem = failure(Int32(clamping: count))
      } else if context.input.isEmpty {
        // With input left it has only read a session ticket or a key update.
        break
      }
    }
    return (UnsafeRawBufferPointer(rebasing: room[..<used]), problem)
  }

  /// - Returns: false if the session has failed.
  func encrypt(_ bytes: UnsafeRawBufferPointer) -> Bool {
    guard let start = bytes.baseAddress else { return true }
    var sent: Int = 0
    while sent < bytes.count {
      let count: Int = gnutls_record_send(pointer, start + sent, bytes.count - sent)
      if count < 0 { return false }
      sent += count
    }
    return true
  }

  /// Says that we send no more. The peer may go on sending.
  func finish() {
    // It fails only on a session that has failed already.
    if isEstablished { _ = gnutls_bye(pointer, GNUTLS_SHUT_WR) }
  }

  // MARK: - Callbacks of GnuTLS

  private static func owner(of pointer: gnutls_session_t?) -> Session? {
    gnutls_session_get_ptr(pointer).map { Unmanaged<Session>.fromOpaque($0).takeUnretainedValue() }
  }

  private func connectTransport() {
    gnutls_transport_set_ptr(pointer, Unmanaged.passUnretained(context).toOpaque())
    gnutls_transport_set_push_function(pointer) { context, bytes, count in
      guard let context else { return -1 }
      Unmanaged<SessionContext>.fromOpaque(context).takeUnretainedValue().output.append(
        contentsOf: UnsafeRawBufferPointer(start: bytes, count: count))
      return count
    }
    gnutls_transport_set_pull_function(pointer) { context, target, count in
      guard let context = context.map({ Unmanaged<SessionContext>.fromOpaque($0).takeUnretainedValue() }), let target,
        let source = context.input.baseAddress, !context.input.isEmpty
      else {
        errno = EAGAIN
        return -1
      }
      let moved: Int = min(count, context.input.count)
      target.copyMemory(from: source, byteCount: moved)
      context.input = UnsafeRawBufferPointer(rebasing: context.input[moved...])
      return moved
    }
  }

  /// A server answers the extension only if its client has sent it.
  private func offerConfirmation() {
    let messages: UInt32 = GNUTLS_EXT_FLAG_CLIENT_HELLO.rawValue | GNUTLS_EXT_FLAG_EE.rawValue
    let receive: gnutls_ext_recv_func = { pointer, _, _ in
      if let session = Session.owner(of: pointer), !session.isServer { session.isConfirmed = true }
      return 0
    }
    let send: gnutls_ext_send_func = { pointer, buffer in
      if let session = Session.owner(of: pointer), session.isServer { session.isConfirmed = true }
      let version: [UInt8] = [1]
      let code: Int32 = gnutls_buffer_append_data(buffer, version, 1)
      return code < 0 ? code : 1
    }
    // Without it the connection is as one with any other peer.
    _ = gnutls_session_ext_register(
      pointer, "serai", Self.confirmationExtension, GNUTLS_EXT_APPLICATION, receive, send, nil, nil, nil,
      messages | GNUTLS_EXT_FLAG_TLS.rawValue)
  }

  /// The ticket key is needed before the client's first message is read, and so before its service is known.
  func acceptTickets(of credentials: Credentials) {
    // Without it there are full handshakes.
    _ = withDatum(credentials.ticketKey) { gnutls_session_ticket_enable_server(pointer, &$0) }
  }

  private func chooseCredentials() -> Int32 {
    var bytes = [UInt8](repeating: 0, count: 256)
    var (count, kind): (Int, UInt32) = (bytes.count, 0)
    let isNamed: Bool = gnutls_server_name_get(pointer, &bytes, &count, &kind, 0) == 0
    let name: String = isNamed ? String(decoding: bytes.prefix(count), as: UTF8.self) : ""
    guard let chosen = choose?(name) else {
      unknownName = name
      return GNUTLS_E_UNRECOGNIZED_NAME
    }
    use(chosen)
    return 0
  }

  private func use(_ credentials: Credentials) {
    self.credentials = credentials
    // Without them the handshake fails.
    _ = gnutls_credentials_set(pointer, GNUTLS_CRD_CERTIFICATE, UnsafeMutableRawPointer(credentials.pointer))
  }

  private func failure(_ code: Int32) -> Refusal {
    if code == GNUTLS_E_FATAL_ALERT_RECEIVED {
      let alert: String = gnutls_alert_get_name(gnutls_alert_get(pointer)).map { String(cString: $0) } ?? "an alert"
      return Refusal(.handshake, "it has answered \"\(alert)\"")
    }
    _ = gnutls_alert_send_appropriate(pointer, code)
    if let unknownName { return Refusal(.unknownService, "no service here has the name \"\(unknownName)\"") }
    switch code {
    case GNUTLS_E_NO_CERTIFICATE_FOUND, GNUTLS_E_CERTIFICATE_REQUIRED:
      return Refusal(.noCertificate, "it has shown no certificate")
    case GNUTLS_E_UNEXPECTED_PACKET_LENGTH, GNUTLS_E_UNEXPECTED_PACKET, GNUTLS_E_RECORD_OVERFLOW,
      GNUTLS_E_UNSUPPORTED_VERSION_PACKET:
      let isBeforeHello: Bool = isServer && credentials == nil
      return isBeforeHello
        ? Refusal(.noCertificate, "it has shown no certificate: it does not speak TLS 1.2 or 1.3")
        : Refusal(.handshake, tlsText(code))
    default: return Refusal(.handshake, tlsText(code))
    }
  }
}

/// What a callee says once it has applied its intentions and tried its service. The caller sends nothing before that, so it
/// can try another instance without a byte being lost or delivered twice.
enum Confirmation: UInt8 {
  case connected = 0
  case denied = 1
  case unreachable = 2
  case leaving = 3
}
