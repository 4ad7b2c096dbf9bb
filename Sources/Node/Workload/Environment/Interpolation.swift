package import Codec

/// Replaces `${name}` in text with what the node and the task know under that name.
///
/// A name that nobody knows stays as it is written, so that a shell's own `${i}` in a script passes through.
package struct Interpolation: Sendable {
  /// Values by full name: `attr.kernel.name`, `meta.rack`, `node.class`, `NOMAD_ALLOC_ID`, …
  package var values: [String: String]

  /// Makes one from values by full name.
  package init(values: [String: String]) { self.values = values }

  /// `text` with every known `${name}` replaced. Replacements are not looked into again: a value cannot inject names.
  package func callAsFunction(_ text: String) -> String {
    guard text.utf8.contains(UInt8(ascii: "$")) else { return text }
    var result: [UInt8] = []
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    while let dollar = rest.firstIndex(of: UInt8(ascii: "$")) {
      result += rest[..<dollar]
      rest = rest[(dollar + 1)...]
      if rest.first == UInt8(ascii: "{") {
        guard let end = rest.firstIndex(of: UInt8(ascii: "}")) else {
          result.append(UInt8(ascii: "$"))
          break
        }
        if let value = values[Self.normalized(Substring(String(decoding: rest[..<end].dropFirst(), as: UTF8.self)))] {
          result += value.utf8
          rest = rest[(end + 1)...]
          continue
        }
      }
      // An unknown name may itself hold a `${`, so the search goes on right after this dollar sign.
      result.append(UInt8(ascii: "$"))
    }
    return String(decoding: result + rest, as: UTF8.self)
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
