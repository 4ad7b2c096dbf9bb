internal import Codec

/// A duration that JSON writes as text, empty for zero, and reads as text or as nanoseconds.
private struct TextDuration: FieldValue {
  var value: Nanoseconds
  /// If set, JSON writes nanoseconds instead, and these for zero.
  var standard: Nanoseconds?

  static var zeroValue: TextDuration { TextDuration(value: .zero) }
  static var wire: WireType { .varint }
  var isZero: Bool { value.isZero }
  var tree: FieldTree { value.tree }

  func write(to writer: inout JSONWriter) {
    guard let standard else { return (isZero ? "" : value.description).write(to: &writer) }
    (isZero ? standard : value).write(to: &writer)
  }

  func write(to writer: inout BinaryWriter) { value.write(to: &writer) }
  mutating func read(from reader: inout BinaryReader) { value.read(from: &reader) }

  mutating func read(from reader: inout JSONReader, at index: Int) {
    var given: JSONValue = .null
    given.read(from: &reader, at: index)
    if given != .string("") { value.read(from: &reader, at: index) }
    if value == standard { value = .zero }
  }
}

/// The text of a duration, which JSON may also give as nanoseconds.
private struct DurationText: FieldValue {
  var text: String

  static var zeroValue: DurationText { DurationText(text: "") }
  static var wire: WireType { String.wire }
  var isZero: Bool { text.isEmpty }
  var tree: FieldTree { text.tree }

  func write(to writer: inout JSONWriter) { text.write(to: &writer) }
  func write(to writer: inout BinaryWriter) { text.write(to: &writer) }
  mutating func read(from reader: inout BinaryReader) { text.read(from: &reader) }

  mutating func read(from reader: inout JSONReader, at index: Int) {
    var given: JSONValue = .null
    given.read(from: &reader, at: index)
    if given == .null || given.stringValue != nil { return text.read(from: &reader, at: index) }
    var value: Nanoseconds = .zero
    value.read(from: &reader, at: index)
    text = value.description
  }
}

extension FieldVisitor {
  /// A field for a duration that is kept as text, and read as text or as nanoseconds.
  mutating func textDuration(_ tag: Int, _ name: StaticString, _ value: inout String) {
    var duration: DurationText = DurationText(text: value)
    field(tag, name, &duration)
    value = duration.text
  }

  /// A field for a duration that the API shows as text, such as `10m0s`.
  mutating func textDuration(_ tag: Int, _ name: StaticString, _ value: inout Nanoseconds) {
    var text = TextDuration(value: value)
    field(tag, name, &text)
    value = text.value
  }

  /// A field for a duration that is read in the same way and shown as nanoseconds. Its default is stored as zero.
  mutating func duration(_ tag: Int, _ name: StaticString, _ value: inout Nanoseconds, default standard: Nanoseconds) {
    var text: TextDuration = TextDuration(value: value, standard: standard)
    field(tag, name, &text)
    value = text.value
  }
}
