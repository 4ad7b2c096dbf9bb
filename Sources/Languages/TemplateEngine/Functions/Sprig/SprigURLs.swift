internal import BaseEncoding

// `urlParse` and `urlJoin`: the components of RFC 3986 as a map.
extension FunctionSets {
  static func addSprigURLs(_ table: inout FunctionTable) {
    table.add("urlParse", [.string], result: .map(.any)) { call in
      try call.rendering.charge(bytes: call.text(0).count)
      return .map(try URLComponents.split(call.text(0)).mapValues { TemplateValue.string(ByteString(bytes: $0)) })
    }
    table.add("urlJoin", [.map(.any)], result: .string) { call in
      let url = try URLComponents.join { name in
        guard let value = call.map(0)[name] else { return [] }
        guard case .string(let text) = value else {
          throw FunctionFailure("the URL's \(name) must be a string, but got \(value.typePhrase)")
        }
        return text.bytes
      }
      return .string(ByteString(bytes: url))
    }
  }
}

/// `scheme://userinfo@host/path?query#fragment` or `scheme:opaque?query#fragment`.
///
/// In the map, the host, path and fragment are percent-decoded; the other components are not.
private enum URLComponents {
  private typealias Bytes = ArraySlice<UInt8>
  private static let slash: UInt8 = UInt8(ascii: "/")
  private static let colon: UInt8 = UInt8(ascii: ":")
  /// What a host may hold beside unreserved characters.
  private static let hostMarks: String = "!$&'()*+,;=:[]<>\""

  static func split(_ url: [UInt8]) throws -> [ByteString: [UInt8]] {
    var rest = url[...]
    let fragment = cutSuffix(&rest, at: "#")
    guard !rest.contains(where: { $0 < 0x20 || $0 == 0x7F }) else { throw invalid("it holds a control character") }
    let query = cutSuffix(&rest, at: "?")
    var (scheme, opaque, authority): (Bytes, Bytes, Bytes) = ([], [], [])
    if let end = rest.prefix(while: { $0 != slash }).firstIndex(of: colon) {
      (scheme, rest) = (rest[..<end], rest[(end + 1)...])
      guard let first = scheme.first, Runes.isLetter(UInt32(first)),
        scheme.allSatisfy({ $0.digit(radix: 36) != nil || "+-.".utf8.contains($0) })
      else { throw invalid("what precedes its first colon is not a scheme") }
      if rest.first != slash { swap(&opaque, &rest) }
    }
    if rest.starts(with: "//".utf8), !scheme.isEmpty || !rest.starts(with: "///".utf8) {
      authority = rest.dropFirst(2).prefix { $0 != slash }
      rest = rest[authority.endIndex...]
    }
    let at = authority.lastIndex(of: UInt8(ascii: "@"))
    let host = at.map { authority[($0 + 1)...] } ?? authority
    return [
      "scheme": ByteText.lower(Array(scheme)), "opaque": Array(opaque), "query": Array(query),
      "userinfo": try userinfo(at.map { authority[..<$0] } ?? []), "host": try decoded(host),
      "hostname": try decoded(try name(of: host)), "path": try decoded(rest), "fragment": try decoded(fragment),
    ]
  }

  static func join(_ component: (ByteString) throws -> [UInt8]) throws -> [UInt8] {
    let (scheme, opaque, host) = (try component("scheme"), try component("opaque"), try component("host"))
    let user = try userinfo(try component("userinfo")[...])
    var path = encoded(try component("path"), keeping: "$&+,/:;=@")
    var url = scheme.isEmpty ? [] : scheme + [colon]
    if !opaque.isEmpty {
      path = opaque
    } else if !host.isEmpty || !user.isEmpty || !scheme.isEmpty && !path.isEmpty {
      url += [slash, slash] + user
      if !user.isEmpty { url += "@".utf8 }
      url += encoded(host, keeping: hostMarks)
      if !host.isEmpty, !path.isEmpty, path.first != slash { url.append(slash) }
    } else if path.prefix(while: { $0 != slash }).contains(colon) {
      // The first segment would be taken for a scheme.
      url += "./".utf8
    }
    url += path
    let (query, fragment) = (try component("query"), try component("fragment"))
    if !query.isEmpty { url += [UInt8(ascii: "?")] + query }
    if !fragment.isEmpty { url += [UInt8(ascii: "#")] + encoded(fragment, keeping: "$&+,/:;=?@!()*") }
    return url
  }

  /// The host without its port and brackets.
  private static func name(of host: Bytes) throws -> Bytes {
    guard host.allSatisfy({ isPlain($0, or: hostMarks + "%") || $0 >= 0x80 }) else {
      throw invalid("its host holds a character that is not allowed")
    }
    var (name, port) = (host, host.suffix(0))
    if host.first == UInt8(ascii: "[") {
      guard let end = host.lastIndex(of: UInt8(ascii: "]")) else { throw invalid("its host has no closing ]") }
      (name, port) = (host[..<end].dropFirst(), host[(end + 1)...])
    } else if let end = host.lastIndex(of: colon) {
      (name, port) = (host[..<end], host[end...])
    }
    guard port.isEmpty || port.first == colon && port.dropFirst().allSatisfy(\.isDecimalDigit) else {
      throw invalid("its port is not a number")
    }
    return name
  }

  /// `user:password` with normalized percent-encoding.
  private static func userinfo(_ text: Bytes) throws -> [UInt8] {
    guard text.allSatisfy({ isPlain($0, or: "!$&'()*+,;=:%@") }) else {
      throw invalid("its user or password holds a character that must be percent-encoded")
    }
    let parts = text.split(separator: colon, maxSplits: 1, omittingEmptySubsequences: false)
    return Array(try parts.map { encoded(try decoded($0), keeping: "$&+,;=") }.joined(separator: [colon]))
  }

  /// Removes the first `mark` and returns what followed it.
  private static func cutSuffix(_ text: inout Bytes, at mark: Unicode.Scalar) -> Bytes {
    guard let start = text.firstIndex(of: UInt8(ascii: mark)) else { return [] }
    defer { text = text[..<start] }
    return text[(start + 1)...]
  }

  private static func isPlain(_ byte: UInt8, or marks: String) -> Bool {
    byte.digit(radix: 36) != nil || "-._~".utf8.contains(byte) || marks.utf8.contains(byte)
  }

  private static func encoded(_ text: [UInt8], keeping marks: String) -> [UInt8] {
    text.flatMap { isPlain($0, or: marks) ? [$0] : Escaping.hex("%", UInt32($0), digits: 2, uppercase: true) }
  }

  private static func decoded(_ text: Bytes) throws -> [UInt8] {
    guard let bytes = PercentEscapes.decode(text) else {
      throw invalid("a % is not followed by two hexadecimal digits")
    }
    return bytes
  }

  private static func invalid(_ reason: String) -> FunctionFailure { FunctionFailure("the URL is invalid: " + reason) }
}
