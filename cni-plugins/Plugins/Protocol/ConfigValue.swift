package import Codec
package import Net

/// A place in a JSON document. Its accessors return nil for what is absent or null, and name the place in their errors.
package struct ConfigValue: Sendable {
  package let json: JSONValue
  package let path: String

  package init(_ json: JSONValue, path: String = "") {
    self.json = json
    self.path = path
  }

  /// Parses a JSON object. `name` says in errors what it is.
  package init(parsing bytes: [UInt8], name: String) throws(CNIError) {
    do { self.init(try JSON.decode(JSONValue.self, from: bytes)) } catch {
      throw CNIError(.undecodable, "\(name) is not valid JSON: \(error)")
    }
    guard json.objectValue != nil else { throw CNIError(.undecodable, "\(name) is not a JSON object") }
  }

  package var isPresent: Bool { json != .null }

  /// A member. As in plugins written in Go, a key that differs only in case is accepted.
  package subscript(key: String) -> ConfigValue {
    let value = json[key] ?? json.objectValue?.members.first { $0.key.lowercased() == key.lowercased() }?.value
    return ConfigValue(value ?? .null, path: path.isEmpty ? key : "\(path).\(key)")
  }

  package func invalid(_ expectation: String) -> CNIError {
    let found = isPresent ? "is \(excerpt(JSON.encode(json), limit: 120))" : "is missing"
    return CNIError(.invalidConfiguration, "\"\(path)\" \(found): expected \(expectation)")
  }

  package func unsupported(_ advice: String) -> CNIError {
    CNIError(.unsupportedField, "\"\(path)\": \(excerpt(JSON.encode(json), limit: 120)) is not supported: \(advice)")
  }

  private func convert<Value>(_ expectation: String, _ transform: (JSONValue) -> Value?) throws(CNIError) -> Value? {
    guard isPresent else { return nil }
    guard let value = transform(json) else { throw invalid(expectation) }
    return value
  }

  /// Parses a string; an empty one counts as absent.
  package func parse<Value>(_ expectation: String, _ transform: (String) -> Value?) throws(CNIError) -> Value? {
    if json == "" { return nil }
    return try convert(expectation) { $0.stringValue.flatMap { $0.utf8.contains(0) ? nil : transform($0) } }
  }

  package func string() throws(CNIError) -> String? { try parse("a string") { $0 } }

  package func bool() throws(CNIError) -> Bool? { try convert("true or false") { $0.boolValue } }

  package func integer(in range: ClosedRange<Int>) throws(CNIError) -> Int? {
    try convert("a number from \(range.lowerBound) to \(range.upperBound)") { value in
      value.integer(in: range)
    }
  }

  package func address() throws(CNIError) -> IPAddress? { try parse("an IP address") { IPAddress($0) } }

  package func network() throws(CNIError) -> IPNetwork {
    let expectation = "CIDR notation such as \"10.22.0.0/16\""
    guard let network = try parse(expectation, { IPNetwork($0) }) else { throw invalid(expectation) }
    return network
  }

  /// The elements of a list, which may be absent.
  package func map<Value>(_ transform: (ConfigValue) throws(CNIError) -> Value) throws(CNIError) -> [Value] {
    var values: [Value] = []
    for (index, element) in (try convert("a list") { $0.arrayValue } ?? []).enumerated() {
      values.append(try transform(ConfigValue(element, path: "\(path)[\(index)]")))
    }
    return values
  }

  package func strings() throws(CNIError) -> [String] {
    try map { element throws(CNIError) in try element.string() ?? "" }
  }
}

extension JSONValue {
  /// An object without the members that are nil.
  package static func members(_ members: KeyValuePairs<String, JSONValue?>) -> JSONValue {
    var object = JSONObject()
    for (key, value) in members { object[key] = value }
    return .object(object)
  }

  /// A value's description; nil for nil and for an empty one.
  package static func text(_ value: (some CustomStringConvertible)?) -> JSONValue? {
    value.flatMap { $0.description.isEmpty ? nil : .string($0.description) }
  }

  package static func number(_ value: (some BinaryInteger)?) -> JSONValue? { value.map { .int(Int64(clamping: $0)) } }

  /// A list; nil for an empty one.
  package static func list(_ elements: [JSONValue]) -> JSONValue? { elements.isEmpty ? nil : .array(elements) }

  /// This object with a member set or removed.
  package func setting(_ key: String, to value: JSONValue?) -> JSONValue {
    var object = objectValue ?? JSONObject()
    object[key] = value
    return .object(object)
  }
}
