internal import CGnuTLS
internal import TLS

/// Loads GnuTLS, so that its absence fails one request instead of ending the process.
func requireGnuTLS() throws(JWTError) {
  if let problem = serai_gnutls_try_load() { throw .library(String(cString: problem)) }
}

/// Throws for a negative result of a GnuTLS function.
func check(_ code: Int32, _ operation: String, as error: (String) -> JWTError = JWTError.library) throws(JWTError) {
  guard code < 0 else { return }
  throw error("failed to \(operation): \(gnutls_strerror(code).map { String(cString: $0) } ?? "error \(code)")")
}

/// The same for two.
func withData<Result>(
  _ first: [UInt8], _ second: [UInt8], _ body: (inout gnutls_datum_t, inout gnutls_datum_t) -> Result
) -> Result {
  withDatum(first) { first in withDatum(second) { second in body(&first, &second) } }
}

/// A public key in GnuTLS' memory.
struct NativePublicKey: ~Copyable {
  let pointer: gnutls_pubkey_t

  init() throws(JWTError) {
    try requireGnuTLS()
    var pointer: gnutls_pubkey_t?
    try check(gnutls_pubkey_init(&pointer), "allocate a key")
    guard let pointer else { throw .library("failed to allocate a key") }
    self.pointer = pointer
  }

  deinit { gnutls_pubkey_deinit(pointer) }
}

extension [UInt8] {
  /// A big-endian number without leading zeros.
  var trimmedNumber: [UInt8] { Array(drop { $0 == 0 }) }

  /// A big-endian number in at least `count` bytes.
  func paddedNumber(to count: Int) -> [UInt8] {
    let digits = trimmedNumber
    return [UInt8](repeating: 0, count: Swift.max(0, count - digits.count)) + digits
  }
}
