package import Codec

/// Replaces `${name}` in text with what the node and the task know under that name.
///
/// A name that nobody knows stays as it is written, so that a shell's own `${i}` in a script passes through.
package struct Interpolation: Sendable {
  /// Values by full name: `attr.kernel.name`, `meta.rack`, `node.class`, `NOMAD_ALLOC_ID`, …
  package var values: [String: String] { node.merging(own) { _, value in value } }
  private var own: [String: String]
  /// Kept apart, so that all tasks share one copy.
  private let node: [String: String]

  /// Shared by all copies. Once it is spent, names stay as they are written and it has a `problem`.
  package let budget: InterpolationBudget

  /// Makes one from values by full name, which stand above those of `node`.
  package init(
    values: [String: String], node: [String: String] = [:], budget: InterpolationBudget = InterpolationBudget()
  ) {
    (own, self.node, self.budget) = (values, node, budget)
  }

  /// Adds values above the node's.
  package mutating func merge(_ more: [String: String], uniquingKeysWith choose: (String, String) -> String) {
    own.merge(more, uniquingKeysWith: choose)
  }

  /// Interpolates a path without using up `budget`, for whoever does so again and again. Nil if no file can have so long a path.
  package func path(_ text: String) -> String? {
    let short: Interpolation = Interpolation(values: own, node: node, budget: InterpolationBudget(bytes: 4096))
    let path: String = short(text)
    return short.budget.problem == nil ? path : nil
  }

  /// `text` with every known `${name}` replaced. Replacements are not looked into again: a value cannot inject names.
  package func callAsFunction(_ text: String) -> String {
    guard text.utf8.contains(UInt8(ascii: "$")) else { return text }
    var result: [UInt8] = []
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    while let dollar = rest.firstIndex(of: UInt8(ascii: "$")) {
      result += rest[..<dollar]
      rest = rest[(dollar + 1)...]
      if let name = Self.name(atStartOf: rest),
        let value = value(of: Self.normalized(Substring(String(decoding: name, as: UTF8.self)))),
        budget.take(value.utf8.count)
      {
        result += value.utf8
        rest = rest[(name.endIndex + 1)...]
        continue
      }
      // An unknown name may itself hold a `${`, so the search goes on right after this dollar sign.
      result.append(UInt8(ascii: "$"))
    }
    return String(decoding: result + rest, as: UTF8.self)
  }

  /// A port's label or a meta key may be written as in the job, with a dash where the variable's name has `_`.
  private func value(of name: String) -> String? {
    own[name] ?? node[name] ?? (name.hasPrefix("NOMAD_") ? own[TaskEnvironment.cleaned(name)] : nil)
  }

  /// The full names that `text` asks for, known or not.
  package static func names(in text: String) -> [String] {
    let bytes: [UInt8] = Array(text.utf8)
    return bytes.indices.filter { bytes[$0] == UInt8(ascii: "$") }.compactMap { name(atStartOf: bytes[($0 + 1)...]) }
      .map { normalized(Substring(String(decoding: $0, as: UTF8.self))) }
  }

  /// What stands between the braces that `text` begins with. The search ends at the next `${`, so no byte is read twice.
  private static func name(atStartOf text: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
    guard text.first == UInt8(ascii: "{") else { return nil }
    for index in text.indices.dropFirst() {
      if text[index] == UInt8(ascii: "}") { return text[(text.startIndex + 1)..<index] }
      if text[index] == UInt8(ascii: "{") && text[index - 1] == UInt8(ascii: "$") { return nil }
    }
    return nil
  }

  /// `env["X"]`, the older spelling of a task's variable, means `X`; `attr["x"]` and `meta["x"]` mean `attr.x`, `meta.x`.
  private static func normalized(_ name: Substring) -> String {
    guard name.last == "]", let bracket = name.firstIndex(of: "["), name.hasSuffix("\"]") else { return String(name) }
    let inner = name[name.index(after: bracket)...]
    guard inner.first == "\"" else { return String(name) }
    let key = inner.dropFirst().dropLast(2)
    let scope = name[..<bracket]
    return scope == "env" ? String(key) : "\(scope).\(key)"
  }

  /// The same in every string of a list.
  package func callAsFunction(_ texts: [String]) -> [String] { texts.map { self($0) } }
}

extension Interpolation {
  /// The same for every text inside a value; keys stay as they are.
  package func callAsFunction(_ value: JSONValue) -> JSONValue {
    switch value {
    case .string(let text): .string(self(text))
    case .array(let elements): .array(elements.map { self($0) })
    case .object(let object): .object(self(object))
    default: value
    }
  }

  package func callAsFunction(_ object: JSONObject) -> JSONObject {
    var result = JSONObject()
    for (key, value) in object.members { result[key] = self(value) }
    return result
  }
}
