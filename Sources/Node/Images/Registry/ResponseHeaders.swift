internal import Codec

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

/// The `Retry-After` header (RFC 9110 §10.2.3).
enum RetryAfter {
  private static let months: [String] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
  ]

  /// The seconds to wait, from a number or from a date such as `Sun, 06 Nov 1994 08:49:37 GMT`.
  static func seconds(_ header: String, now: Timestamp) -> Int64? {
    if let seconds = UInt64(header) { return Int64(clamping: seconds) }
    let parts = header.byteSplit(" ")
    guard parts.count == 6, let month = months.firstIndex(of: parts[2]),
      let time = Timestamp(parsing: "\(parts[3])-\(month < 9 ? "0" : "")\(month + 1)-\(parts[1])T\(parts[4])Z")
    else { return nil }
    return max(0, time.nanoseconds / 1_000_000_000 - now.nanoseconds / 1_000_000_000)
  }
}
