internal import BaseEncoding

/// Text that grows at its end by pieces of a few bytes. They gather in a fixed part inside the value, where another byte
/// costs little more than storing it, and go to the array some hundred at a time: the array asks at each call whether it is
/// shared and whether it has room, which for the pieces of JSON costs more than the bytes.
///
/// Storing in the fixed part is unchecked (`put`). What makes it safe: each method first calls `makeRoom` with no less than
/// it then puts there.
struct TextBuffer: Sendable {
  private static var capacity: Int { 1024 }

  var full = TextStore()
  private var part = InlineArray<1024, UInt8>(repeating: 0)
  private var used = 0

  /// How many bytes there are.
  var count: Int { full.bytes.count + used }

  /// Sets memory aside for so many bytes in all.
  mutating func reserve(_ size: Int) { full.reserveCapacity(size) }

  /// How many bytes fit before the text has to move.
  var reserved: Int { full.bytes.capacity }

  /// The whole text. Mutating, because a copy that gathers its rest would first copy all of it.
  mutating func bytes() -> [UInt8] {
    flush()
    return full.bytes
  }

  private mutating func flush() {
    part.span.extracting(0..<used).withUnsafeBufferPointer { full.append(contentsOf: $0) }
    used = 0
  }

  /// Makes sure that `size` more bytes fit into the fixed part.
  @inline(__always) private mutating func makeRoom(_ size: Int) {
    if used &+ size <= TextBuffer.capacity { return }
    precondition(size <= TextBuffer.capacity, "a piece is longer than the part that it is to go to")
    flush()
  }

  /// One byte for which there is room.
  @inline(__always) private mutating func put(_ byte: UInt8) {
    part[unchecked: used] = byte
    used &+= 1
  }

  /// Bytes for which there is room.
  @inline(__always) private mutating func put(_ text: Span<UInt8>) {
    let start = used
    for index in 0..<text.count { part[unchecked: start &+ index] = text[unchecked: index] }
    used = start &+ text.count
  }

  /// One byte.
  @inline(__always) mutating func append(_ byte: UInt8) {
    makeRoom(1)
    put(byte)
  }

  /// A text of the program's own.
  @inline(__always) mutating func append(_ text: StaticString) {
    text.withUTF8Buffer { append($0.span) }
  }

  /// Bytes as they are.
  mutating func append(_ text: Span<UInt8>) {
    if text.count > TextBuffer.capacity / 2 {
      flush()
      text.withUnsafeBufferPointer { full.append(contentsOf: $0) }
    } else {
      makeRoom(text.count)
      put(text)
    }
  }

  /// `"name":`, with a comma before it if `comma` says so. Nothing in the name is escaped.
  mutating func append(key name: StaticString, comma: Bool) {
    name.withUTF8Buffer {
      makeRoom($0.count + 4)
      if comma { put(0x2C) }
      put(0x22)
      put($0.span)
      put(0x22)
      put(0x3A)
    }
  }

  /// The text in quotes, if it is short and has nothing that JSON wants escaped; otherwise nothing.
  /// - Returns: whether it was written.
  mutating func append(shortAndPlain text: Span<UInt8>) -> Bool {
    if text.count > TextBuffer.capacity / 2 { return false }
    makeRoom(text.count + 2)
    let start = used
    put(0x22)
    // One look at each byte, without leaving early: that way the loop can take many at a time.
    var plain = true
    let first = used
    for index in 0..<text.count {
      let byte = text[unchecked: index]
      plain = plain && !JSONWriter.needsEscape(byte)
      part[unchecked: first &+ index] = byte
    }
    used = first &+ text.count
    put(0x22)
    if !plain { used = start }
    return plain
  }

  /// A whole number in decimal, with zeros before it up to `width` digits, at most twenty.
  mutating func append(decimal value: UInt64, width: Int = 1) {
    // The largest number has twenty digits.
    makeRoom(20)
    if value < 10, width == 1 { return put(0x30 + UInt8(truncatingIfNeeded: value)) }
    var digits = 1
    var limit: UInt64 = 10
    while digits < 20, value >= limit {
      digits += 1
      if digits < 20 { limit *= 10 }
    }
    for _ in digits..<max(digits, min(width, 20)) { put(0x30) }
    var rest = value
    var place = used &+ digits
    used = place
    while rest >= 100 {
      let pair = UInt8(truncatingIfNeeded: rest % 100)
      rest /= 100
      place &-= 2
      part[unchecked: place] = 0x30 + pair / 10
      part[unchecked: place &+ 1] = 0x30 + pair % 10
    }
    if rest >= 10 { part[unchecked: place &- 2] = 0x30 + UInt8(truncatingIfNeeded: rest / 10) }
    part[unchecked: place &- 1] = 0x30 + UInt8(truncatingIfNeeded: rest % 10)
  }

  /// The last two digits of a number, as dates have them, and `separator` behind them.
  @inline(__always) mutating func append(twoDigits value: Int64, _ separator: UInt8) {
    makeRoom(3)
    put(0x30 + UInt8(truncatingIfNeeded: value / 10 % 10))
    put(0x30 + UInt8(truncatingIfNeeded: value % 10))
    put(separator)
  }

  /// Eight bytes as sixteen lower case hexadecimal digits, with a hyphen before the digits of each byte whose number is in
  /// `hyphens`.
  @inline(__always) mutating func append(hexadecimal word: UInt64, hyphens: (Int, Int)) {
    makeRoom(18)
    for position in 0..<8 {
      let byte = UInt8(truncatingIfNeeded: word >> UInt64(8 * (7 - position)))
      if position == hyphens.0 || position == hyphens.1 { put(0x2D) }
      put(Base16.digit(byte >> 4))
      put(Base16.digit(byte & 15))
    }
  }
}
