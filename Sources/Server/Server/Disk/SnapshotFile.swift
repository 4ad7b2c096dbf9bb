internal import Codec
internal import Raft
internal import Replica
internal import State
internal import Storage

/// What a stored snapshot holds: the state's pieces, and behind them one of the server's own that says who the members of
/// the cluster were. A saved one may end with a piece that holds the sealed key ring.
enum SnapshotFile {
  /// No item of the state has this tag, and `StateDecoder` passes over items that it does not know.
  private static let tag = 200
  /// Nor this one.
  private static let keyRingTag: Int = 201

  /// A snapshot that was read from end to end.
  struct Contents: Sendable {
    let state: State
    /// Nil in a snapshot that a serai wrote which knew one server only.
    let membership: (index: UInt64, membership: Membership)?
    /// Nil unless it was saved with a passphrase.
    let keyRing: SealedKeyRing?
  }

  /// Writes a server's snapshot. Blocks on the disk.
  static func write(_ order: SnapshotOrder, to store: SnapshotStore) throws(StorageError) -> Snapshot {
    try write(order, nil, with: SnapshotWriter(at: LogPosition(order.position), in: store))
  }

  /// Writes a saved state in the place of what is at `path`, whole or not at all. Blocks on the disk.
  static func save(_ order: SnapshotOrder, keyRing: SealedKeyRing? = nil, to path: String) throws(StorageError)
    -> Snapshot
  {
    try write(order, keyRing, with: SnapshotWriter(at: LogPosition(order.position), savingTo: path))
  }

  private static func write(_ order: SnapshotOrder, _ keyRing: SealedKeyRing?, with writer: consuming SnapshotWriter)
    throws(StorageError)
    -> Snapshot
  {
    var encoder = StateEncoder(order.reader)
    while let chunk = encoder.next() { try writer.write(chunk) }
    try writer.write(encode(order.membershipIndex, order.membership))
    if let keyRing { try writer.write(item(keyRingTag, Binary.encode(keyRing))) }
    let (size, checksum) = try writer.finish()
    return Snapshot(
      position: order.position, membership: order.membership, membershipIndex: order.membershipIndex, size: size,
      checksum: checksum)
  }

  /// Reads a snapshot. Blocks on the disk.
  static func read(_ description: SnapshotDescription) throws -> Contents {
    var reader = try SnapshotReader(description)
    var decoder = StateDecoder()
    var membership: (UInt64, Membership)?
    var sealed: SealedKeyRing?
    while let chunk = try reader.next() {
      try decoder.add(chunk)
      if let found = decode(chunk) { membership = found }
      if let found = keyRing(in: chunk) { sealed = found }
    }
    return Contents(state: try decoder.finish(), membership: membership, keyRing: sealed)
  }

  /// The sealed key ring, if this is its piece.
  private static func keyRing(in chunk: [UInt8]) -> SealedKeyRing? {
    payload(of: chunk, tag: keyRingTag).flatMap { try? Binary.decode(SealedKeyRing.self, from: $0) }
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
