public import Codec
internal import HCL

/// Reads the options of one block whose JSON has no schema. Numbers and booleans may be written as strings, as the Nomad
/// Autoscaler's plugins get them. What nobody has read is an error in `finish`.
public struct Options {
  private let object: JSONObject
  private let place: String
  private var known: Set<String> = []

  /// - Parameter place: names the block in errors.
  public init(_ object: JSONObject, in place: String) { (self.object, self.place) = (object, place) }

  /// An error about this block.
  public func error(_ text: String) -> AutoscalerError { AutoscalerError("\(place): \(text)") }

  /// Any scalar as text; nil if it is absent or empty.
  public mutating func string(_ name: String) throws(AutoscalerError) -> String? {
    known.insert(name)
    switch object[name] {
    case nil, .null?, .string("")?: return nil
    case .string(let text)?: return text
    case .bool(let flag)?: return "\(flag)"
    case .int(let number)?: return "\(number)"
    case .double(let number)?: return "\(number)"
    case .array?, .object?: throw error("\(name) must be a single value")
    }
  }

  /// A boolean.
  public mutating func bool(_ name: String) throws(AutoscalerError) -> Bool? {
    try value(name, "true or false") { ["true": true, "1": true, "false": false, "0": false][$0.lowercased()] }
  }

  /// A finite number.
  mutating func number(_ name: String) throws(AutoscalerError) -> Double? {
    try value(name, "a number") { Double($0).flatMap { $0.isFinite ? $0 : nil } }
  }

  /// A whole number from `least` to `Policy.largestCount`.
  public mutating func integer(_ name: String, least: Int = 0) throws(AutoscalerError) -> Int? {
    try value(name, "a whole number from \(least) to \(Policy.largestCount)") { text in
      Double(text).flatMap { Int(exactly: $0) }.flatMap { (least...Policy.largestCount).contains($0) ? $0 : nil }
    }
  }

  /// A duration that is not negative.
  public mutating func duration(_ name: String) throws(AutoscalerError) -> Nanoseconds? {
    try value(name, "a duration such as \"30s\"") { Nanoseconds(parsing: $0).flatMap { $0 >= .zero ? $0 : nil } }
  }

  /// One of the names in `choices`.
  public mutating func choice<Value>(_ name: String, _ choices: [String: Value]) throws(AutoscalerError) -> Value? {
    try value(name, "one of " + choices.keys.sorted().joined(separator: ", ")) { choices[$0] }
  }

  private mutating func value<Value>(_ name: String, _ expected: String, _ parse: (String) -> Value?)
    throws(AutoscalerError) -> Value?
  {
    guard let text = try string(name) else { return nil }
    guard let value = parse(text) else { throw error("\(name) is \"\(text)\": it must be \(expected)") }
    return value
  }

  /// The options whose names begin with `prefix`, as text.
  public mutating func strings(beginning prefix: String = "") throws(AutoscalerError) -> [String: String] {
    var found: [String: String] = [:]
    for name in object.keys where name.hasPrefix(prefix) { found[name] = try string(name) }
    return found
  }

  /// The inner blocks of one type. In JSON a block and each of its labels is an object or a list of objects. A block
  /// without a label has "".
  mutating func blocks(_ type: String) throws(AutoscalerError) -> [(label: String, body: JSONObject)] {
    known.insert(type)
    guard let value = object[type], value != .null else { return [] }
    guard let outer = Self.objects(value) else { throw error("\(type) must be a block") }
    return outer.flatMap { block -> [(label: String, body: JSONObject)] in
      let labelled = block.members.compactMap { member in Self.objects(member.value).map { (member.key, $0) } }
      guard !block.isEmpty, labelled.count == block.count, !Self.isUnlabelledCheck(block, type) else {
        return [("", block)]
      }
      return labelled.flatMap { label, bodies in bodies.map { (label, $0) } }
    }
  }

  /// `check { strategy "x" {} }` looks like a check named "strategy", but has no strategy one level down.
  private static func isUnlabelledCheck(_ block: JSONObject, _ type: String) -> Bool {
    type == "check" && block.keys == ["strategy"] && block["strategy"].flatMap(objects)?.first?["strategy"] == nil
  }

  /// The one inner block of a type that has no label; empty if there is none.
  mutating func body(_ type: String) throws(AutoscalerError) -> JSONObject {
    known.insert(type)
    guard let value = object[type] else { return JSONObject() }
    guard let bodies = Self.objects(value), bodies.count == 1 else { throw error("write one \(type) block") }
    return bodies[0]
  }

  private static func objects(_ value: JSONValue) -> [JSONObject]? {
    let elements: [JSONValue] = value.arrayValue ?? [value]
    let objects: [JSONObject] = elements.compactMap(\.objectValue)
    return objects.count == elements.count ? objects : nil
  }

  /// Refuses the options that were not read.
  public func finish() throws(AutoscalerError) {
    guard let unknown = object.keys.first(where: { !known.contains($0) }) else { return }
    throw error("there is no option \"\(unknown)\"." + Suggestion.sentence(for: unknown, among: known.sorted()))
  }
}
