/// A value with numbered fields. Its one list of them both writes and reads it:
///
///     mutating func fields(_ list: inout WireFields) {
///       list.field(1, &name)
///       list.field(2, &arguments)
///     }
///
/// Writing runs the list on a copy of the value, and reading runs it on `blank`.
protocol WireValue: WireElement {
  /// Any value: reading replaces each listed field.
  static var blank: Self { get }
  mutating func fields(_ list: inout WireFields)
}

/// An enumeration whose cases are told apart by a number.
protocol WireChoice {
  /// Each case once, with any associated values.
  static var cases: [Self] { get }
  var code: UInt64 { get }
}

/// One pass over the fields of a value, which either writes or reads them.
struct WireFields {
  fileprivate var writer: WireWriter = WireWriter()
  /// Nil when writing.
  fileprivate let reader: WireReader?
  /// The first failure. It is thrown after the pass, so that lists need no `try`.
  fileprivate var failure: WireError?

  /// Writes `value` and returns it, or returns what is read in its place.
  mutating func value<Value: WireField>(_ tag: Int, _ value: Value) -> Value {
    guard let reader else {
      value.write(tag, to: &writer)
      return value
    }

    do { return try Value.read(tag, from: reader) } catch {
      refuse("field \(tag): \(error.problem)")
      return value
    }
  }

  /// The same for a field that is left out when it has the value `usual`.
  mutating func value<Value: WireElement & Equatable>(_ tag: Int, _ value: Value, omitting usual: Value) -> Value {
    let unusual: Value? = value == usual ? nil : value
    return self.value(tag, unusual) ?? usual
  }

  mutating func field(_ tag: Int, _ property: inout some WireField) { property = value(tag, property) }

  /// A field that is left out when it is false.
  mutating func flag(_ tag: Int, _ property: inout Bool) { property = value(tag, property, omitting: false) }

  /// A list that may be nil. The field `presence` tells nil from empty.
  mutating func field<Element: WireElement>(_ tag: Int, _ property: inout [Element]?, presence: Int) {
    let isPresent = value(presence, property != nil)
    property = isPresent ? value(tag, property ?? []) : nil
  }

  /// A dictionary as two fields that alternate, in the order of the keys.
  mutating func field(keys: Int, values: Int, _ property: inout [String: String]) {
    guard reader == nil else {
      property = Dictionary(zip(value(keys, [String]()), value(values, [String]()))) { _, last in last }
      return
    }

    for (key, text) in property.sorted(by: { $0.key < $1.key }) {
      key.write(keys, to: &writer)
      text.write(values, to: &writer)
    }
  }

  /// The case of an enumeration. The caller lists its associated values next.
  mutating func choice(_ tag: Int, _ property: inout some WireChoice) {
    choose(&property, by: value(tag, property.code))
  }

  mutating func choose<Choice: WireChoice>(_ property: inout Choice, by code: UInt64) {
    if property.code == code { return }
    guard let found = Choice.cases.first(where: { $0.code == code }) else { return refuse("unknown kind \(code)") }
    property = found
  }

  mutating func refuse(_ problem: String) {
    assert(reader != nil, "every value can be written, but this one has \(problem)")
    failure = failure ?? WireError(problem: problem)
  }
}

extension WireValue {
  var encoded: [UInt8] {
    var writer = WireWriter()
    encode(to: &writer)
    return writer.bytes
  }

  init(decoding bytes: [UInt8]) throws(WireError) { self = try .read(.bytes(bytes[...])) }

  func encode(to writer: inout WireWriter) {
    var copy = self
    var list = WireFields(reader: nil)

    // Swapped, because a second reference to the bytes would copy them.
    swap(&list.writer, &writer)
    copy.fields(&list)
    swap(&list.writer, &writer)
  }

  func write(_ tag: Int, to writer: inout WireWriter) { writer.field(tag, nesting: self) }

  static func read(_ content: WireContent) throws(WireError) -> Self {
    if case .missing = content { throw WireError(problem: "missing") }

    var value = blank
    var list = WireFields(reader: try WireReader(try content.asBytes()))
    value.fields(&list)
    if let failure = list.failure { throw failure }
    return value
  }
}
