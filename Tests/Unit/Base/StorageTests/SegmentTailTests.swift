import TestKit
import Testing

@testable import Storage

/// What is written past the page cache is what others read.
@Suite struct SegmentTailTests {
  @Test(arguments: 1...8) func piecesOfAnySizeFollowEachOther(seed: UInt64) throws {
    let scratch = try TemporaryFolder()
    let file = try SegmentFile(scratch.path + "/file", creating: true)
    let size = 1 << 18
    try file.clear(0..<size)
    try file.sync()
    var generator = SeededGenerator(seed: seed)
    var expected = [UInt8](repeating: 0, count: size)
    // It goes on wherever somebody else has ended.
    var end = Int.random(in: 0..<9_000, using: &generator)
    for place in 0..<end { expected[place] = UInt8.random(in: 1...255, using: &generator) }
    try file.write(Array(expected[..<end]), at: 0)
    try file.sync()
    var tail = try #require(try SegmentTail(of: file, at: end), "the file system of \(scratch.path) has no O_DIRECT")
    while end < size - 20_000 {
      let largest = Bool.random(using: &generator) ? 300 : 20_000
      let piece = (0..<Int.random(in: 1...largest, using: &generator)).map { _ in
        UInt8.random(in: 0...255, using: &generator)
      }
      #expect(try tail.append(piece))
      expected.replaceSubrange(end..<end + piece.count, with: piece)
      end += piece.count
      #expect(tail.end == end)
      if Int.random(in: 0..<4, using: &generator) == 0 { try #require(try file.read(size, at: 0) == expected) }
    }
    #expect(readFile(file.path) == expected)
  }
}
