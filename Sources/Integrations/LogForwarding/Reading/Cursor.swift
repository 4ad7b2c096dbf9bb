/// How far a sink has got in one stream.
struct Cursor: Equatable, Sendable {
  /// The number of the log file.
  var file: Int = 0
  var offset: Int64 = 0
  /// The bytes of the stream before this place, in all files.
  var position: Int64 = 0
  /// The time of the last line, in nanoseconds since 1970.
  var time: Int64 = 0

  private static let encodedSize: Int = 32

  /// Of a fixed size, so that one write replaces the stored ones.
  static func encode(_ cursors: [Cursor]) -> [UInt8] {
    cursors.flatMap { [Int64($0.file), $0.offset, $0.position, $0.time] }.flatMap { number in
      withUnsafeBytes(of: number.littleEndian, Array.init)
    }
  }

  /// Nil unless the bytes hold `count` cursors.
  static func decode(_ bytes: [UInt8], count: Int) -> [Cursor]? {
    guard bytes.count == count * encodedSize else { return nil }
    let numbers: [Int64] = stride(from: 0, to: bytes.count, by: 8).map { start in
      bytes.withUnsafeBytes { Int64(littleEndian: $0.loadUnaligned(fromByteOffset: start, as: Int64.self)) }
    }
    guard numbers.allSatisfy({ (0...Int64.max / 2).contains($0) }) else { return nil }
    return stride(from: 0, to: numbers.count, by: 4).map {
      Cursor(file: Int(numbers[$0]), offset: numbers[$0 + 1], position: numbers[$0 + 2], time: numbers[$0 + 3])
    }
  }
}
