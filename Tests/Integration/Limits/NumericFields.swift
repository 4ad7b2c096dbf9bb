import Codec

/// Finds and sets the numbers of any record by its field list, also in parts that it does not have yet.
struct NumericFields: FieldVisitor {
  static var fillsFields: Bool { true }

  private var path: String = ""
  /// The field to set; nil to find all.
  private var change: (path: String, number: Int64)?
  private var found: [String] = []
  private var enclosing: [ObjectIdentifier] = []

  /// The paths of all numbers, durations and times, such as `/Job/TaskGroups/Count`.
  static func paths<Value: FieldValue>(in value: Value) -> [String] {
    var (fields, value) = (NumericFields(), value)
    fields.walk(&value)
    return fields.found
  }

  /// The value with one field set, in the first element of each list. An unsigned field gets the number's bits.
  static func setting<Value: FieldValue>(_ path: String, to number: Int64, in value: Value) -> Value {
    var (fields, value) = (NumericFields(), value)
    fields.change = (path, number)
    fields.walk(&value)
    return value
  }

  mutating func field<T: FieldValue>(_ tag: Int, _ name: StaticString, _ value: inout T, _ options: FieldOptions) {
    let outer: String = path
    defer { path = outer }
    path += "/\(name)"
    if let change, !(change.path + "/").utf8.starts(with: (path + "/").utf8) { return }
    walk(&value)
  }

  fileprivate mutating func walk<T: FieldValue>(_ value: inout T) {
    if T.self is any Container.Type, var container = value as? any Container {
      container.walkFirst(&self)
      value = container as? T ?? value
    } else if var record = value as? any Record {
      guard !enclosing.contains(ObjectIdentifier(T.self)) else { return }
      enclosing.append(ObjectIdentifier(T.self))
      record.visit(&self)
      enclosing.removeLast()
      value = record as? T ?? value
    } else if let number: T = Self.value(change?.number ?? 1) {
      found.append(path)
      value = number
    }
  }

  private static func value<T: FieldValue>(_ number: Int64) -> T? {
    if T.self == UInt64.self { return UInt64(bitPattern: number) as? T }
    if T.self == Timestamp.self { return Timestamp(nanoseconds: number) as? T }
    return try? JSON.decode(T.self, from: Array("\(number)".utf8))
  }
}

private protocol Container {
  /// Walks the first element, which is made if there is none.
  mutating func walkFirst(_ fields: inout NumericFields)
}

extension Optional: Container where Wrapped: FieldValue {
  fileprivate mutating func walkFirst(_ fields: inout NumericFields) {
    var element: Wrapped = self ?? .zeroValue
    fields.walk(&element)
    self = element
  }
}

extension Indirect: Container {
  fileprivate mutating func walkFirst(_ fields: inout NumericFields) { wrappedValue.walkFirst(&fields) }
}

extension Array: Container where Element: FieldValue {
  fileprivate mutating func walkFirst(_ fields: inout NumericFields) {
    if isEmpty { append(.zeroValue) }
    fields.walk(&self[0])
  }
}

extension Dictionary: Container where Key == String, Value: FieldValue {
  fileprivate mutating func walkFirst(_ fields: inout NumericFields) {
    fields.walk(&self[keys.min() ?? "main", default: .zeroValue])
  }
}
