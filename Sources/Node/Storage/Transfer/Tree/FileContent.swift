internal import FileTrees
internal import Linux

/// The bytes of one file, and where its holes are.
struct FileContent {
  static let pieceBytes: Int64 = 256 << 10

  let file: OpenFile
  let size: Int64
  /// Where it begins in `file`; not 0 only in a snapshot.
  var base: Int64 = 0

  /// The first stretch without a hole at or after `offset`.
  func extent(from offset: Int64) throws(SystemError) -> Range<Int64>? {
    guard offset < size, let found = try file.descriptor.extent(from: base + offset) else { return nil }

    let start: Int64 = found.lowerBound - base
    return start < size ? start..<min(found.upperBound - base, size) : nil
  }

  func forEachExtent(_ body: (Range<Int64>) -> Void) throws(SystemError) {
    var offset: Int64 = 0
    while let extent = try extent(from: offset) {
      body(extent)
      offset = extent.upperBound
    }
  }

  /// Returns ranges that cover all data. If there would be too many, the smaller holes count as data.
  ///
  /// It boxes a typed error, which Swift 6.3 cannot optimise within an asynchronous caller.
  @inline(never) func extents(atMost limit: Int) throws -> [Range<Int64>] {
    assert(limit > 0)
    var extents: [Range<Int64>] = []
    var largestFilledHole: Int64 = 0

    func add(_ extent: Range<Int64>) {
      let joinsLast = extents.last.map { extent.lowerBound - $0.upperBound <= largestFilledHole } ?? false
      let start = joinsLast ? extents.removeLast().lowerBound : extent.lowerBound
      extents.append(start..<extent.upperBound)
    }

    try forEachExtent { extent in
      add(extent)
      while extents.count > limit {
        largestFilledHole = largestFilledHole << 1 | 1
        for earlier in exchange(&extents, with: []) { add(earlier) }
      }
    }
    return extents
  }

  /// Cuts a range at the multiples of `pieceBytes`, so that two copies of a file are cut alike.
  static func pieces(of range: Range<Int64>) -> some Sequence<Range<Int64>> {
    sequence(state: range.lowerBound) { (start: inout Int64) -> Range<Int64>? in
      guard start < range.upperBound else { return nil }

      let length: Int64 = min(pieceBytes - start % pieceBytes, range.upperBound - start)
      start += length
      return start - length..<start
    }
  }

  /// Calls with each piece that is no hole, in order.
  func forEachPiece(_ body: (Range<Int64>) async throws -> Void) async throws {
    var offset: Int64 = 0
    while let extent = try extent(from: offset) {
      for piece in Self.pieces(of: extent) { try await body(piece) }
      offset = extent.upperBound
    }
  }

  /// What a running task has cut off meanwhile reads as zeros, since the length has been told.
  func read(_ piece: Range<Int64>) throws(SystemError) -> [UInt8] {
    let start: Int64 = base + piece.lowerBound
    var bytes: [UInt8] = try file.descriptor.read(upTo: piece.count, at: start)

    while bytes.count < piece.count {
      let missing: Int = piece.count - bytes.count
      let more: [UInt8] = try file.descriptor.read(upTo: missing, at: start + Int64(bytes.count))
      bytes += more.isEmpty ? [UInt8](repeating: 0, count: missing) : more
    }
    return bytes
  }
}
