internal import CCrypt

/// The key derivation function of RFC 7914.
public enum Scrypt {
  /// Derives `count` bytes. It needs 128 × `cost` × `blockSize` bytes of memory, and `parallelism` passes over them.
  /// - Parameters:
  ///   - cost: N, a power of two from 2 to 2²⁰.
  ///   - blockSize: r, from 1 to 32.
  ///   - parallelism: p, from 1 to 32.
  /// - Throws: `DigestUnavailable` without HMAC-SHA256 or memory, or when an argument is out of range.
  public static func key(
    _ password: [UInt8], salt: [UInt8], cost: Int, blockSize: Int, parallelism: Int, count: Int
  ) throws(DigestUnavailable) -> [UInt8] {
    let unavailable = DigestUnavailable(algorithm: "scrypt")
    guard (2...1 << 20).contains(cost), cost.nonzeroBitCount == 1, (1...32).contains(blockSize),
      (1...32).contains(parallelism), count >= 0
    else { throw unavailable }
    let length = 128 * blockSize
    let blocks = try expand(password, salt: salt, count: length * parallelism)
    var mixed: [UInt8] = []
    for start in stride(from: 0, to: blocks.count, by: length) {
      var block = Array(blocks[start..<(start + length)])
      guard serai_scrypt_mix(&block, blockSize, cost) == 0 else { throw unavailable }
      mixed += block
    }
    return try expand(password, salt: mixed, count: count)
  }

  /// PBKDF2 with HMAC-SHA256 and one iteration.
  private static func expand(_ password: [UInt8], salt: [UInt8], count: Int) throws(DigestUnavailable) -> [UInt8] {
    var result: [UInt8] = []
    var counter: UInt32 = 0
    while result.count < count {
      counter += 1
      let suffix = withUnsafeBytes(of: counter.bigEndian) { Array($0) }
      result += try Digest.hmac(salt + suffix, key: password, .sha256)
    }
    return Array(result.prefix(count))
  }
}
