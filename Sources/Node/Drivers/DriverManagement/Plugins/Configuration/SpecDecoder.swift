internal import Codec
internal import HCL

/// Applies a plugin's schema to a `config` block in its JSON form: checks names and types and fills in defaults.
struct SpecDecoder {
  private let body: JSONObject
  /// The blocks around `body`, for messages.
  private let path: String
  private var knownNames: Set<String> = []

  /// The MessagePack that the plugin gets. Without a schema there must be no configuration.
  static func encode(_ config: JSONObject, by spec: Spec?) throws(PluginError) -> [UInt8] {
    MessagePack.encode(try decode(config, by: spec ?? Spec(object: ObjectSpec()), path: ""))
  }

  static func decode(_ body: JSONObject, by spec: Spec?, path: String) throws(PluginError) -> Value {
    var decoder = SpecDecoder(body: body, path: path)
    decoder.collectNames(of: spec, as: "")
    // First, because a misspelt name is the likely reason for a missing one.
    if let unknown = body.keys.first(where: { !decoder.knownNames.contains($0) }) {
      let hint: String = Suggestion.sentence(for: unknown, among: decoder.knownNames.sorted())
      throw PluginError("there is no option \"\(path)\(unknown)\".\(hint)")
    }
    return try decoder.value(of: spec, as: "")
  }

  private mutating func collectNames(of spec: Spec?, as key: String) {
    guard let spec else { return }
    for member in spec.object?.members ?? [] { collectNames(of: member.value, as: member.key) }
    for element in spec.array?.elements ?? [] { collectNames(of: element, as: "") }
    for part in spec.fallback.map({ $0.primary + $0.fallback }) ?? [] { collectNames(of: part, as: key) }
    if let name = spec.name { knownNames.insert(name.isEmpty ? key : name) }
  }

  /// - Parameter key: the name in the enclosing object, which a spec without a name of its own takes.
  private func value(of spec: Spec?, as key: String) throws(PluginError) -> Value {
    guard let spec else { throw PluginError("the plugin's schema is incomplete at \"\(path)\(key)\"") }
    let name: String = spec.name.flatMap { $0.isEmpty ? nil : $0 } ?? key
    if let object = spec.object {
      var members: [String: Value] = [:]
      for member in object.members { members[member.key] = try value(of: member.value, as: member.key) }
      return .object(members)
    }
    if let array = spec.array {
      return .tuple(try array.elements.map { element throws(PluginError) in try value(of: element, as: "") })
    }
    if let choice = spec.fallback {
      let primary: Value = try value(of: choice.primary.last, as: key)
      return primary.isNull ? try value(of: choice.fallback.last, as: key) : primary
    }
    if let literal = spec.literal { return try Self.evaluate(literal.value) }
    if let attribute = spec.attribute {
      guard let given = body[name], given != .null else { return try absent(name, isRequired: attribute.isRequired) }
      return try convert(given, to: Self.type(attribute.type), name: name)
    }
    if let attributes = spec.blockAttributes {
      guard let block = try singleBlock(name) else { return try absent(name, isRequired: attributes.isRequired) }
      let type: ValueType = try Self.type(attributes.type)
      var members: [String: Value] = [:]
      for (key, given) in block.members { members[key] = try convert(given, to: type, name: "\(name).\(key)") }
      return .object(members)
    }
    if let single = spec.block {
      guard let block = try singleBlock(name) else { return try absent(name, isRequired: single.isRequired) }
      return try Self.decode(block, by: single.nested.last, path: "\(path)\(name).")
    }
    if let list = spec.blockList ?? spec.blockSet { return try blockList(list, name, isSet: spec.blockList == nil) }
    if let map = spec.blockMap { return try blockMap(body[name], labels: map.labels.count, map.nested.last, name) }
    throw PluginError("the plugin's schema has an unknown kind of entry at \"\(path)\(key)\"")
  }

  private func absent(_ name: String, isRequired: Bool) throws(PluginError) -> Value {
    if isRequired { throw PluginError("\"\(path)\(name)\" is required") }
    return .null()
  }

  // MARK: Blocks

  private func blocks(_ given: JSONValue?, _ name: String) throws(PluginError) -> [JSONObject] {
    guard let given, given != .null else { return [] }
    let all: [JSONValue] = given.arrayValue ?? [given]
    let objects: [JSONObject] = all.compactMap(\.objectValue)
    guard objects.count == all.count else { throw PluginError("\"\(path)\(name)\" must be a block") }
    return objects
  }

