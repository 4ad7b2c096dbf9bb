internal import CGnuTLS

/// AES-256 in CBC mode with PKCS #7 padding. It does not authenticate: use it only where a format prescribes it.
public enum BlockCipher {
  /// The length of a block and of an initialization vector.
  public static let blockBytes: Int = 16
  /// The length of a key.
  public static let keyBytes: Int = 32

  /// Pads and encrypts.
  public static func encrypt(_ plain: [UInt8], key: [UInt8], vector: [UInt8]) throws(TLSError) -> [UInt8] {
    let padding = blockBytes - plain.count % blockBytes
    return try apply(to: plain + repeatElement(UInt8(padding), count: padding), key, vector, encrypts: true)
  }

  /// Decrypts and removes the padding. Invalid padding, the usual sign of a wrong key, is an error.
  public static func decrypt(_ encrypted: [UInt8], key: [UInt8], vector: [UInt8]) throws(TLSError) -> [UInt8] {
    let padded = try apply(to: encrypted, key, vector, encrypts: false)
    guard let last = padded.last, (1...blockBytes).contains(Int(last)),
      padded.suffix(Int(last)).allSatisfy({ $0 == last })
    else { throw TLSError("decrypt with AES", reason: "the padding is invalid", advice: "check the key") }
    return Array(padded.dropLast(Int(last)))
  }

  private static func apply(
    to blocks: [UInt8], _ key: [UInt8], _ vector: [UInt8], encrypts: Bool
  ) throws(TLSError) -> [UInt8] {
    let operation = encrypts ? "encrypt with AES" : "decrypt with AES"
    guard key.count == keyBytes, vector.count == blockBytes, blocks.count.isMultiple(of: blockBytes) else {
      throw TLSError(operation, reason: "the key, the initialization vector or the data has an invalid length")
    }
    try TLSLibrary.require(for: operation)
    var handle: gnutls_cipher_hd_t?
    let code = withDatum(key) { key in
      withDatum(vector) { gnutls_cipher_init(&handle, GNUTLS_CIPHER_AES_256_CBC, &key, &$0) }
    }
    try check(code, operation)
    defer { gnutls_cipher_deinit(handle) }
    var data = blocks
    let count = data.count
    try check(
      encrypts ? gnutls_cipher_encrypt(handle, &data, count) : gnutls_cipher_decrypt(handle, &data, count), operation)
    return data
  }
}

extension TLSLibrary {
  /// Loads GnuTLS. The error names the package to install.
  static func require(for operation: String) throws(TLSError) {
    if let problem = serai_gnutls_try_load() { throw TLSError(operation, reason: String(cString: problem)) }
  }
}
