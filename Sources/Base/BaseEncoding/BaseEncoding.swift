/// The encodings of bytes as letters and digits of RFC 4648: base 64, base 32 and base 16.
///
/// Each is a namespace of its own with `encode` and `decode`; what they share is here.
struct DigitTable: Sendable {
  /// The digits by their value.
  let digits: [UInt8]
  /// The values by their digit; 255 for what is none.
  let values: [UInt8]
  /// How many bits a digit carries.
  let bits: Int
  /// How many digits stand for a whole number of bytes.
  let group: Int
  /// How many digits of an incomplete group stand for whole bytes.
  let partial: [Int]

  init(_ digits: String, bits: Int, group: Int, partial: [Int]) {
    self.digits = Array(digits.utf8)
    self.bits = bits
    self.group = group
    self.partial = partial
    var values = [UInt8](repeating: 255, count: 256)
    for (value, digit) in self.digits.enumerated() { values[Int(digit)] = UInt8(value) }
    self.values = values
  }

  /// Takes an array, as `decode` does: a loop over any collection is not specialised for callers in other modules.
  func encode(_ bytes: [UInt8], padded: Bool) -> [UInt8] {
    let triples = bits == 6 ? bytes.count / 3 : 0
    var out = encode(triples: triples, of: bytes.span, capacity: (bytes.count * 8 + bits - 1) / bits + group)
    var buffer: UInt32 = 0
    var filled = 0
    let mask = UInt32(1 << bits - 1)
    for byte in bytes[(triples * 3)...] {
      buffer = buffer << 8 | UInt32(byte)
      filled += 8
      while filled >= bits {
        filled -= bits
        out.append(digits[Int(buffer >> UInt32(filled) & mask)])
      }
    }
    if filled > 0 { out.append(digits[Int(buffer << UInt32(bits - filled) & mask)]) }
    while padded, out.count % group != 0 { out.append(UInt8(ascii: "=")) }
    return out
  }

  /// Logs and sessions travel in base 64, so its whole groups go three bytes at a time, and only the rest bit by bit.
  private func encode(triples: Int, of bytes: Span<UInt8>, capacity: Int) -> [UInt8] {
    precondition(triples * 4 <= capacity, "the digits do not fit")
    return [UInt8](unsafeUninitializedCapacity: capacity) { out, count in
      let digits = digits.span
      for triple in 0..<triples {
        let word = Int(bytes[triple &* 3]) << 16 | Int(bytes[triple &* 3 &+ 1]) << 8 | Int(bytes[triple &* 3 &+ 2])
        for place in 0..<4 { out[triple &* 4 &+ place] = digits[word &>> (18 &- 6 &* place) & 63] }
      }
      count = triples * 4
    }
  }

  /// The bytes of the whole groups of base 64 that come before the first byte that is no digit.
  private func decodeLeadingGroups(of text: Span<UInt8>) -> [UInt8] {
    [UInt8](unsafeUninitializedCapacity: text.count * bits / 8) { out, count in
      let values = values.span
      var groups = 0
      while bits == 6, groups < text.count / 4 {
        var word = 0
        var highBits: UInt8 = 0
        for place in 0..<4 {
          let value = values[Int(text[groups &* 4 &+ place])]
          word = word << 6 | Int(value)
          highBits |= value
        }
        guard highBits < 64 else { break }
        for place in 0..<3 { out[groups &* 3 &+ place] = UInt8(truncatingIfNeeded: word &>> (16 &- 8 &* place)) }
        groups &+= 1
      }
      count = groups * 3
    }
  }

  func decode(_ text: [UInt8], padded: Bool) throws(IllegalDigit) -> [UInt8] {
    var out = decodeLeadingGroups(of: text.span)
    var buffer: UInt32 = 0
    var filled = 0
    var count = out.count / 3 * 4
    var padding = 0
    var offset = count - 1
    for byte in text[count...] {
      offset += 1
      if byte == 0x0A || byte == 0x0D { continue }
      if padding > 0 {
        // The padding fills the group, and nothing follows it.
        guard byte == UInt8(ascii: "="), (count + padding) % group != 0 else { throw IllegalDigit(offset: offset) }
        padding += 1
        continue
      }
      if byte == UInt8(ascii: "="), padded, partial.contains(count % group) {
        padding = 1
        continue
      }
      let value = values[Int(byte)]
      guard value != 255 else { throw IllegalDigit(offset: offset) }
      buffer = buffer << UInt32(bits) | UInt32(value)
      filled += bits
      count += 1
      if filled >= 8 {
        filled -= 8
        out.append(UInt8(truncatingIfNeeded: buffer >> UInt32(filled)))
      }
    }
    let left = (count + padding) % group
    if left != 0 {
      if padding > 0 { throw IllegalDigit(offset: offset + 1) }
      if padded || !partial.contains(left) { throw IllegalDigit(offset: padded ? offset + 1 - left : offset + 1) }
    }
    return out
  }
}

