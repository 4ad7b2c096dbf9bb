internal import Codec
internal import Model
internal import Raft
internal import Replica
internal import State
internal import Storage

/// What a stored snapshot holds: the state's pieces, and behind them one of the server's own that says who the members of
/// the cluster were. A saved one may end with a piece that holds the key ring, and may be under a `SnapshotSeal`.
enum SnapshotFile {
  /// No item of the state has this tag, and `StateDecoder` passes over items that it does not know.
  private static let tag = 200
  /// Nor these. The first is for the key ring of 0.5, which sealed nothing else.
  private static let lockedKeyRingTag: Int = 201
  private static let keyRingTag: Int = 202

  /// A snapshot that was read from end to end.
  struct Contents: Sendable {
    let state: State
    /// Nil in a snapshot that a serai wrote which knew one server only.
    let membership: (index: UInt64, membership: Membership)?
    let keyRing: SnapshotInspection.KeyRing
    /// Empty if it has none, or if they need a passphrase that was not given.
    let keys: [Blob]
  }

  /// Writes a server's snapshot. Blocks on the disk.
  static func write(_ order: SnapshotOrder, to store: SnapshotStore) throws(StorageError) -> Snapshot {
    var writer = try SnapshotWriter(at: LogPosition(order.position), in: store)
    try forEachPiece(of: order) { piece throws(StorageError) in try writer.write(piece) }
    let (size, checksum) = try writer.finish()
    return Snapshot(
      position: order.position, membership: order.membership, membershipIndex: order.membershipIndex, size: size,
      checksum: checksum)
  }

  /// Writes a saved state in the place of what is at `path`, whole or not at all. Blocks on the disk.
  /// - Returns: its size.
  static func save(_ order: SnapshotOrder, keys: [Blob] = [], passphrase: [UInt8]? = nil, to path: String) throws
    -> UInt64
  {
    var seal = try passphrase.map { try SnapshotSeal(passphrase: $0) }
    var writer = try SnapshotWriter(at: LogPosition(order.position), savingTo: path)
    try writer.write(seal?.opening ?? [])

    try forEachPiece(of: order) { piece in try writer.write(try seal?.seal(piece) ?? piece) }
    if !keys.isEmpty {
      let piece = item(keyRingTag, Binary.encode(VariableKeyRing(keys)))
      try writer.write(try seal?.seal(piece) ?? piece)
    }
    try writer.write(try seal?.seal([]) ?? [])
    return try writer.finish().size
  }

  private static func forEachPiece<Failure>(of order: SnapshotOrder, _ take: ([UInt8]) throws(Failure) -> Void)
    throws(Failure)
  {
    var encoder = StateEncoder(order.reader)
    while let chunk = encoder.next() { try take(chunk) }
    try take(encode(order.membershipIndex, order.membership))
  }

  /// Reads a snapshot. Blocks on the disk.
  static func read(_ description: SnapshotDescription, passphrase: [UInt8]? = nil) throws -> Contents {
    var reader = try SnapshotReader(description)
    var decoder = StateDecoder()
    var membership: (UInt64, Membership)?
    var keyRing: SnapshotInspection.KeyRing = .absent
    var encodedKeys: [UInt8]?

    var next = try reader.next()
    var seal = try next.flatMap { try SnapshotSeal(opening: $0, passphrase: passphrase) }
    if seal != nil { next = try reader.next() }

    while let stored = next {
      next = try reader.next()
      guard let chunk = seal == nil ? stored : try seal?.open(stored) else { continue }
      try decoder.add(chunk)
      if let found = decode(chunk) { membership = found }
      if let found = payload(of: chunk, tag: keyRingTag) {
        keyRing = .unsealed
        encodedKeys = found
      }
      if let found = payload(of: chunk, tag: lockedKeyRingTag) {
        let lock = try Binary.decode(SnapshotSeal.Lock.self, from: found)
        keyRing = .sealedAlone
        encodedKeys = try passphrase.map { try SnapshotSeal.keyRing(in: lock, passphrase: $0) }
      }
    }
    if seal?.hasEnded == false { throw SnapshotSeal.alteration }

    return Contents(
      state: try decoder.finish(), membership: membership, keyRing: seal == nil ? keyRing : .sealed,
      keys: try encodedKeys.map(keys(in:)) ?? [])
  }

  private static func keys(in encoded: [UInt8]) throws -> [Blob] {
    let keys: [Blob] = try Binary.decode(VariableKeyRing.self, from: encoded).keys
    // A key of another length in a server's key file would keep it from starting.
    guard keys.allSatisfy({ $0.bytes.count == 32 }) else {
      throw ServerError(.invalid, "the snapshot's key ring has keys of an unknown kind: use the serai that saved it")
    }
    return keys
  }

  private static func encode(_ index: UInt64, _ membership: Membership) -> [UInt8] {
    var payload = BinaryWriter()
    payload.fixed64(index)
    payload.bytes += membership.encoded
    return item(tag, payload.bytes)
  }

  private static func decode(_ chunk: [UInt8]) -> (UInt64, Membership)? {
    guard let bytes = payload(of: chunk, tag: tag), bytes.count >= 8 else { return nil }
    let index = (0..<8).reduce(UInt64(0)) { $0 | UInt64(bytes[$1]) << UInt64(8 * $1) }
    return Membership(decoding: Array(bytes[8...])).map { (index, $0) }
  }

  private static func item(_ tag: Int, _ payload: [UInt8]) -> [UInt8] {
    var item = BinaryWriter()
    item.varint(UInt64(tag))
    item.varint(UInt64(payload.count))
    item.bytes += payload
    return item.bytes
  }

  /// What a piece holds that is one item with this tag.
  private static func payload(of chunk: [UInt8], tag: Int) -> [UInt8]? {
    var position = 0
    func varint() -> UInt64? {
      var value: UInt64 = 0
      for shift in stride(from: UInt64(0), to: 64, by: 7) {
        guard position < chunk.count else { return nil }
        let byte = chunk[position]
        position += 1
        value |= UInt64(byte & 0x7F) << shift
        if byte < 0x80 { return value }
      }
      return nil
    }
    guard varint() == UInt64(tag), let length = varint(), length == UInt64(chunk.count - position) else { return nil }
    return Array(chunk[position...])
  }
}