  private func singleBlock(_ name: String) throws(PluginError) -> JSONObject? {
    let all: [JSONObject] = try blocks(body[name], name)
    guard all.count <= 1 else { throw PluginError("only one \"\(path)\(name)\" block is allowed") }
    return all.first
  }

  private func blockList(_ spec: BlockListSpec, _ name: String, isSet: Bool) throws(PluginError) -> Value {
    let all: [JSONObject] = try blocks(body[name], name)
    if all.count < spec.minimum { throw PluginError("at least \(spec.minimum) \"\(path)\(name)\" blocks are required") }
    if spec.maximum > 0, all.count > spec.maximum {
      throw PluginError("at most \(spec.maximum) \"\(path)\(name)\" blocks are allowed")
    }
    let values: [Value] = try all.map { block throws(PluginError) in
      try Self.decode(block, by: spec.nested.last, path: "\(path)\(name).")
    }
    var seen: Set<Value> = []
    return .tuple(isSet ? values.filter { seen.insert($0).inserted } : values)
  }

  /// Each label is one more level of objects.
  private func blockMap(_ given: JSONValue?, labels: Int, _ nested: Spec?, _ name: String) throws(PluginError) -> Value
  {
    let all: [JSONObject] = try blocks(given, name)
    if labels == 0 {
      guard all.count == 1 else { throw PluginError("there must be exactly one \"\(path)\(name)\" block") }
      return try Self.decode(all[0], by: nested, path: "\(path)\(name).")
    }
    var byLabel: [String: [JSONValue]] = [:]
    for (label, inner) in all.flatMap(\.members) { byLabel[label, default: []] += inner.arrayValue ?? [inner] }
    var members: [String: Value] = [:]
    for (label, inner) in byLabel {
      members[label] = try blockMap(.array(inner), labels: labels - 1, nested, "\(name).\(label)")
    }
    return .object(members)
  }

  // MARK: Values

  private func convert(_ given: JSONValue, to type: ValueType, name: String) throws(PluginError) -> Value {
    do {
      return try Conversion.convert(Self.value(given, expecting: type), to: type)
    } catch {
      throw PluginError("\"\(path)\(name)\" has a wrong value: \(error)")
    }
  }

  /// The JSON form has a map either as an object or, like a block, as a list of one object. The type says which is meant.
  private static func value(_ given: JSONValue, expecting type: ValueType) -> Value {
    switch (given, type) {
    case (.array(let all), .map), (.array(let all), .object):
      if all.count == 1, all[0].objectValue != nil { return value(all[0], expecting: type) }
    case (.object, .list), (.object, .set): return value(.array([given]), expecting: type)
    default: break
    }
    switch given {
    case .null: return .null()
    case .bool(let flag): return .bool(flag)
    case .int(let whole): return .number(Int(whole))
    case .double(let number): return Number(number).map { .number($0) } ?? .null()
    case .string(let text): return .string(text)
    case .array(let all): return .tuple(all.map { value($0, expecting: type.element ?? .dynamic) })
    case .object(let object):
      let types: [String: ValueType] = if case .object(let types, _) = type { types } else { [:] }
      var members: [String: Value] = [:]
      for (key, member) in object.members {
        members[key] = value(member, expecting: types[key] ?? type.element ?? .dynamic)
      }
      return .object(members)
    }
  }

  private static func type(_ text: String) throws(PluginError) -> ValueType {
    if text.isEmpty { return .dynamic }
    guard let expression = parse(text), let type = try? TypeConstraint.parse(expression).get() else {
      throw PluginError("the plugin's schema has the invalid type \(text)")
    }
    return type
  }

  private static func evaluate(_ text: String) throws(PluginError) -> Value {
    let context = EvaluationContext(functions: StandardFunctions.table(host: FunctionHost()))
    guard let value = try? parse(text)?.evaluate(in: context) else {
      throw PluginError("the plugin's schema has the invalid literal \(text)")
    }
    return value
  }

  private static func parse(_ text: String) -> Expression? {
    try? HCLParser.parseExpression(SourceFile(name: "schema", text: text)).get()
  }
}

extension Spec {
  /// Of the attribute or block that it reads; nil if it reads none itself.
  fileprivate var name: String? {
    if let named = attribute ?? blockAttributes { return named.name }
    if let named = blockList ?? blockSet { return named.name }
    return block?.name ?? blockMap?.name
  }
}
