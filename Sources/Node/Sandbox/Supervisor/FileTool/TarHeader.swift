/// The header of one entry in GNU's tar format, as far as `alloc cp` needs it. Pure; the bytes may be anything.
package struct TarHeader: Equatable {
  /// The `typeflag`.
  enum Kind: UInt8 {
    case file = 0x30
    case symbolicLink = 0x32
    case directory = 0x35
    /// It stands for every kind that is not copied.
    case pipe = 0x36
    /// Its data is the next entry's link target.
    case longTarget = 0x4b
    /// Its data is the next entry's path.
    case longPath = 0x4c
  }

  static let blockBytes: Int = 512

  private static let pathField: Range<Int> = 0..<100
  private static let modeField: Range<Int> = 100..<108
  private static let sizeField: Range<Int> = 124..<136
  private static let timeField: Range<Int> = 136..<148
  private static let checksumField: Range<Int> = 148..<156
  private static let kindField: Int = 156
  private static let targetField: Range<Int> = 157..<257
  private static let magicField: Range<Int> = 257..<265
  /// Set in the first byte of a number that is binary, being too large for octal digits.
  private static let binaryMark: UInt8 = 0x80

  var kind: Kind
  var path: [UInt8]
  var target: [UInt8] = []
  var permissions: UInt32 = 0
  var size: Int64 = 0
  /// Seconds since 1970.
  var modified: Int64 = 0

  /// The zeros that follow data of this size.
  static func padding(after size: Int64) -> Int { (blockBytes - Int(size % Int64(blockBytes))) % blockBytes }

  /// Its block, after the entries that a long path or target needs.
  var encoded: [UInt8] {
    var bytes: [UInt8] = []
    for (kind, text) in [(Kind.longTarget, target), (.longPath, path)] where text.count >= Self.pathField.count {
      let size: Int64 = Int64(text.count + 1)
      bytes += TarHeader(kind: kind, path: Array("././@LongLink".utf8), size: size).block
      bytes += text + [UInt8](repeating: 0, count: 1 + Self.padding(after: size))
    }
    return bytes + block
  }

  private var block: [UInt8] {
    var block: [UInt8] = .init(repeating: 0, count: Self.blockBytes)
    func put(_ bytes: [UInt8], in field: Range<Int>) {
      for (index, byte) in zip(field, bytes) { block[index] = byte }
    }

    put(path, in: Self.pathField)
    put(target, in: Self.targetField)
    put(Array("ustar  ".utf8), in: Self.magicField)
    block[Self.kindField] = kind.rawValue
    put(Self.digits(Int64(permissions), width: Self.modeField.count), in: Self.modeField)
    put(Self.digits(size, width: Self.sizeField.count), in: Self.sizeField)
    put(Self.digits(modified, width: Self.timeField.count), in: Self.timeField)
    put(Self.digits(Self.checksum(block), width: Self.checksumField.count), in: Self.checksumField)
    return block
  }

  package static func digits(_ number: Int64, width: Int) -> [UInt8] {
    let octal: [UInt8] = Array(String(max(number, 0), radix: 8).utf8)
    if octal.count < width { return [UInt8](repeating: UInt8(ascii: "0"), count: width - 1 - octal.count) + octal }

    let binary: [UInt8] = (0..<width - 1).reversed().map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    return [binaryMark] + binary
  }

  private static func number(_ field: ArraySlice<UInt8>) -> Int64? {
    if field.first == binaryMark {
      let value: UInt128 = field.dropFirst().reduce(0) { $0 << 8 | UInt128($1) }
      return Int64(exactly: value)
    }
    let digits: ArraySlice<UInt8> = field.drop { $0 == UInt8(ascii: " ") }.prefix { $0 > UInt8(ascii: " ") }
    return UInt64(String(decoding: digits, as: UTF8.self), radix: 8).flatMap { Int64(exactly: $0) }
  }

  /// The sum of all bytes, with spaces in its own place.
  private static func checksum(_ block: [UInt8]) -> Int64 {
    block.indices.reduce(0) { $0 + Int64(checksumField.contains($1) ? UInt8(ascii: " ") : block[$1]) }
  }
}

extension TarHeader {
  /// Nil for a block that is damaged, or of another kind.
  init?(decoding block: [UInt8]) {
    guard block.count == Self.blockBytes, Self.number(block[Self.checksumField]) == Self.checksum(block),
      let kind = Kind(rawValue: block[Self.kindField]), let mode = Self.number(block[Self.modeField]),
      let size = Self.number(block[Self.sizeField]), let modified = Self.number(block[Self.timeField])
    else { return nil }

    self.init(
      kind: kind, path: Array(block[Self.pathField].prefix { $0 != 0 }),
      target: Array(block[Self.targetField].prefix { $0 != 0 }), permissions: UInt32(mode & 0o777), size: size,
      modified: modified)
  }
}
