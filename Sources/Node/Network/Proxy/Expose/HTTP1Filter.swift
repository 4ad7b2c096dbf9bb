/// Decides what a caller without a certificate may send to a program.
protocol RequestFilter {
  /// Takes the caller's next bytes, and returns what may be passed on now.
  mutating func admit(_ bytes: [UInt8]) throws(RequestRefusal) -> [UInt8]
}

/// Why a request is not passed on.
struct RequestRefusal: Error {
  let detail: String
  /// For the caller.
  var response: [UInt8] = []
}

/// Lets one HTTP/1 request for one of the paths through. The program is told to close the connection after it, and nothing
/// that follows the request's body reaches the program. Pure.
struct HTTP1Filter: RequestFilter {
  private let paths: [[UInt8]]
  private var head: [UInt8] = []
  /// How much of the body is still to come; nil before the head's end.
  private var bodyBytes: Int?

  private static let longestHead: Int = 32 << 10
  private static let lineEnd: [UInt8] = Array("\r\n".utf8)

  init(paths: [String]) { self.paths = paths.map { Array($0.utf8) } }

  mutating func admit(_ bytes: [UInt8]) throws(RequestRefusal) -> [UInt8] {
    var (admitted, rest): ([UInt8], ArraySlice<UInt8>) = ([], bytes[...])
    while bodyBytes == nil, let byte = rest.popFirst() {
      head.append(byte)
      if head.count > Self.longestHead {
        throw Self.refusal("431 Request Header Fields Too Large", "the head is too long")
      }
      guard byte == UInt8(ascii: "\n"), head.suffix(4).elementsEqual("\r\n\r\n".utf8) || head.suffix(2) == [byte, byte]
      else { continue }
      (admitted, bodyBytes) = try rewrite(head)
      head = []
    }
    guard let expected = bodyBytes else { return [] }
    bodyBytes = expected - min(expected, rest.count)
    return admitted + rest.prefix(expected)
  }

  /// Whatever a program might read differently is refused.
  private func rewrite(_ head: [UInt8]) throws(RequestRefusal) -> (head: [UInt8], bodyBytes: Int) {
    let malformed: RequestRefusal = Self.refusal("400 Bad Request", "it is no HTTP/1 request")
    let lines: [ArraySlice<UInt8>] = head.split(separator: UInt8(ascii: "\n"))
      .map { $0.last == UInt8(ascii: "\r") ? $0.dropLast() : $0 }.filter { !$0.isEmpty }
    guard let first = lines.first, lines.allSatisfy({ $0.allSatisfy { $0 >= 0x20 || $0 == 0x09 } }) else {
      throw malformed
    }
    let words = first.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
    guard words.count == 3, Self.isToken(words[0]), words[1].allSatisfy({ $0 > 0x20 && $0 < 0x7f }),
      ["HTTP/1.0", "HTTP/1.1"].contains(where: { words[2].elementsEqual($0.utf8) })
    else { throw malformed }
    let path = Array(words[1].prefix { $0 != UInt8(ascii: "?") })
    guard paths.contains(path) else {
      throw Self.refusal("404 Not Found", "\(String(decoding: path.prefix(200), as: UTF8.self)) is not exposed")
    }
    var result: [UInt8] = Array(first) + Self.lineEnd
    var length: Int?
    for line in lines.dropFirst() {
      guard let colon = line.firstIndex(of: UInt8(ascii: ":")), Self.isToken(line[..<colon]) else { throw malformed }
      switch String(decoding: line[..<colon], as: UTF8.self).lowercased() {
      case "connection", "keep-alive", "upgrade": continue
      case "transfer-encoding": throw Self.refusal("411 Length Required", "a body needs a Content-Length")
      case "content-length":
        let digits = line[(colon + 1)...].split { $0 <= 0x20 }
        guard length == nil, digits.count == 1, digits[0].allSatisfy({ (0x30...0x39).contains($0) }),
          let number = Int(String(decoding: digits[0], as: UTF8.self))
        else { throw malformed }
        length = number
      default: break
      }
      result += line + Self.lineEnd
    }
    return (result + Array("Connection: close\r\n\r\n".utf8), length ?? 0)
  }

  /// RFC 9110 §5.6.2.
  private static func isToken(_ bytes: ArraySlice<UInt8>) -> Bool {
    !bytes.isEmpty && bytes.allSatisfy { $0 > 0x20 && $0 < 0x7f && !"\"(),/:;<=>?@[\\]{}".utf8.contains($0) }
  }

  private static func refusal(_ status: String, _ detail: String) -> RequestRefusal {
    RequestRefusal(detail: detail, response: plainResponse(status, detail + "\n"))
  }
}

/// A whole HTTP/1.1 response, after which the connection is closed.
func plainResponse(_ status: String, _ body: String) -> [UInt8] {
  Array(
    "HTTP/1.1 \(status)\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: \(body.utf8.count)\r\n".utf8)
    + Array("Connection: close\r\n\r\n\(body)".utf8)
}
