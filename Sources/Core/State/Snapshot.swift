// The whole state as bytes, in pieces, so that writing or reading one takes no second copy of it.
//
// A snapshot is a sequence of items: a varint tag, a varint length, a payload in the `Binary` format. Readers pass over
// tags that they don't know. A piece holds whole items; where one ends means nothing. The order is fixed, so equal states
// give equal bytes, which is what `State.digest` is made of.
//
// Jobs' versions are items of their own, numbered in their order, since allocations refer to them, also to versions that
// the job itself has dropped. A launched job is a reference to an earlier version (`DerivedSpecification`). Whatever else is
// repeated shares its memory again when it is read (`SharedFields`).

public import Codec
import Model

/// The tags of the items that are not rows of a table (those have `StateTable.snapshotTag`). A tag is never reused.
enum SnapshotTag: Int, CaseIterable {
  case header = 1
  case specification = 5
  case end = 10
  case metric = 11
  case staged = 13
  case derivedSpecification = 185
}

struct SnapshotHeader: Record {
  /// Raised when an older reader would misread what follows.
  static let currentFormat: UInt64 = 1
  var format: UInt64 = 0
  var index: UInt64 = 0
  var time: Timestamp = .zeroValue
  var tableIndexes: [UInt64] = []
  var schedulerConfiguration = SchedulerConfiguration()
  var autopilotConfiguration: StoredAutopilotConfiguration?
  /// Nil for none.
  var indexOffset: UInt64?
  /// Nil for never.
  var restoredAt: UInt64?
  /// `StateReader.logFormat`; nil for 1.
  var logFormat: UInt64?
  var aclBootstrapIndex: UInt64 = 0
  /// Nil for none.
  var clusterID: Identifier?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Format", &format)
    v.field(2, "Index", &index)
    v.field(3, "Time", &time)
    v.field(4, "TableIndexes", &tableIndexes)
    v.field(5, "SchedulerConfiguration", &schedulerConfiguration)
    v.field(6, "AutopilotConfiguration", &autopilotConfiguration)
    v.field(7, "IndexOffset", &indexOffset)
    v.field(8, "RestoredAt", &restoredAt)
    v.field(9, "LogFormat", &logFormat)
    v.field(60, "ACLBootstrapIndex", &aclBootstrapIndex)
    v.field(170, "ClusterID", &clusterID)
  }
}

/// Writes a state piece by piece. It works on a reader, so another thread can do it while the state goes on.
public struct StateEncoder: Sendable {
  private var writer: SnapshotWriter = SnapshotWriter()
  /// What is left to write.
  private var sections: [any SnapshotSection]

  /// Begins at the header.
  /// - Parameter readersFormat: a log format that all who will read the snapshot know, if that is newer than the state's.
  public init(_ reader: StateReader, readersFormat: UInt8 = 1) {
    writer.logFormat = reader.logFormat
    writer.derivesSpecifications = max(reader.logFormat, readersFormat) >= DerivedSpecification.logFormat
    sections = [HeaderSection(reader: reader)]
    for table in Table.stored {
      if table.id == .allocations, let staged = reader.staged { sections.append(StagedSection(staged: staged)) }
      sections.append(table.section(of: reader))
    }
    sections.append(EndSection())
  }

  /// The next piece, of about `bytes`, or of one item that is larger; nil after the last.
  public mutating func next(bytes: Int = 1 << 20) -> [UInt8]? {
    writer.beginPiece(bytes: bytes)
    while !writer.hasFullPiece, !sections.isEmpty {
      if !sections[0].writeNext(to: &writer) { sections.removeFirst() }
    }
    return writer.takePiece()
  }
}

/// A run of items of one kind.
protocol SnapshotSection: Sendable {
  /// Writes the next item, if any. Returns false when the section is complete.
  mutating func writeNext(to writer: inout SnapshotWriter) -> Bool
}

private struct HeaderSection: SnapshotSection {
  let reader: StateReader

  func writeNext(to writer: inout SnapshotWriter) -> Bool {
    var header = SnapshotHeader()
    header.format = SnapshotHeader.currentFormat
    header.index = reader.index
    header.time = reader.time
    header.tableIndexes = reader.tableIndexes
    header.schedulerConfiguration = reader.schedulerConfiguration
    header.autopilotConfiguration = reader.changedAutopilotConfiguration.map { StoredAutopilotConfiguration($0) }
    header.indexOffset = reader.indexOffset == 0 ? nil : reader.indexOffset
    header.restoredAt = reader.restoredAt == 0 ? nil : reader.restoredAt
    header.logFormat = reader.logFormat == 1 ? nil : UInt64(reader.logFormat)
    header.aclBootstrapIndex = reader.aclBootstrapIndex
    header.clusterID = reader.clusterID.isNone ? nil : reader.clusterID
    writer.write(header, tag: SnapshotTag.header.rawValue)
    return false
  }
}

private struct TableSection<T: StateTable>: SnapshotSection {
  var rows: OrderedTable<T.Key, T.Row>.Iterator

  mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
    guard let (_, row) = rows.next() else { return false }
    let item = T.item(for: row, in: &writer)
    writer.write(item, tag: T.snapshotTag)
    return true
  }
}

/// The pieces of a restore in progress.
private struct StagedSection: SnapshotSection {
  let staged: StagedRestore
  var number: Int = 0

  mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
    guard number < staged.pieces.count else { return false }
    var piece = RestorePiece()
    piece.id = staged.id
    piece.number = number
    piece.bytes = Blob(staged.pieces[number])
    writer.write(piece, tag: SnapshotTag.staged.rawValue)
    number += 1
    return true
  }
}