/// A text is not what its encoding allows.
public struct IllegalDigit: Error, Hashable, Sendable {
  /// The offset in bytes of what is wrong; the length of the text when something is missing at its end.
  public let offset: Int
}

/// Base 64 (RFC 4648 §4 and §5).
public enum Base64 {
  /// Which characters stand for 62 and 63.
  public enum Alphabet: Sendable {
    /// `+` and `/` (§4).
    case standard
    /// `-` and `_`, for URLs and file names (§5).
    case url
  }

  private static let letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
  private static let standard = DigitTable(letters + "+/", bits: 6, group: 4, partial: [2, 3])
  private static let url = DigitTable(letters + "-_", bits: 6, group: 4, partial: [2, 3])

  private static func table(_ alphabet: Alphabet) -> DigitTable { alphabet == .url ? url : standard }

  /// The digits of some bytes, in one line.
  /// - Parameter padded: whether `=` fills the last group of four.
  public static func encode(
    _ bytes: some Collection<UInt8>, _ alphabet: Alphabet = .standard, padded: Bool = true
  ) -> [UInt8] {
    table(alphabet).encode(Array(bytes), padded: padded)
  }

  /// The same as a string.
  public static func text(
    _ bytes: some Collection<UInt8>, _ alphabet: Alphabet = .standard, padded: Bool = true
  ) -> String {
    String(decoding: encode(bytes, alphabet, padded: padded), as: UTF8.self)
  }

  /// The bytes that a text stands for. Line ends in it are passed over.
  /// - Parameter padded: whether the last group of four must be filled by `=`; if not, there must be none.
  /// - Throws: `IllegalDigit` at the first byte that can't be there.
  public static func decode(
    _ text: some Collection<UInt8>, _ alphabet: Alphabet = .standard, padded: Bool = true
  ) throws(IllegalDigit) -> [UInt8] {
    try table(alphabet).decode(Array(text), padded: padded)
  }
}

/// Base 32 (RFC 4648 §6), padded.
public enum Base32 {
  private static let table = DigitTable(
    "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", bits: 5, group: 8, partial: [2, 4, 5, 7])

  /// The digits of some bytes, in one line.
  public static func encode(_ bytes: some Collection<UInt8>) -> [UInt8] { table.encode(Array(bytes), padded: true) }

  /// The bytes that a text stands for. Line ends in it are passed over.
  /// - Throws: `IllegalDigit` at the first byte that can't be there.
  public static func decode(_ text: some Collection<UInt8>) throws(IllegalDigit) -> [UInt8] {
    try table.decode(Array(text), padded: true)
  }
}

/// Base 16, which is hexadecimal (RFC 4648 §8): two digits a byte.
public enum Base16 {
  /// Lower-case digits.
  public static func encode(_ bytes: some Collection<UInt8>) -> [UInt8] {
    var out: [UInt8] = []
    out.reserveCapacity(bytes.count * 2)
    for byte in bytes {
      out.append(digit(byte >> 4))
      out.append(digit(byte & 15))
    }
    return out
  }

  /// The same as a string.
  public static func text(_ bytes: some Collection<UInt8>) -> String {
    String(decoding: encode(bytes), as: UTF8.self)
  }

  /// The bytes that digits of either case stand for; nil for an odd number of digits and for anything that is none.
  public static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
    var out: [UInt8] = []
    out.reserveCapacity(text.count / 2)
    var high: UInt8?
    for byte in text {
      guard let value = value(byte) else { return nil }
      if let first = high {
        out.append(first << 4 | value)
        high = nil
      } else {
        high = value
      }
    }
    return high == nil ? out : nil
  }

  /// The lower-case digit of a value below 16.
  @inlinable public static func digit(_ value: UInt8) -> UInt8 { value < 10 ? 0x30 + value : 0x57 + value }

  /// The value of a digit of either case.
  @inlinable public static func value(_ digit: UInt8) -> UInt8? {
    switch digit {
    case 0x30...0x39: digit - 0x30
    case 0x41...0x46: digit - 0x41 + 10
    case 0x61...0x66: digit - 0x61 + 10
    default: nil
    }
  }
}

/// A number's digits after as many zeros as make them `count`.
package func zeroPadded(_ number: some BinaryInteger, to count: Int, radix: Int = 10) -> String {
  let digits: String = String(number, radix: radix)
  return String(repeating: "0", count: max(count - digits.utf8.count, 0)) + digits
}
