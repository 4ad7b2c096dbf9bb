/// Keeps text that comes from jobs, tasks and servers from acting on the terminal.
enum ControlCharacters {
  /// The colour sequences that `Terminal` writes.
  private static let colours: [String] = ["0", "1", "31", "32", "33", "36"].map { "\u{1b}[\($0)m" }

  /// The text with control characters other than line feed and tab written as `\u001b`, which keeps JSON valid.
  /// - Parameter keepsColours: leaves the tool's own colour sequences as they are.
  static func escaped(_ text: String, keepsColours: Bool) -> String {
    guard text.utf8.contains(where: { $0 >= 0x7F || $0 < 0x20 && $0 != 0x0A }) else { return text }
    var result: String = ""
    var rest: Substring.UnicodeScalarView = text[...].unicodeScalars
    while let scalar = rest.first {
      let isKept: Bool =
        scalar == "\n" || scalar == "\t" || !Table.isHarmful(scalar)
        || keepsColours && colours.contains { rest.starts(with: $0.unicodeScalars) }
      if isKept {
        result.unicodeScalars.append(scalar)
      } else {
        result += "\\u" + String(scalar.value + 0x10000, radix: 16).dropFirst()
      }
      rest.removeFirst()
    }
    return result
  }
}
