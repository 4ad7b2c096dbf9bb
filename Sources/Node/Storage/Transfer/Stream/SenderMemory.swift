internal import Codec
internal import Linux
internal import Locks

/// What a sender remembers of its last pass over a tree, so that the next one costs only what has changed.
///
/// It is the listing that the receiver would make now, with the `FileStamp` of each file that had one. It lies in a file without
/// a name, so nothing is left of it whatever dies. A pass without it compares everything.
package final class SenderMemory: Sendable {
  struct Pass: Sendable {
    /// Random, and never 0.
    let id: Int64 = .random(in: 1...OutsideNumbers.largest)
    /// Of the checksums.
    let key: [UInt8]
    let listing: ScratchFile
    var largeFiles: RenamedFiles.Candidates = .init()
    fileprivate let clockOffset: Int64 = SenderMemory.clockOffset
  }

  private let directory: String
  private let last: Mutex<Pass?> = .init(nil)

  /// - Parameter directory: has the listing, which takes about 0.2 % of the tree's bytes.
  package init(in directory: String) { self.directory = directory }

  /// Nil if the directory can have no listing.
  func beginPass(key: [UInt8]) -> Pass? { newListing().map { Pass(key: key, listing: $0) } }

  func newListing() -> ScratchFile? { try? ScratchFile(OpenFile(.open(directory, .directory)).scratchFile()) }

  func keep(_ pass: Pass?) { last.withLock { $0 = pass } }

  /// A pass is used once: the next one changes the receiver's tree, even if it fails.
  func takeLastPass() -> Pass? {
    guard let pass = last.withLock({ $0.take() }) else { return nil }

    // A clock that was set back can give a changed file its old time again.
    return pass.clockOffset - Self.clockOffset < nanosecondsPerSecond / 2 ? pass : nil
  }

  /// Changes only when the wall clock is set.
  private static var clockOffset: Int64 { Clock.realtimeNanoseconds - Clock.monotonicNanoseconds }
}

/// Is written to its end, and then read from its beginning.
final class ScratchFile: ByteChannel {
  private static let readBytes: Int = 64 << 10

  private let file: OpenFile
  private let readOffset: Mutex<Int64> = .init(0)

  init(_ file: OpenFile) { self.file = file }

  func rewound() -> ScratchFile { ScratchFile(file) }

  func write(_ bytes: [UInt8]) throws { try file.descriptor.writeAll(bytes) }

  func read() throws -> [UInt8]? {
    try readOffset.withLock { offset in
      let bytes: [UInt8] = try file.descriptor.read(upTo: Self.readBytes, at: offset)
      offset += Int64(bytes.count)
      return bytes.isEmpty ? nil : bytes
    }
  }
}
