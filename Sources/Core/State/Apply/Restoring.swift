import Codec

/// Pieces of a snapshot that came as entries and are not the state yet.
struct StagedRestore: Sendable {
  let id: Identifier
  /// As they came: a snapshot that is taken meanwhile has them, too.
  private(set) var pieces: [[UInt8]] = []
  /// What they say, read as they come: to read all of a large state in one entry would keep a leader from its heartbeats
  /// until it is deposed. Always one; a state can't have another in it but behind a reference.
  private var decoders = [StateDecoder()]

  init(id: Identifier) { self.id = id }

  mutating func add(_ piece: [UInt8]) throws(CodecError) {
    try decoders[0].add(piece)
    pieces.append(piece)
  }

  /// `StateReader.logFormat` of the snapshot.
  var logFormat: UInt8 { decoders[0].logFormat }

  /// The state, when all pieces are in.
  func finish() throws(CodecError) -> State { try decoders[0].finish() }
}

extension State {
  mutating func apply(_ payload: RestorePiece) throws(StateError) {
    let current = payload.number == 0 ? StagedRestore(id: payload.id) : reader.staged
    guard var staged = current, staged.id == payload.id, staged.pieces.count == payload.number else {
      throw .malformed(
        "piece \(payload.number) of a snapshot does not follow on what is there: restore it again")
    }
    do throws(CodecError) {
      try staged.add(payload.bytes.bytes)
    } catch {
      throw .malformed("the snapshot can't be read: \(error)")
    }
    reader.staged = staged
  }

  /// The state of the snapshot takes the place of this one. Indexes go on upwards: records keep those that they had, and
  /// where the snapshot's are above the log's, the state's are ahead of the log's from then on (`StateReader.indexOffset`).
  mutating func apply(_ payload: RestoreEnd, _ changes: inout Changes) throws(StateError) {
    guard let staged = reader.staged, staged.id == payload.id, staged.pieces.count == payload.pieces else {
      throw .malformed("the snapshot is not whole: restore it again")
    }
    let restored: State
    do throws(CodecError) {
      restored = try staged.finish()
    } catch {
      throw .malformed("the snapshot can't be read: \(error)")
    }
    let (time, index) = (reader.time, max(reader.index, restored.reader.index + 1))
    let offset = reader.indexOffset + (index - reader.index)
    // The log may still hold entries of the newer format.
    let logFormat = max(reader.logFormat, restored.reader.logFormat)
    let clusterID = restored.reader.clusterID.isNone ? reader.clusterID : restored.reader.clusterID
    let replaced: StateReader = reader
    reader = restored.reader
    reader.clusterID = clusterID
    reader.logFormat = logFormat
    columns = restored.columns
    reader.index = index
    reader.time = time
    reader.indexOffset = offset
    reader.restoredAt = index
    reader.staged = nil
    // Whoever waits for a change of any table has one.
    let highest = Table.allCases.map { Int($0.rawValue) }.max() ?? 0
    reader.tableIndexes = [UInt64](repeating: index, count: highest + 1)
    keepRevocations(of: replaced, &changes)
    changes.isRestoration = true
  }
}
