/// A name with `${variable}` in it: a binding rule's bind name, or the format of token names. `$$` is a dollar sign.
struct NameTemplate: Sendable {
  private enum Part: Sendable {
    case text(String)
    case variable(String)
  }

  private var parts: [Part] = []

  /// - Parameter builtIn: the variables that exist besides `value.NAME`.
  init(_ template: String, builtIn: Set<String> = []) throws(LoginError) {
    let (dollar, open, close) = (UInt8(ascii: "$"), UInt8(ascii: "{"), UInt8(ascii: "}"))
    var rest: ArraySlice<UInt8> = Array(template.utf8)[...]
    var text: [UInt8] = []
    while let byte = rest.popFirst() {
      guard byte == dollar, rest.first == open else {
        if byte == dollar, rest.first == dollar { rest.removeFirst() }
        text.append(byte)
        continue
      }
      guard let end = rest.firstIndex(of: close) else {
        throw LoginError(.invalid, "\"\(template)\" has a ${ without a closing }")
      }
      let words = rest[..<end].dropFirst().split(separator: UInt8(ascii: " "))
      let name = String(decoding: Array(words.joined(separator: [UInt8(ascii: " ")])), as: UTF8.self)
      guard words.count == 1, builtIn.contains(name) || Self.valueName(name) != nil else {
        let known: String = (builtIn.sorted() + ["value.NAME"]).joined(separator: ", ")
        throw LoginError(.invalid, "\"\(template)\" uses ${\(name)}: the variables are \(known)")
      }
      parts += [.text(String(decoding: text, as: UTF8.self)), .variable(name)]
      text = []
      rest = rest[(end + 1)...]
    }
    parts.append(.text(String(decoding: text, as: UTF8.self)))
  }

  /// `NAME` of `value.NAME`.
  static func valueName(_ variable: String) -> String? {
    variable.hasPrefix("value.") && variable.count > 6 ? String(variable.dropFirst(6)) : nil
  }

  /// The name; nil if a variable has no value. Values are never expanded themselves.
  func filled(_ value: (_ variable: String) -> String?) -> String? {
    var result: String = ""
    for part in parts {
      switch part {
      case .text(let text): result += text
      case .variable(let name):
        guard let text = value(name) else { return nil }
        result += text
      }
    }
    return result
  }
}
