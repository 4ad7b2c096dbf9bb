import TestKit
import Testing

@testable import Proxy

struct ProxyFilterTests {
  /// What reaches the program when the bytes come in pieces, and whether the caller is refused.
  private func run(_ filter: any RequestFilter, _ bytes: [UInt8], piece: Int) -> (passed: [UInt8], isRefused: Bool) {
    var (filter, passed) = (filter, [UInt8]())
    for start in stride(from: 0, to: bytes.count, by: piece) {
      guard let admitted = try? filter.admit(Array(bytes[start...].prefix(piece))) else { return (passed, true) }
      passed += admitted
    }
    return (passed, false)
  }

  private let request = Array(
    "POST /ok?x=1 HTTP/1.1\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\nabGET /no HTTP/1.1\r\n\r\n".utf8)

  @Test(arguments: [1, 7, 1000]) func oneRequestPasses(piece: Int) {
    let result = run(HTTP1Filter(paths: ["/ok"]), request, piece: piece)
    #expect(
      String(decoding: result.passed, as: UTF8.self)
        == "POST /ok?x=1 HTTP/1.1\r\nContent-Length: 2\r\nConnection: close\r\n\r\nab")
  }

  @Test(arguments: [
    "GET /ok/../no HTTP/1.1", "GET /okay HTTP/1.1", "GET http://h/ok HTTP/1.1", "GET /ok  HTTP/1.1", "PRI /ok HTTP/2.0",
    "GET /ok HTTP/1.1\r\nTransfer-Encoding: chunked", "GET /ok HTTP/1.1\r\nContent-Length : 5",
    "GET /ok HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 9", "GET /ok HTTP/1.1\r\nContent-Length: -1",
    "GET /ok HTTP/1.1\r\nContent-Length: 99999999999999999999", "GET /ok HTTP/1.1\r\nA: b\rc",
    "GET /ok HTTP/1.1\r\n folded: x", "",
    "GET /ok HTTP/1.1\r\nA: " + String(repeating: "a", count: 40000),
  ]) func whatIsAmbiguousIsRefused(head: String) {
    let result = run(HTTP1Filter(paths: ["/ok"]), Array((head + "\r\n\r\n").utf8), piece: 100)
    #expect(result.isRefused && result.passed.isEmpty)
  }

  private func frame(_ type: UInt8, _ flags: UInt8, _ stream: UInt8, _ payload: [UInt8]) -> [UInt8] {
    [0, 0, UInt8(payload.count), type, flags, 0, 0, 0, stream] + payload
  }

  /// The path enters the dynamic table (RFC 7541 §6.2.1), where it has index 62.
  private func path(_ text: String) -> [UInt8] { [0x44, UInt8(text.utf8.count)] + text.utf8 }

  private var session: [UInt8] {
    [
      Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8), frame(4, 0, 0, []), frame(1, 0x08, 1, [2, 0x83, 0, 0]),
      frame(9, 4, 1, path("/ok")), frame(0, 0, 1, [1, 2, 3]), frame(1, 5, 1, [0x90]), frame(1, 5, 3, [0x82, 0xbe]),
    ].flatMap { $0 }
  }

  @Test(arguments: [1, 5, 1000]) func everyRequestOfAnHTTP2ConnectionIsJudged(piece: Int) throws {
    #expect(run(try HTTP2Filter(paths: ["/ok"]), session, piece: piece) == (session, false))
    for block in [path("/no"), [0x84], [0x82], [0xbe] + path("/no"), [0xff]] {
      let result = run(try HTTP2Filter(paths: ["/ok"]), session + frame(1, 5, 5, block), piece: piece)
      #expect(result.isRefused && session.starts(with: result.passed))
    }
  }

  @Test func mutatedInputGivesTheSameVerdictHoweverItIsCut() throws {
    var random = SeededGenerator(seed: 35)
    for round in 0..<1000 {
      let isHTTP2 = round % 2 == 0
      var bytes = isHTTP2 ? session : request
      for _ in 0...random.below(3) { bytes[random.below(bytes.count)] = UInt8(random.below(256)) }
      let results = try [1 + random.below(9), 1000].map {
        run(isHTTP2 ? try HTTP2Filter(paths: ["/ok"]) : HTTP1Filter(paths: ["/ok"]), bytes, piece: $0)
      }
      #expect(results[0].isRefused == results[1].isRefused)
      if !results[0].isRefused { #expect(results[0].passed == results[1].passed) }
    }
  }
}
