internal import BaseEncoding

/// Explains the tokens that no rule of the grammar uses.
enum StrayText {
  private static let quotes: String = "Strings are written in double quotes (\")"
  private static let noBits: String = "HCL has no operators on bits."

  /// What somebody who typed a character probably wanted.
  private static let advice: [String: String] = [
    "&": noBits + " For the logical one write \"&&\".", "|": noBits + " For the logical one write \"||\".",
    "~": noBits + " For the logical one write \"!\".", "^": noBits,
    "'": quotes + ", not in single ones.", "`": quotes + "; for several lines use a heredoc such as <<EOT.",
    ";": "A semicolon separates nothing in HCL: write each argument and block on its own line.",
  ]

  /// One error for each string that its line's end interrupts, and one for the first use of each stray character.
  static func diagnostics(in tokens: [Token], of source: SourceFile) -> [Diagnostic] {
    var seen: Set<String> = []
    var found: [Diagnostic] = []
    for token in tokens where found.count < HCLParser.maximumDiagnostics {
      let problem: (title: String, detail: String)
      if token.kind == .quotedNewline {
        problem = (
          "Line end in a string",
          "A quoted string ends on the line where it began. Write \\n for a line end, or use a heredoc such as <<EOT."
            + curlyQuoteHint(source.bytes[..<token.start.byte].suffix(4096).split(separator: 0x0A).last ?? [])
        )
      } else if token.kind == .stray {
        let character: String? = String(validating: source.bytes[token.start.byte..<token.end.byte], as: UTF8.self)
        guard seen.insert(character ?? "").inserted else { continue }
        problem = lookalike(in: source, at: token.start.byte) ?? explanation(of: character)
      } else {
        continue
      }
      let place = SourceRange(file: source.name, start: token.start, end: token.end)
      found.append(Diagnostic(.error, problem.title, problem.detail, subject: place))
    }
    return found
  }

  /// One more sentence about a string that is not closed, if a curly quote in its line was meant to close it.
  static func curlyQuoteHint(_ line: ArraySlice<UInt8>) -> String {
    line.firstRange(of: "\u{201D}".utf8) == nil ? "" : " A curly quote (U+201D) does not end a string."
  }

  /// Names a character that looks like another, or like none.
  static func lookalike(in source: SourceFile, at offset: Int) -> (title: String, detail: String)? {
    TextEncoding.lookalike(in: source.bytes, at: offset).map { ("Stray character", "This is \($0).") }
  }

  /// - Parameter character: nil for a byte that is not UTF-8.
  private static func explanation(of character: String?) -> (title: String, detail: String) {
    guard let character else {
      let detail =
        "The text must be UTF-8; this byte is not part of a valid character: \(TextEncoding.singleByteAdvice)."
      return ("Not UTF-8", detail)
    }
    return ("Stray character", advice[character] ?? "This character has no meaning in HCL.")
  }
}
