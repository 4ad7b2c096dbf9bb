internal import BaseEncoding

/// Writes JSON text. Strings are written as they are but for what RFC 8259 §7 wants escaped.
public struct JSONWriter: FieldVisitor, Sendable {
  var text = TextBuffer()
  private let pretty: Bool
  private var depth = 0
  /// Whether the next element of the innermost list or object needs a comma before it.
  private var needsComma = false

  /// An empty text.
  public init(pretty: Bool = false) { self.pretty = pretty }

  /// A writer that holds `pieceBytes` at most. When there is more, it hands what it holds to `take`, and `bytes()` has only the rest.
  /// - Parameter take: returns false to abandon the text.
  public init(pretty: Bool, pieceBytes: Int, take: @escaping @Sendable ([UInt8]) -> Bool) {
    precondition(pieceBytes > 0, "a piece has no room")
    self.pretty = pretty
    text.full.outlet = (pieceBytes, take)
  }

  /// Whether the text is no longer wanted. Whoever writes a list then stops early. It is final after `bytes()`.
  public var isAbandoned: Bool { text.full.isAbandoned }

  /// What was written.
  public mutating func bytes() -> [UInt8] { text.bytes() }

  /// The member `name`, with the comma before it if it needs one. It is compiled once per field type, not once per field.
  @inlinable @inline(never) public mutating func field<T: FieldValue>(
    _ tag: Int, _ name: StaticString, _ value: inout T, _ options: FieldOptions
  ) {
    if options.contains(.binaryOnly) { return }
    if options.contains(.omitEmpty) && value.isZero { return }
    writeKey(name)
    if T.isCollection && !options.contains(.emptyCollection) && value.isZero {
      writeNull()
    } else {
      value.write(to: &self)
    }
  }

  /// The key of a field, with the comma before it.
  @usableFromInline mutating func writeKey(_ name: StaticString) {
    // Names of fields are ASCII letters and digits: nothing to escape.
    if pretty {
      separate()
      text.append(key: name, comma: false)
      text.append(0x20)
    } else {
      text.append(key: name, comma: needsComma)
      needsComma = true
    }
  }

  /// Whether there are no spaces and line breaks between the parts.
  public var isCompact: Bool { !pretty }

  /// Members of the innermost object that were written before, by a writer of their own: keys and values with commas
  /// between them. For a compact writer.
  public mutating func append(members: [UInt8]) {
    if members.isEmpty { return }
    separate()
    text.append(members.span)
  }

  /// The key of a member that no field list names.
  public mutating func key(_ name: String) {
    separate()
    write(name)
    endKey()
  }

  /// What stands between a key and its value.
  mutating func endKey() {
    text.append(0x3A)
    if pretty { text.append(0x20) }
  }

  /// Before each element of a list; `field` and `key` do it for members of objects.
  public mutating func separate() {
    if needsComma { text.append(0x2C) } else { needsComma = true }
    if pretty { newline() }
  }

  /// `{`; members follow through `field` or `key`.
  public mutating func beginObject() { open(0x7B) }
  /// `}` of the innermost object.
  public mutating func endObject() { close(0x7D) }
  /// `[`; each element needs `separate()` before it.
  public mutating func beginArray() { open(0x5B) }
  /// `]` of the innermost list.
  public mutating func endArray() { close(0x5D) }

  private mutating func open(_ bracket: UInt8) {
    text.append(bracket)
    needsComma = false
    depth += 1
  }

  private mutating func close(_ bracket: UInt8) {
    depth -= 1
    if pretty && needsComma { newline() }
    text.append(bracket)
    needsComma = true
  }

  private mutating func newline() {
    text.append(0x0A)
    for _ in 0..<(4 * depth) { text.append(0x20) }
  }

  /// How many bytes there are.
  @usableFromInline var count: Int { text.count }

  /// Makes room for a long list of which the first `share` of `count` elements stand from `start` on. Growing by doubling
  /// touches every page of its text twice. Never by less than doubling, or lists in lists would grow in small steps.
  @usableFromInline mutating func reserve(start: Int, share: Int, of count: Int) {
    let size = start + (text.count - start) / share * (count + count / 16)
    if size / 2 > text.reserved { text.reserve(size) }
  }

  /// A list of the elements that `next` returns, about `count` of them. Each is encoded before the next one is made.
  ///
  /// Not inlinable: a specialised caller would bypass the field list that was compiled for this writer (see `Record`).
  public mutating func writeList<Element: FieldValue>(count expected: Int, next: () -> Element?) {
    beginArray()
    let start: Int = count
    var written: Int = 0
    while !isAbandoned, let element = next() {
      separate()
      element.write(to: &self)
      written += 1
      if written == 32 { reserve(start: start, share: 32, of: expected) }
    }
    endArray()
  }

  /// `null`.
  public mutating func writeNull() { text.append("null") }

  /// `true` or `false`.
  public mutating func write(_ value: Bool) { text.append(value ? "true" : "false") }

  /// A whole number in decimal.
  public mutating func write(_ value: Int64) {
    if value < 0 { text.append(0x2D) }
    text.append(decimal: value.magnitude)
  }

  /// A whole number in decimal.
  public mutating func write(_ value: UInt64) { text.append(decimal: value) }

  /// The shortest text that reads back as the same number; whole numbers without a fraction. JSON has no infinity and
  /// no NaN: they become `null`.
  public mutating func write(_ value: Double) {
    if !value.isFinite {
      writeNull()
    } else if value == value.rounded(.towardZero) && value.magnitude < 9_007_199_254_740_992 {
      write(Int64(value))
    } else {
      text.append(value.description.utf8Span.span)
    }
  }

  /// A text in quotes, escaped where RFC 8259 §7 wants it.
  public mutating func write(_ value: String) {
    // Unlike `utf8Span`, this is inlined and does not retain the string.
    if value.utf8.withContiguousStorageIfAvailable({ write(utf8: $0.span) }) == nil { write(utf8: value.utf8Span.span) }
  }

  /// A text in quotes. The caller knows that nothing in it needs an escape.
  mutating func write(plain bytes: borrowing [UInt8]) {
    text.append(0x22)
    text.append(bytes.span)
    text.append(0x22)
  }

  mutating func write(utf8 bytes: Span<UInt8>) {
    if text.append(shortAndPlain: bytes) { return }
    text.append(0x22)
    escape(bytes)
    text.append(0x22)
  }

  static func needsEscape(_ byte: UInt8) -> Bool { byte < 0x20 || byte == 0x22 || byte == 0x5C }

  /// Copies the stretches between what needs an escape.
  private mutating func escape(_ bytes: Span<UInt8>) {
    var start = 0
    for index in bytes.indices where JSONWriter.needsEscape(bytes[index]) {
      text.append(bytes.extracting(start..<index))
      start = index + 1
      let byte = bytes[index]
      switch byte {
      case 0x0A: text.append("\\n")
      case 0x0D: text.append("\\r")
      case 0x09: text.append("\\t")
      case 0x08: text.append("\\b")
      case 0x0C: text.append("\\f")
      case 0..<0x20:
        text.append("\\u00")
        text.append(0x30 + (byte >> 4))
        text.append(Base16.digit(byte & 15))
      default:
        text.append(0x5C)
        text.append(byte)
      }
    }
    text.append(bytes.extracting(start...))
  }
}
