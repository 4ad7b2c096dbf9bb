internal import Codec
internal import Net

/// The `key=value` pairs of a `provider=` entry. Messages name keys only, since values may be secrets.
struct JoinOptions {
  private var values: [String: String] = [:]

  init(_ text: String) throws(CloudError) {
    for (index, word) in try Self.words(text).enumerated() {
      guard let (key, value) = word.cut(atFirst: "="), !key.isEmpty else {
        throw CloudError("word \(index + 1) is not key=value: put a value with spaces in double quotes")
      }
      guard values.updateValue(value, forKey: key) == nil else { throw CloudError("\(key) is given twice") }
    }
  }

  /// Removes an option; an empty one counts as absent.
  mutating func take(_ key: String) -> String? { values.removeValue(forKey: key).flatMap { $0.isEmpty ? nil : $0 } }

  /// Removes two options that belong together.
  mutating func take(_ first: String, _ second: String) throws(CloudError) -> (String, String)? {
    switch (take(first), take(second)) {
    case (let one?, let other?): return (one, other)
    case (nil, nil): return nil
    default: throw CloudError("\(first) and \(second) must be given together")
    }
  }

  /// Removes an option that has one of some values; the first is the default.
  mutating func take(_ key: String, among choices: [String]) throws(CloudError) -> String {
    let given: String = take(key) ?? choices[0]
    guard let choice = choices.first(where: { $0.lowercased() == given.lowercased() }) else {
      throw CloudError("\(key) must be one of \(choices.joined(separator: ", "))")
    }
    return choice
  }

  /// Removes a URL, and returns it without a slash at its end.
  mutating func takeURL(_ key: String, or fallback: String? = nil) throws(CloudError) -> String? {
    guard var url = take(key) ?? fallback else { return nil }
    let parts: URLParts = URLParts(url)
    if parts.scheme == nil, !parts.tail.contains(":/") { url = "https://" + url }
    guard URLParts(url).isHTTP else { throw CloudError("\(key) must be an HTTP URL") }
    while url.hasSuffix("/") { url.removeLast() }
    return url
  }

  /// Refuses what nobody has taken.
  func requireNoMore() throws(CloudError) {
    guard let key = values.keys.min() else { return }
    throw CloudError("there is no option \(key.prefix(40)): see docs/integrate/cloud.md for the provider's options")
  }

  /// Splits at white space outside quotes. A quote opens at the start of a word or after its first `=`, and inside double quotes a
  /// backslash escapes `"` and itself.
  static func words(_ text: String) throws(CloudError) -> [String] {
    var words: [String] = []
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    while true {
      rest = rest.drop { $0 <= 0x20 }
      if rest.isEmpty { return words }
      var word: [UInt8] = []
      var (mayQuote, hasEquals): (Bool, Bool) = (true, false)
      while let byte = rest.popFirst(), byte > 0x20 {
        if mayQuote, "\"'".utf8.contains(byte) { word += try quoted(by: byte, &rest) } else { word.append(byte) }
        mayQuote = byte == UInt8(ascii: "=") && !hasEquals
        hasEquals = hasEquals || mayQuote
      }
      words.append(String(decoding: word, as: UTF8.self))
    }
  }

  private static func quoted(by quote: UInt8, _ rest: inout ArraySlice<UInt8>) throws(CloudError) -> [UInt8] {
    var text: [UInt8] = []
    while let byte = rest.popFirst() {
      if byte == quote { return text }
      let escapes: Bool =
        quote == UInt8(ascii: "\"") && byte == UInt8(ascii: "\\") && [quote, byte].contains(rest.first)
      text.append(escapes ? rest.removeFirst() : byte)
    }
    throw CloudError("a quote is not closed")
  }
}
