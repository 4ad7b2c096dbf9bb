internal import Codec

/// The format of `~/.aws/credentials` and `~/.aws/config`.
public enum AWSProfile {
  /// The settings of the section `[name]` or `[profile name]`; empty if there is none.
  public static func settings(of name: String, in text: String) -> [String: String] {
    var settings: [String: String] = [:]
    var isInside: Bool = false
    for line in text.split(whereSeparator: \.isNewline) {
      let line: String = trimmed(line)
      if line.hasPrefix("[") {
        let words: [Substring] = line.dropFirst().prefix { $0 != "]" }.split(whereSeparator: \.isWhitespace)
        isInside = [name, "profile " + name].contains(words.joined(separator: " "))
      } else if isInside, !line.hasPrefix("#"), !line.hasPrefix(";"), let (key, value) = line.cut(atFirst: "=") {
        settings[trimmed(key[...]).lowercased()] = unquoted(value)
      }
    }
    return settings
  }

  /// A value without its quotes or the comment after it; nil if it is empty.
  private static func unquoted(_ text: String) -> String? {
    let comment: String.Index? = [" #", " ;", "\t#", "\t;"].compactMap { text.firstRange(of: $0)?.lowerBound }.min()
    var value: String = trimmed(text[..<(comment ?? text.endIndex)])
    if value.count >= 2, let quote = value.first, "\"'".contains(quote), value.last == quote {
      value = String(value.dropFirst().dropLast())
    }
    return value.isEmpty ? nil : value
  }

  static func trimmed(_ text: Substring) -> String {
    var text: Substring = text.drop(while: \.isWhitespace)
    while text.last?.isWhitespace == true { text.removeLast() }
    return String(text)
  }
}
