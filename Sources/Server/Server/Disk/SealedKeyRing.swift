internal import Codec
internal import Digests
internal import TLS

/// The keys of variables as a saved snapshot can carry them: encrypted with AES-256-GCM under a key that scrypt derives from a
/// passphrase.
struct SealedKeyRing: Record {
  /// The shortest passphrase that seals, in bytes.
  static let shortestPassphrase: Int = 8
  /// With a block size of 8, a derivation takes 1 KB of memory for each unit of the cost: 64 MB.
  private static let standardCost: Int = 1 << 16
  /// A file cannot make a server spend more than 256 MB.
  private static let highestCost: Int = 1 << 18
  private static let context: [UInt8] = Array("serai snapshot key ring".utf8)

  /// N of RFC 7914.
  var cost: Int = 0
  var salt: Blob = Blob()
  var ciphertext: Blob = Blob()

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Cost", &cost)
    v.field(2, "Salt", &salt)
    v.field(3, "Ciphertext", &ciphertext)
  }
}

extension SealedKeyRing {
  /// Seals keys. Blocks while it derives the key.
  init(_ keys: [Blob], passphrase: [UInt8]) throws {
    guard passphrase.count >= Self.shortestPassphrase else {
      throw ServerError(.invalid, "the passphrase must have at least \(Self.shortestPassphrase) bytes")
    }
    self.init(cost: Self.standardCost, salt: Blob(try SecureRandom.bytes(16)))
    let plaintext: [UInt8] = Binary.encode(VariableKeyRing(keys))
    ciphertext = Blob(try AESGCM.seal(plaintext, key: try key(passphrase), authenticating: Self.context))
  }

  /// The keys. Blocks while it derives the key.
  func open(passphrase: [UInt8]) throws -> [Blob] {
    guard (2...Self.highestCost).contains(cost), cost.nonzeroBitCount == 1 else {
      throw ServerError(.invalid, "the snapshot's key ring is sealed at a cost of \(cost): use the serai that saved it")
    }
    guard let plaintext = try AESGCM.open(ciphertext.bytes, key: try key(passphrase), authenticating: Self.context)
    else {
      throw ServerError(.invalid, "the passphrase does not open the snapshot's key ring: nothing was restored")
    }
    let keys: [Blob] = try Binary.decode(VariableKeyRing.self, from: plaintext).keys
    // A key of another length in a server's key file would keep it from starting.
    guard keys.allSatisfy({ $0.bytes.count == 32 }) else {
      throw ServerError(.invalid, "the snapshot's key ring has keys of an unknown kind: use the serai that saved it")
    }
    return keys
  }

  private func key(_ passphrase: [UInt8]) throws(DigestUnavailable) -> [UInt8] {
    try Scrypt.key(passphrase, salt: salt.bytes, cost: cost, blockSize: 8, parallelism: 1, count: 32)
  }
}
