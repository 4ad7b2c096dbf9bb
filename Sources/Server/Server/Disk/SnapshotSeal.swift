internal import Codec
internal import Digests
internal import TLS

/// Encrypts the pieces of a saved snapshot, one at a time, with AES-256-GCM under a key that scrypt derives from a passphrase.
///
/// The first piece is `opening`, in the clear. Each later piece is bound to its number, and an empty one ends them. So pieces
/// cannot be dropped, swapped or cut off.
struct SnapshotSeal {
  /// What derives the key. Snapshots of 0.5 end with such a record, whose ciphertext is their key ring.
  struct Lock: Record {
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

  /// In bytes.
  private static let shortestPassphrase: Int = 8
  /// With a block size of 8, a derivation takes 1 KB of memory for each unit of the cost: 64 MB.
  private static let standardCost: Int = 1 << 16
  /// A file cannot make a server spend more than 256 MB.
  private static let highestCost: Int = 1 << 18
  /// Not an item of the state: a reader that knows no seal would pass over that, and must fail instead.
  private static let magic: [UInt8] = [UInt8](repeating: 0xFF, count: 16) + Array("sealed".utf8)
  private static let keyRingContext: [UInt8] = Array("serai snapshot key ring".utf8)

  let opening: [UInt8]
  private let key: [UInt8]
  private var pieceCount: UInt64 = 0
  /// Whether the last piece has been opened.
  private(set) var hasEnded: Bool = false

  /// A seal for a new file. Blocks while it derives the key.
  init(passphrase: [UInt8]) throws {
    guard passphrase.count >= Self.shortestPassphrase else {
      throw ServerError(.invalid, "the passphrase must have at least \(Self.shortestPassphrase) bytes")
    }
    var lock = Lock(cost: Self.standardCost, salt: Blob(try SecureRandom.bytes(16)))
    key = try Self.key(of: lock, passphrase)
    lock.ciphertext = Blob(try AESGCM.seal([], key: key, authenticating: Self.magic))
    opening = Self.magic + Binary.encode(lock)
  }

  /// The seal that a file's first piece announces, if it does. Blocks while it derives the key.
  init?(opening: [UInt8], passphrase: [UInt8]?) throws {
    guard opening.starts(with: Self.magic) else { return nil }
    guard let passphrase else {
      throw ServerError(.invalid, "the snapshot is sealed: give its passphrase with -passphrase-file")
    }
    let lock = try Binary.decode(Lock.self, from: Array(opening.dropFirst(Self.magic.count)))
    self.key = try Self.unlock(lock, passphrase, context: Self.magic).key
    self.opening = opening
  }

  mutating func seal(_ piece: [UInt8]) throws -> [UInt8] {
    try AESGCM.seal(piece, key: key, authenticating: nextContext())
  }

  /// Nil for the last piece.
  mutating func open(_ sealed: [UInt8]) throws -> [UInt8]? {
    let context = nextContext()
    guard let piece = try AESGCM.open(sealed, key: key, authenticating: context) else { throw Self.alteration }
    hasEnded = piece.isEmpty
    return hasEnded ? nil : piece
  }

  static var alteration: ServerError {
    ServerError(.invalid, "the snapshot was changed after it was sealed: use another copy")
  }

  /// The encoded key ring of a snapshot of 0.5. Blocks while it derives the key.
  static func keyRing(in lock: Lock, passphrase: [UInt8]) throws -> [UInt8] {
    try unlock(lock, passphrase, context: keyRingContext).plaintext
  }

  private mutating func nextContext() -> [UInt8] {
    pieceCount += 1
    return Array("piece \(pieceCount)".utf8)
  }

  private static func unlock(_ lock: Lock, _ passphrase: [UInt8], context: [UInt8]) throws -> (
    key: [UInt8], plaintext: [UInt8]
  ) {
    let key = try key(of: lock, passphrase)
    guard let plaintext = try AESGCM.open(lock.ciphertext.bytes, key: key, authenticating: context) else {
      throw ServerError(.invalid, "the passphrase does not open the snapshot: give the one that it was saved with")
    }
    return (key, plaintext)
  }

  private static func key(of lock: Lock, _ passphrase: [UInt8]) throws -> [UInt8] {
    guard (2...highestCost).contains(lock.cost), lock.cost.nonzeroBitCount == 1 else {
      throw ServerError(.invalid, "the snapshot is sealed at a cost of \(lock.cost): use the serai that saved it")
    }
    return try Scrypt.key(passphrase, salt: lock.salt.bytes, cost: lock.cost, blockSize: 8, parallelism: 1, count: 32)
  }
}
