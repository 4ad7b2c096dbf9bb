internal import BaseEncoding
internal import Codec

/// The target of a request, taken apart: path segments and query items, both percent-decoded (RFC 3986).
///
/// The path is split at slashes before decoding, so an id that holds a slash can be sent as `%2F` and stays one segment.
public struct HTTPTarget: Sendable, Equatable {
  /// The target as the request line had it, still encoded.
  public let raw: String
  /// Where the path is in `raw`.
  private let pathRange: Range<Int>
  /// The decoded segments between slashes. "/v1/job/a%2Fb" is ["v1", "job", "a/b"]; a trailing slash adds an empty one.
  public let segments: [String]
  /// The decoded query.
  public let query: HTTPQuery

  /// The decoded path. Encoded slashes show as slashes here: routes are matched on `segments`.
  public var path: String { "/" + segments.joined(separator: "/") }

  /// Parses what stands between the method and the version on the request line: origin form ("/path?query"), absolute
  /// form ("http://host/path", which a proxy sends) or "*".
  ///
  /// - Throws: `HTTPTargetError` for a malformed percent-encoding, bytes that aren't UTF-8, or NUL.
  public init(parsing raw: String) throws(HTTPTargetError) {
    self.raw = raw
    let bytes = raw.utf8Span.span
    var start = 0
    if !raw.hasPrefix("/"), let scheme = ["http://", "https://"].first(where: { raw.hasPrefix($0) }) {
      start = scheme.utf8.count
      while start < bytes.count, bytes[start] != slash, bytes[start] != questionMark { start += 1 }
    }
    let end = bytes.firstIndex(of: questionMark, in: start..<bytes.count)
    let isAsterisk = end == start + 1 && bytes[start] == UInt8(ascii: "*")
    guard start == end || bytes[start] == slash || isAsterisk else {
      throw HTTPTargetError(message: "the request path \"\(raw)\" does not start with \"/\"")
    }
    pathRange = start..<end
    var segments: [String] = []
    if !isAsterisk {
      start = min(start + 1, end)
      while true {
        let next = bytes.firstIndex(of: slash, in: start..<end)
        segments.append(try percentDecoded(bytes.extracting(start..<next), plusIsSpace: false))
        if next == end { break }
        start = next + 1
      }
    }
    self.segments = segments
    query = try HTTPQuery(parsing: bytes.extracting(min(end + 1, bytes.count)...))
  }

  /// The path as sent, without the query, still encoded; starts with "/".
  public var rawPath: String {
    pathRange.isEmpty
      ? "/" : String(decoding: raw.utf8.dropFirst(pathRange.lowerBound).prefix(pathRange.count), as: UTF8.self)
  }
}

private let slash = UInt8(ascii: "/")
private let questionMark = UInt8(ascii: "?")

extension Span<UInt8> {
  /// Where the byte is first in the range; the range's end if it is not there.
  fileprivate func firstIndex(of byte: UInt8, in range: Range<Int>) -> Int {
    var index = range.lowerBound
    while index < range.upperBound, self[index] != byte { index += 1 }
    return index
  }
}

/// What is wrong with a request target, in words for the client.
public struct HTTPTargetError: Error, Sendable, Equatable, CustomStringConvertible {
  /// What is wrong, with the part that is.
  public let message: String
  /// The message alone.
  public var description: String { message }
}

/// Query parameters in the order sent; a name may repeat.
public struct HTTPQuery: Sendable, Equatable, Sequence {
  /// One `name=value`; a name without "=" has the empty value.
  public struct Item: Sendable, Equatable {
    /// Before the equals sign, decoded.
    public var name: String
    /// Behind the equals sign, decoded.
    public var value: String

    /// An item of decoded texts.
    public init(name: String, value: String) {
      self.name = name
      self.value = value
    }
  }

  /// All items, in order.
  public var items: [Item] = []

  /// A query of these items, in order.
  public init(_ items: [Item] = []) { self.items = items }

  /// Parses `a=1&b=x+y&b=%20` (application/x-www-form-urlencoded: "+" is a space).
  public init(parsing text: Substring) throws(HTTPTargetError) {
    let text = String(text)
    try self.init(parsing: text.utf8Span.span)
  }

  fileprivate init(parsing text: Span<UInt8>) throws(HTTPTargetError) {
    var start = 0
    while start < text.count {
      let end = text.firstIndex(of: UInt8(ascii: "&"), in: start..<text.count)
      if start < end {
        let equals = text.firstIndex(of: UInt8(ascii: "="), in: start..<end)
        let value = equals < end ? equals + 1 : end
        items.append(
          Item(
            name: try percentDecoded(text.extracting(start..<equals), plusIsSpace: true),
            value: try percentDecoded(text.extracting(value..<end), plusIsSpace: true)))
      }
      start = end + 1
    }
  }

  /// The first value of that name (exact case), nil if the name does not occur.
  public subscript(name: String) -> String? { items.first { $0.name == name }?.value }

  /// Every value of that name, in order.
  public func all(_ name: String) -> [String] { items.compactMap { $0.name == name ? $0.value : nil } }

  /// Whether the name occurs, with or without a value: `?stale`.
  public func has(_ name: String) -> Bool { items.contains { $0.name == name } }

  /// The encoded form, without "?".
  public var encoded: String {
    items.map { percentEncoded($0.name) + "=" + percentEncoded($0.value) }.joined(separator: "&")
  }

  /// Goes through the items in the order sent.
  public func makeIterator() -> IndexingIterator<[Item]> { items.makeIterator() }
}

/// Encodes everything but RFC 3986's unreserved characters: fit for a path segment and for either side of a query item.
public func percentEncoded(_ text: String) -> String {
  var bytes: [UInt8] = []
  for byte in text.utf8 {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "~"):
      bytes.append(byte)
    default: bytes += "%\(Base16.text([byte]).uppercased())".utf8
    }
  }
  return String(decoding: bytes, as: UTF8.self)
}

private func percentDecoded(_ text: Span<UInt8>, plusIsSpace: Bool) throws(HTTPTargetError) -> String {
  var isPlain = true
  for index in text.indices {
    let byte = text[index]
    if byte == UInt8(ascii: "%") || byte == UInt8(ascii: "+") || byte == 0 { isPlain = false }
  }
  // What is part of a string at ASCII borders is UTF-8.
  let given = String(validating: text) ?? ""
  if isPlain { return given }

  let spaced: [UInt8] = given.utf8.map { $0 == UInt8(ascii: "+") && plusIsSpace ? UInt8(ascii: " ") : $0 }
  guard let bytes = PercentEscapes.decode(spaced) else {
    throw HTTPTargetError(message: "\"\(given)\" has a % that is not followed by two hexadecimal digits")
  }
  guard !bytes.contains(0) else { throw HTTPTargetError(message: "\"\(given)\" contains a NUL byte") }
  guard let decoded = String(validating: bytes.span) else {
    throw HTTPTargetError(message: "\"\(given)\" is not UTF-8 after percent-decoding")
  }
  return decoded
}
