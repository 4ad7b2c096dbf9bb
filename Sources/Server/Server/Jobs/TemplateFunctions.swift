internal import Model

/// Functions of templates whose values come from services that this version does not have: a template that calls one could
/// never be rendered.
enum TemplateFunctions {
  private static let refused: Set<String> = [
    // The service mesh.
    "caLeaf", "caRoots", "connect", "exportedServices", "peerings",
  ]

  /// Those that the template's text calls, each once, in the order of their names.
  static func refused(in template: Template) -> [String] { calls(of: refused, in: template) }

  /// The same for the functions that need a Vault token.
  static func needingVault(in template: Template) -> [String] {
    calls(of: ["pkiCert", "secret", "secrets"], in: template)
  }

  private static func calls(of functions: Set<String>, in template: Template) -> [String] {
    guard let text = template.embeddedTmpl, !text.isEmpty else { return [] }
    let (left, right) = (template.leftDelim ?? "", template.rightDelim ?? "")
    return words(in: text, left: left.isEmpty ? "{{" : left, right: right.isEmpty ? "}}" : right)
      .intersection(functions).sorted()
  }

  /// Words between the delimiters, without texts, comments, fields and variables.
  private static func words(in text: String, left: String, right: String) -> Set<String> {
    var found: Set<String> = []
    var rest = text[...]
    while let opening = rest.firstRange(of: left) {
      rest = rest[opening.upperBound...]
      if rest.drop(while: { $0 == "-" || $0.isWhitespace }).hasPrefix("/*") {
        rest = rest.firstRange(of: "*/").map { rest[$0.upperBound...] } ?? ""
      }
      while !rest.isEmpty, !rest.hasPrefix(right) {
        guard let character = rest.popFirst() else { break }
        switch character {
        case "\"", "`": skipText(&rest, until: character)
        case ".", "$": _ = word(&rest)
        default:
          guard character.isLetter else { continue }
          found.insert(String(character) + word(&rest))
        }
      }
    }
    return found
  }

  private static func word(_ rest: inout Substring) -> Substring {
    let word = rest.prefix { $0.isLetter || $0.isNumber || $0 == "_" }
    rest = rest[word.endIndex...]
    return word
  }

  private static func skipText(_ rest: inout Substring, until quote: Character) {
    while let character = rest.popFirst(), character != quote {
      if character == "\\", quote == "\"" { rest = rest.dropFirst() }
    }
  }
}
