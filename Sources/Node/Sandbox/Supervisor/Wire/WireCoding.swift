/// The encoding of everything that leaves the process: messages on the socket and records in the runtime directory.
///
/// A value is a list of fields, each a number (1…) with a value: an unsigned integer (variable length, 7 bits a byte,
/// least significant first) or a run of bytes with its length. Fields of unknown number are skipped, so a newer side
/// may add some; a missing field has its default. Nested values and lists are runs of bytes and repeated fields.
struct WireWriter {
  private(set) var bytes: [UInt8] = []

  mutating func reserve(_ count: Int) { bytes.reserveCapacity(count) }
  mutating func append(_ more: some Sequence<UInt8>) { bytes.append(contentsOf: more) }

  mutating func number(_ value: UInt64) {
    var rest = value
    while rest >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    bytes.append(UInt8(rest))
  }

  mutating func field(_ tag: Int, number value: UInt64) {
    key(tag, hasLength: false)
    number(value)
  }

  mutating func field(_ tag: Int, bytes value: some Collection<UInt8>) {
    key(tag, hasLength: true)
    number(UInt64(value.count))
    bytes += value
  }

  mutating func field(_ tag: Int, nesting value: some WireValue) {
    key(tag, hasLength: true)
    // The length is known when the value is there: room for one byte, which most need, is left for it.
    let start = bytes.count
    bytes.append(0)
    value.encode(to: &self)
    let length = bytes.count - start - 1
    if length < 0x80 {
      bytes[start] = UInt8(length)
    } else {
      var prefix = WireWriter()
      prefix.number(UInt64(length))
      bytes.replaceSubrange(start...start, with: prefix.bytes)
    }
  }

  private mutating func key(_ tag: Int, hasLength: Bool) {
    assert((1..<1 << 16).contains(tag), "a reader refuses the field number \(tag)")
    number(UInt64(tag) << 1 | (hasLength ? 1 : 0))
  }
}

/// What a message has under one field number.
enum WireContent {
  case missing
  case number(UInt64)
  case bytes(ArraySlice<UInt8>)

  func asNumber() throws(WireError) -> UInt64 {
    switch self {
    case .missing: 0
    case .number(let value): value
    case .bytes: throw WireError(problem: "bytes in place of a number")
    }
  }

  func asBytes() throws(WireError) -> ArraySlice<UInt8> {
    switch self {
    case .missing: []
    case .number: throw WireError(problem: "a number in place of bytes")
    case .bytes(let value): value
    }
  }
}

/// Bytes that are no value of the expected kind.
struct WireError: Error, Equatable, CustomStringConvertible {
  var problem: String
  var description: String { "malformed message: \(problem)" }
}

/// The fields of a value, decoded once.
struct WireReader {
  /// A field as it was found. It refers to the message by position, so that a list of fields holds no references: a
  /// thousand tasks' statistics are twenty thousand fields.
  private struct Field {
    var tag: Int
    /// Of a run of bytes the position of its end, of a number -1.
    var end: Int
    /// The number, or the position of the first byte.
    var value: UInt64
  }
  private let message: ArraySlice<UInt8>
  private var fields: [Field] = []

  /// Nesting is bounded by the types: a reader is made per nested value, and no type contains itself.
  init(_ bytes: ArraySlice<UInt8>) throws(WireError) {
    message = bytes
    fields.reserveCapacity(min(bytes.count / 2, 24))
    var at = bytes.startIndex
    while at < bytes.endIndex {
      let key = try Self.number(bytes, &at)
      guard key >> 1 > 0, key >> 1 < 1 << 16 else { throw WireError(problem: "field number \(key >> 1)") }
      let value = try Self.number(bytes, &at)
      if key & 1 == 0 {
        fields.append(Field(tag: Int(key >> 1), end: -1, value: value))
      } else {
        guard value <= UInt64(bytes.endIndex - at) else { throw WireError(problem: "a field longer than its message") }
        let end = at + Int(value)
        fields.append(Field(tag: Int(key >> 1), end: end, value: UInt64(at)))
        at = end
      }
    }
  }

  static func number(_ bytes: ArraySlice<UInt8>, _ at: inout Int) throws(WireError) -> UInt64 {
    var value: UInt64 = 0
    for shift in stride(from: UInt64(0), to: 64, by: 7) {
      guard at < bytes.endIndex else { throw WireError(problem: "ends inside a number") }
      let byte = bytes[at]
      at += 1
      if shift == 63 && byte > 1 { throw WireError(problem: "a number above 64 bits") }
      value |= UInt64(byte & 0x7f) << shift
      if byte & 0x80 == 0 { return value }
    }
    throw WireError(problem: "a number above 64 bits")
  }

  /// Of a field that came more than once, the last counts.
  func last(_ tag: Int) -> WireContent { fields.last { $0.tag == tag }.map(content) ?? .missing }

  func all(_ tag: Int) -> [WireContent] { fields.filter { $0.tag == tag }.map(content) }

  private func content(of field: Field) -> WireContent {
    assert(field.end <= message.endIndex, "the initialiser has checked the length of each field")
    return field.end < 0 ? .number(field.value) : .bytes(message[Int(field.value)..<field.end])
  }
}
