import Glibc

/// The end of a segment, written past the page cache: a piece and its sync are one call, which takes a fifth less time than
/// two, and pages that nobody reads again take no memory.
///
/// A disk takes whole blocks (open(2), `O_DIRECT`). So the block that the last entries have begun is kept here, and written
/// once more with what comes behind them. Nothing in it is in greater danger for that: the page cache writes whole pages.
struct SegmentTail: Sendable {
  /// A multiple of every disk's block, and what a file's size must be a multiple of.
  static let blockBytes = 4096

  private let file: SegmentFile
  /// What the file has from the last block's beginning on.
  private var begun: [UInt8]
  /// Behind what was written last.
  private(set) var end: Int
  /// Room for what is written together, some of it left out for the sake of its place in memory.
  private var room: [UInt8] = []

  /// Goes on at `end` of a file that is on disk up to there, and is made of zeros behind it.
  /// - Returns: nil where the file system does not offer this.
  init?(of segment: SegmentFile, at end: Int) throws(StorageError) {
    guard let file = segment.openedPastCache() else { return nil }
    self.file = file
    self.end = end
    let begin = end & ~(Self.blockBytes - 1)
    begun = try segment.read(end - begin, at: begin)
  }

  /// Adds bytes; they are on the disk when this returns.
  /// - Returns: false when the disk does not take blocks like these: nothing was written then.
  mutating func append(_ bytes: [UInt8]) throws(StorageError) -> Bool {
    assert(begun.count == end % Self.blockBytes, "a direct write begins at the start of the last block")
    let filled = begun.count + bytes.count
    let size = (filled + Self.blockBytes - 1) & ~(Self.blockBytes - 1)
    if room.count < size + Self.blockBytes { room = [UInt8](repeating: 0, count: 2 * size + Self.blockBytes) }
    let result = room.withUnsafeMutableBytes { room in
      let skipped = -Int(bitPattern: room.baseAddress) & (Self.blockBytes - 1)
      let blocks = UnsafeMutableRawBufferPointer(rebasing: room[skipped..<skipped + size])
      blocks.copyBytes(from: begun)
      UnsafeMutableRawBufferPointer(rebasing: blocks[begun.count...]).copyBytes(from: bytes)
      for place in filled..<size { blocks[place] = 0 }
      return Result { () throws(StorageError) in
        try file.write(UnsafeRawBufferPointer(blocks), at: end - begun.count)
      }
    }
    do throws(StorageError) {
      try result.get()
    } catch {
      if error.code == "EINVAL" { return false }
      throw error
    }
    let kept = filled % Self.blockBytes
    if kept <= bytes.count {
      begun = Array(bytes[(bytes.count - kept)...])
    } else {
      begun += bytes
    }
    end += bytes.count
    return true
  }
}
