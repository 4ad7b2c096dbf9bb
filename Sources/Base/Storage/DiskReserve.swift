import Glibc
import Linux

/// Space that is set aside for a store, in files beside it. A write that finds the disk full deletes one and tries again, so that
/// an agent still starts, answers, and records that jobs are stopped.
///
/// The space is given up in pieces, because whatever has filled the disk may take what the write leaves. Every call blocks.
public struct DiskReserve: Sendable {
  private static let pieceBytes: UInt64 = 512 << 10
  private static let mostPieces: UInt64 = 32
  /// The most pieces that one write, or one start, may take.
  static let piecesAtOnce: Int = 4
  /// With less than this free, a disk counts as full.
  private static let leastFreeBytes: UInt64 = 2 << 20

  /// The name of the piece that `takeBackRest` makes.
  private static let rest: String = "rest"
  private static let restStep: UInt64 = 16 << 10

  private let folder: String

  /// The reserve of the store in that file. It is empty until `replenish` is called.
  public init(ofStore path: String) { folder = path + "-reserve" }

  /// Whether the disk is full and the store lives on its reserve.
  public var isInUse: Bool {
    guard let status = fileSystem, Self.isFull(status, below: 2 * Self.leastFreeBytes) else { return false }
    return pieces.count { $0 != Self.rest } < Self.wantedPieces(status)
  }

  /// Sets aside what is missing, as far as the disk has room to spare.
  public func replenish() {
    try? Files.makeDirectory(folder)
    guard let status = fileSystem else { return }
    let present: Set<String> = Set(pieces)
    for number in 0..<Self.wantedPieces(status) where !present.contains(String(number)) {
      guard let status = fileSystem, !Self.isFull(status, below: 4 * Self.leastFreeBytes),
        setAside(Self.pieceBytes, as: String(number))
      else { return }
    }
    if present.contains(Self.rest), !Self.isFull(status, below: 4 * Self.leastFreeBytes) {
      try? Files.remove("\(folder)/\(Self.rest)")
    }
  }

  /// Sets aside again what a write has left of a piece. New tasks would otherwise start on it, and use the reserve up.
  func takeBackRest() {
    guard !pieces.contains(Self.rest), let status = fileSystem else { return }
    // File systems keep some of what they call free for themselves.
    var bytes: UInt64 = min(status.availableBytes, Self.pieceBytes)
    while bytes >= Self.restStep, !setAside(bytes, as: Self.rest) { bytes -= Self.restStep }
  }

  private func setAside(_ bytes: UInt64, as name: String) -> Bool {
    guard let file = try? Files.create(anew: "\(folder)/\(name)") else { return false }
    if posix_fallocate(file.number, 0, off_t(bytes)) == 0 { return true }
    try? Files.remove(file.path)
    return false
  }

  /// Makes room on a full disk for the small files that a start writes.
  public func makeRoomForStart() {
    for _ in 0..<Self.piecesAtOnce {
      guard let status = fileSystem, Self.isFull(status, below: Self.leastFreeBytes), release() else { return }
    }
  }

  /// Gives up one piece; false when none is left.
  func release() -> Bool {
    let present: [String] = pieces
    guard let name = present.contains(Self.rest) ? Self.rest : present.last, unlink("\(folder)/\(name)") == 0 else {
      return false
    }
    // Journalling file systems use freed blocks again only once their release is committed.
    try? Files.syncDirectory(folder)
    return true
  }

  private var pieces: [String] { (try? Files.names(in: folder)) ?? [] }
  private var fileSystem: FileSystemStatus? { try? FileDescriptor.open(folder, [.readOnly, .directory]).fileSystem() }

  private static func isFull(_ status: FileSystemStatus, below bytes: UInt64) -> Bool {
    status.availableBytes < bytes || status.files > 0 && status.filesFree < bytes / pieceBytes
  }

  /// A small disk gives no more than a sixteenth.
  private static func wantedPieces(_ status: FileSystemStatus) -> Int {
    Int(min(status.totalBytes / 16 / pieceBytes, mostPieces))
  }
}