/// Without it, a snapshot that was truncated between two items would pass for a smaller state.
private struct EndSection: SnapshotSection {
  func writeNext(to writer: inout SnapshotWriter) -> Bool {
    writer.write(bytes: [], tag: SnapshotTag.end.rawValue)
    return false
  }
}

extension StateTable {
  static func section(of reader: StateReader) -> any SnapshotSection {
    TableSection<Self>(rows: reader.tables[keyPath: rows].makeIterator())
  }

  static func restore(
    _ bytes: [UInt8], _ range: Range<Int>, _ shared: inout SharedValues, into state: inout State
  ) throws(CodecError) {
    let item: Item =
      range.count < SharedValues.leastSharingRowBytes
      ? try Binary.decode(Item.self, from: bytes, range: range)
      : try Binary.decode(Item.self, from: bytes, range: range, sharing: &shared.fields)
    let row = try Self.row(from: item, shared)
    state.reader.tables[keyPath: rows].set(key(of: row), row)
    index(row, in: &state)
  }
}

/// Builds a state from the pieces that `StateEncoder` wrote, with every index, count and column anew.
public struct StateDecoder: Sendable {
  private var state = State()
  private var shared: SharedValues = SharedValues()
  private var sawHeader = false
  private var sawEnd = false

  /// Expects the first piece.
  public init() {
    state.reader.namespaces = OrderedTable()
    state.reader.nodePools = OrderedTable()
  }

  /// `StateReader.logFormat` of the snapshot, once its header has been read.
  var logFormat: UInt8 { state.reader.logFormat }

  /// Reads the next piece. Throws for bytes that no encoder wrote and for a format that this version does not know.
  public mutating func add(_ bytes: [UInt8]) throws(CodecError) {
    var position = 0
    func varint() throws(CodecError) -> UInt64 {
      var value: UInt64 = 0
      var shift: UInt64 = 0
      while position < bytes.count, shift < 64 {
        let byte = bytes[position]
        position += 1
        value |= UInt64(byte & 0x7F) << shift
        if byte < 0x80 { return value }
        shift += 7
      }
      throw CodecError(offset: position, problem: "a snapshot's item begins with no number")
    }
    while position < bytes.count {
      let tag = try varint()
      let length = try varint()
      guard length <= UInt64(bytes.count - position) else {
        throw CodecError(offset: position, problem: "a snapshot's item goes beyond its piece")
      }
      let range = position..<position + Int(length)
      position = range.upperBound
      try read(Int(clamping: tag), bytes, range)
    }
  }

  /// The state, when all pieces are in.
  public consuming func finish() throws(CodecError) -> State {
    guard sawHeader, sawEnd else { throw CodecError(offset: 0, problem: "the snapshot is cut off") }
    AllocationTable.indexAll(in: &state.reader)
    return state
  }

  private mutating func read(_ tag: Int, _ bytes: [UInt8], _ range: Range<Int>) throws(CodecError) {
    guard sawHeader || tag == SnapshotTag.header.rawValue else {
      throw CodecError(offset: range.lowerBound, problem: "a snapshot without header")
    }
    func decode<Payload: Record>(_ type: Payload.Type) throws(CodecError) -> Payload {
      try Binary.decode(type, from: bytes, range: range, sharing: &shared.fields)
    }
    switch SnapshotTag(rawValue: tag) {
    case .header:
      let header = try decode(SnapshotHeader.self)
      guard header.format == SnapshotHeader.currentFormat else {
        throw CodecError(
          offset: range.lowerBound,
          problem: "snapshot format \(header.format), this serai knows \(SnapshotHeader.currentFormat)")
      }
      guard let logFormat = UInt8(exactly: header.logFormat ?? 1), logFormat <= LogEntry.newestFormat else {
        throw CodecError(
          offset: range.lowerBound,
          problem: "the snapshot needs log format \(header.logFormat ?? 1), but this serai reads format "
            + "\(LogEntry.newestFormat): use the version that wrote it")
      }
      sawHeader = true
      state.reader.logFormat = logFormat
      state.reader.index = header.index
      state.reader.time = header.time
      state.reader.tableIndexes = header.tableIndexes
      state.reader.schedulerConfiguration = header.schedulerConfiguration
      state.reader.changedAutopilotConfiguration = header.autopilotConfiguration?.configuration
      state.reader.indexOffset = header.indexOffset ?? 0
      state.reader.restoredAt = header.restoredAt ?? 0
      state.reader.aclBootstrapIndex = header.aclBootstrapIndex
      state.reader.clusterID = header.clusterID ?? .none
    case .specification:
      let job = try decode(Job.self)
      shared.specifications.append(Shared(job))
    case .derivedSpecification:
      let derived = try decode(DerivedSpecification.self)
      let job: Job = try derived.job(shared)
      shared.specifications.append(Shared(job))
    case .metric:
      let metric = try decode(PlacementMetric.self)
      shared.metrics.append(Shared(metric))
    case .staged:
      let piece = try decode(RestorePiece.self)
      if piece.number == 0 { state.reader.staged = StagedRestore(id: piece.id) }
      try state.reader.staged?.add(piece.bytes.bytes)
    case .end: sawEnd = true
    case nil: try Table.stored.first { $0.snapshotTag == tag }?.restore(bytes, range, &shared, into: &state)
    }
  }
}

extension State {
  /// A checksum over everything that is replicated: servers that applied the same entries have the same.
  public var digest: UInt64 {
    var encoder = StateEncoder(reader)
    var hasher = XXHash64()
    while let piece = encoder.next() { hasher.update(piece) }
    return hasher.value
  }
}
