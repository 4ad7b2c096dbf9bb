import Codec
import Model

/// Frames the items of a snapshot and cuts them into pieces.
struct SnapshotWriter: Sendable {
  /// That of the state which is written.
  var logFormat: UInt8 = 1
  /// False while a reader may not know `DerivedSpecification`.
  var derivesSpecifications: Bool = false
  private var current: BinaryWriter = BinaryWriter()
  private var pieceBytes: Int = 0
  /// Complete pieces that have not been taken yet.
  private var ready: [[UInt8]] = []
  private var specifications: [ObjectIdentifier: Int] = [:]
  /// The versions that launched jobs can refer to, by the hash of their `withoutLaunchFields`.
  private var bases: [UInt64: (number: Int, specification: Shared<Job>)] = [:]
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
    if let derived = derive(specification, number: number) {
      write(derived, tag: SnapshotTag.derivedSpecification.rawValue)
    } else {
      write(specification.value, tag: SnapshotTag.specification.rawValue)
    }
    return number
  }

  /// Nil if the version must be written whole. A base is found by its contents, so that equal states give equal bytes.
  private mutating func derive(_ specification: Shared<Job>, number: Int) -> DerivedSpecification? {
    guard derivesSpecifications, let common = specification.value.withoutLaunchFields else { return nil }

    let hash: UInt64 = XXHash64.hash(Binary.encode(common))
    guard let base = bases[hash], base.specification.value.withoutLaunchFields == common else {
      bases[hash] = (number, specification)
      return nil
    }
    return DerivedSpecification(specification.value, base: base.specification.value, number: base.number)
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
  /// Smaller rows are many and rarely repeat each other: to keep their fields in `fields` would cost more memory than it saves.
  static let leastSharingRowBytes: Int = 2048

  var specifications: [Shared<Job>] = []
  var metrics: [Shared<PlacementMetric>] = []
  var fields: SharedFields = SharedFields()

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
