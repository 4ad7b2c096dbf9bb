/// One challenge of a `WWW-Authenticate` header (RFC 9110 §11.6.1).
struct Challenge: Equatable, Sendable {
  /// In lower case, as are the parameters' names.
  var scheme: String
  var parameters: [String: String] = [:]

  static func all(in header: String) -> [Challenge] {
    var challenges: [Challenge] = []
    var rest = Array(header.utf8)[...]
    func take(until stops: String) -> String {
      let word = rest.prefix { !stops.utf8.contains($0) }
      rest = rest.dropFirst(word.count)
      return String(decoding: word, as: UTF8.self)
    }
    func skip(_ bytes: String) { rest = rest.drop { bytes.utf8.contains($0) } }
    while true {
      skip(" \t,=")
      let word = take(until: " \t,=").lowercased()
      if word.isEmpty { return challenges }
      skip(" \t")
      guard rest.first == UInt8(ascii: "=") else {
        challenges.append(Challenge(scheme: word))
        continue
      }
      skip("= \t")
      let value = rest.first == UInt8(ascii: "\"") ? quotedString(&rest) : take(until: " \t,")
      if let last = challenges.indices.last { challenges[last].parameters[word] = value }
    }
  }

  private static func quotedString(_ rest: inout ArraySlice<UInt8>) -> String {
    var value: [UInt8] = []
    rest.removeFirst()
    while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
      value.append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
    }
    return String(decoding: value, as: UTF8.self)
  }
}
