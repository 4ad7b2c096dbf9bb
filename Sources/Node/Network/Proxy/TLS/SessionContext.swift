internal import CGnuTLS

/// What all sessions of the proxy's one thread share. A connection has no buffer of its own unless its peer is slow.
final class SessionContext {
  /// The most that one read takes from a socket.
  static let readBytes: Int = 64 << 10
  /// Plaintext in one record at most (RFC 8446 §5.1).
  static let recordBytes: Int = 16 << 10

  let priorities: gnutls_priority_t
  /// What a socket has given.
  let received: UnsafeMutableRawBufferPointer = .allocate(byteCount: readBytes, alignment: 64)
  /// Its plaintext, which includes a record that an earlier read began.
  let decrypted: UnsafeMutableRawBufferPointer = .allocate(byteCount: readBytes + 2 * recordBytes, alignment: 64)
  /// The part of `received` that GnuTLS has yet to take.
  var input: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
  /// What the last call of a session has written.
  var output: [UInt8] = []

  init() throws(ProxyError) {
    if let problem = serai_gnutls_try_load() { throw ProxyError(String(cString: problem)) }
    let text: String =
      "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:-RSA:-DHE-RSA"
      + ":-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1"
    var made: gnutls_priority_t?
    let code: Int32 = gnutls_priority_init(&made, text, nil)
    guard code == 0, let made else { throw ProxyError("choose the TLS versions and ciphers: \(tlsText(code))") }
    priorities = made
  }

  deinit {
    gnutls_priority_deinit(priorities)
    received.deallocate()
    decrypted.deallocate()
  }
}
