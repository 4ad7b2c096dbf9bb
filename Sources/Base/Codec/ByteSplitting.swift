/// Splitting at an ASCII separator, byte by byte. `String`'s own methods compare grapheme clusters, and miss a separator that
/// a combining mark follows.
extension StringProtocol {
  /// The pieces between the separators.
  public func split(
    atASCII separator: Unicode.Scalar, maxSplits: Int = .max, omittingEmptySubsequences: Bool = true
  ) -> [Substring] {
    String(self).utf8
      .split(
        separator: UInt8(ascii: separator), maxSplits: maxSplits, omittingEmptySubsequences: omittingEmptySubsequences
      )
      .map { Substring(String(decoding: $0, as: UTF8.self)) }
  }

  /// What stands before and after the first separator; nil if there is none.
  public func cut(atFirst separator: Unicode.Scalar) -> (before: String, after: String)? {
    let parts: [Substring] = split(atASCII: separator, maxSplits: 1, omittingEmptySubsequences: false)
    return parts.count == 2 ? (String(parts[0]), String(parts[1])) : nil
  }
}

/// `text` without blanks and tabs at both ends.
package func trimmed(_ text: some StringProtocol) -> String {
  let start = text.firstIndex { $0 != " " && $0 != "\t" } ?? text.endIndex
  guard let end = text.lastIndex(where: { $0 != " " && $0 != "\t" }) else { return "" }
  return String(text[start...end])
}
