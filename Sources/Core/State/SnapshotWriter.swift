import Codec
import Model

/// Frames the items of a snapshot and cuts them into pieces.
struct SnapshotWriter: Sendable {
  /// That of the state which is written.
  var logFormat: UInt8 = 1
  private var current: BinaryWriter = BinaryWriter()
  private var pieceBytes: Int = 0
  /// Complete pieces that have not been taken yet.
  private var ready: [[UInt8]] = []
  private var specifications: [ObjectIdentifier: Int] = [:]
  private var metrics: [ObjectIdentifier: Int] = [:]

  var hasFullPiece: Bool { !ready.isEmpty || current.bytes.count >= pieceBytes }

  /// Sets the size at which pieces end.
  mutating func beginPiece(bytes: Int) {
    pieceBytes = bytes
    current.bytes.reserveCapacity(bytes + bytes / 8)
  }

  /// The oldest piece, full or not; nil if nothing has been written since the last one.
  mutating func takePiece() -> [UInt8]? {
    if ready.isEmpty { endPiece() }
    return ready.isEmpty ? nil : ready.removeFirst()
  }

  private mutating func endPiece() {
    guard !current.bytes.isEmpty else { return }
    ready.append(current.bytes)
    current.bytes = []
  }

  mutating func write(_ item: some Record, tag: Int) { write(bytes: Binary.encode(item), tag: tag) }

  mutating func write(bytes: [UInt8], tag: Int) {
    // One row may bring all versions of a large job, and a piece must fit into a log entry when it is restored.
    if !bytes.isEmpty, current.bytes.count + bytes.count > pieceBytes { endPiece() }
    current.varint(UInt64(tag))
    current.varint(UInt64(bytes.count))
    current.bytes += bytes
  }

  /// The number of a job version, from 0. Writes the version on first use.
  mutating func number(of specification: Shared<Job>) -> Int {
    let identity = ObjectIdentifier(specification)
    if let known = specifications[identity] { return known }
    let number = specifications.count
    specifications[identity] = number
    write(specification.value, tag: SnapshotTag.specification.rawValue)
    return number
  }

  /// The number of a metric, from 1, or 0 for none. Writes the metric on first use.
  mutating func number(of metric: Shared<PlacementMetric>?) -> Int {
    guard let metric else { return 0 }
    let identity = ObjectIdentifier(metric)
    if let known = metrics[identity] { return known }
    metrics[identity] = metrics.count + 1
    write(metric.value, tag: SnapshotTag.metric.rawValue)
    return metrics.count
  }
}

/// The values that rows of a snapshot refer to by the numbers that `SnapshotWriter` gave them.
struct SharedValues: Sendable {
  var specifications: [Shared<Job>] = []
  var metrics: [Shared<PlacementMetric>] = []

  func specification(_ number: Int) throws(CodecError) -> Shared<Job> {
    guard specifications.indices.contains(number) else {
      throw CodecError(offset: 0, problem: "a snapshot refers to version \(number) of \(specifications.count)")
    }
    return specifications[number]
  }

  func metric(_ number: Int) -> Shared<PlacementMetric>? {
    number >= 1 && number <= metrics.count ? metrics[number - 1] : nil
  }
}
