internal import CGnuTLS
internal import Glibc
internal import Workload

/// The checksums by which two nodes compare their blocks: GMAC, which processors compute about as fast as they read memory.
///
/// Each transfer has a random key, which the passes of a `SenderMemory` share. Tasks see neither that nor a checksum, so they cannot make two blocks look alike, and the
/// nonce can be constant.
final class BlockChecksums {
  static let keyBytes: Int = 16
  /// A page of PostgreSQL. What a database writes when it stops is scattered, and is sent during the downtime.
  private static let blockBytes: Int = 8 << 10
  private static let checksumBytes: Int = 16
  private static let nonce: [UInt8] = .init(repeating: 0, count: 12)

  private let cipher: gnutls_aead_cipher_hd_t

  /// Swift 6.3's optimiser crashes on an asynchronous caller that has to box a typed error, so it is boxed here.
  @inline(never) init(key: [UInt8]) throws {
    guard key.count == Self.keyBytes else { throw ClientError.malformed("its key has \(key.count) bytes") }

    var key: [UInt8] = key
    var cipher: gnutls_aead_cipher_hd_t?
    let code: Int32 = key.withUnsafeMutableBufferPointer { key in
      var datum: gnutls_datum_t = .init(data: key.baseAddress, size: UInt32(key.count))
      return gnutls_aead_cipher_init(&cipher, GNUTLS_CIPHER_AES_128_GCM, &datum)
    }
    guard code == 0, let cipher else { throw Self.failure(code) }
    self.cipher = cipher
  }

  deinit { gnutls_aead_cipher_deinit(cipher) }

  /// The checksum of each block of a piece, one after the other.
  func of(_ piece: [UInt8]) throws(ClientError) -> [UInt8] {
    let blocks: Int = (piece.count + Self.blockBytes - 1) / Self.blockBytes
    var all: [UInt8] = .init(repeating: 0, count: blocks * Self.checksumBytes)

    let code: Int32 = piece.withUnsafeBytes { piece in all.withUnsafeMutableBytes { compute(piece, into: $0) } }
    guard code == 0 else { throw Self.failure(code) }
    return all
  }

  /// - Returns: the code of GnuTLS.
  private func compute(_ piece: UnsafeRawBufferPointer, into all: UnsafeMutableRawBufferPointer) -> Int32 {
    guard var block = piece.baseAddress, var checksum = all.baseAddress else { return 0 }

    var left: Int = piece.count
    while left > 0 {
      let count: Int = min(left, Self.blockBytes)
      var length: Int = Self.checksumBytes
      let code: Int32 = gnutls_aead_cipher_encrypt(
        cipher, Self.nonce, Self.nonce.count, block, count, Self.checksumBytes, Self.nonce, 0, checksum, &length)
      guard code == 0 else { return code }

      block += count
      checksum += Self.checksumBytes
      left -= count
    }
    return 0
  }

  /// Those among the checksums of a piece that belong to one of its `differences`.
  static func select(_ part: Range<Int>, from all: [UInt8]) -> [UInt8] {
    let first: Int = part.lowerBound / blockBytes
    let end: Int = (part.upperBound + blockBytes - 1) / blockBytes
    return Array(all[first * checksumBytes..<end * checksumBytes])
  }

  /// The parts of a piece of `count` bytes whose checksums differ from those of another copy.
  static func differences(_ ours: [UInt8], _ theirs: [UInt8], count: Int) -> [Range<Int>] {
    if theirs.isEmpty { return [0..<count] }
    if ours.count == theirs.count, isSame(ours, theirs, in: 0..<ours.count) { return [] }

    var parts: [Range<Int>] = []
    for block in 0..<ours.count / checksumBytes {
      let checksum: Range<Int> = block * checksumBytes..<(block + 1) * checksumBytes
      if checksum.upperBound <= theirs.count, isSame(ours, theirs, in: checksum) { continue }

      var start: Int = block * blockBytes
      if parts.last?.upperBound == start { start = parts.removeLast().lowerBound }
      parts.append(start..<min((block + 1) * blockBytes, count))
    }
    return parts
  }

  /// - Parameter range: lies in both.
  private static func isSame(_ ours: [UInt8], _ theirs: [UInt8], in range: Range<Int>) -> Bool {
    func compare(_ left: UnsafePointer<UInt8>, _ right: UnsafePointer<UInt8>) -> Int32 {
      memcmp(left + range.lowerBound, right + range.lowerBound, range.upperBound - range.lowerBound)
    }
    return compare(ours, theirs) == 0
  }

  private static func failure(_ code: Int32) -> ClientError {
    ClientError(.system, "GnuTLS cannot compute a checksum with AES-GCM: error \(code)")
  }
}
