/// Status and headers of a response.
public struct HTTPClientResponseHead: Sendable {
  /// Status of the final response.
  public var status: HTTPStatus
  /// Its header fields, in the order received.
  public var headers: HTTPHeaders
}

/// Collects header lines as libcurl hands them out: those of interim responses (1xx) and of the trailer too.
struct ResponseHeadParser {
  /// A server could fill the memory with header lines.
  private static let mostBytes: Int = 1 << 20

  private var head = HTTPClientResponseHead(status: HTTPStatus(0), headers: [:])
  private var isComplete: Bool = false
  private var bytes: Int = 0

  /// Whether so many lines have come that the exchange is to end.
  var isOverfull: Bool { bytes > Self.mostBytes }

  /// Takes one line with its line break. Returns the head of the final response once, when it is complete.
  mutating func add(_ line: String) -> HTTPClientResponseHead? {
    bytes += line.utf8.count
    guard !isComplete, !isOverfull else { return nil }
    var utf8 = Substring(line).utf8
    while let last = utf8.last, last == 13 || last == 10 { utf8.removeLast() }
    let text = trimmedBlanks(Substring(utf8))
    if text.isEmpty {
      isComplete = head.status.rawValue >= 200 || head.status == .switchingProtocols
      return isComplete ? head : nil
    }
    if text.hasPrefix("HTTP/") {
      let code = text.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
      head = HTTPClientResponseHead(status: HTTPStatus(code), headers: [:])
    } else if let colon = text.firstIndex(of: ":") {
      head.headers.append(String(text[..<colon]), trimmedBlanks(text[text.index(after: colon)...]))
    }
    return nil
  }

  /// What was read so far; the last head if the body has ended.
  var latest: HTTPClientResponseHead { head }
}
