/// Keeps the credentials of URLs, such as a proxy's password, out of logs, errors and reports.
public enum URLCredentials {
  private static let at: UInt8 = UInt8(ascii: "@")
  private static let colon: UInt8 = UInt8(ascii: ":")
  private static let slash: UInt8 = UInt8(ascii: "/")

  /// The text with what stands between `://` and `@` replaced by `<redacted>` in each URL. A user alone may be a token.
  public static func redacted(in text: String) -> String {
    guard text.utf8.contains(at) else { return text }
    var result: [UInt8] = []
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    while let byte = rest.popFirst() {
      result.append(byte)
      guard byte == slash, result.suffix(3) == [colon, slash, slash], let end = endOfCredentials(in: rest) else {
        continue
      }
      result += "<redacted>".utf8
      rest = rest[end...]
    }
    return String(decoding: result, as: UTF8.self)
  }

  /// The `@` that ends the credentials at the start of `text`.
  private static func endOfCredentials(in text: ArraySlice<UInt8>) -> Int? {
    let word: ArraySlice<UInt8> = text.prefix(4096).prefix { $0 > 0x20 && $0 != UInt8(ascii: "\"") }
    let authority: ArraySlice<UInt8> = word.prefix { !"/?#".utf8.contains($0) }
    if let end = authority.lastIndex(of: at) { return end > text.startIndex ? end : nil }
    // What follows the colon is no port, so it is a password with a delimiter that should have been encoded.
    guard let colon = authority.lastIndex(of: colon), authority.first != UInt8(ascii: "["),
      !authority[(colon + 1)...].allSatisfy({ (0x30...0x39).contains($0) })
    else { return nil }
    return word.lastIndex(of: at)
  }
}
