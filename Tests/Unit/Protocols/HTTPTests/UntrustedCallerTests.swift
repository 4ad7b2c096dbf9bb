import Linux
import TLS
import TestKit
import Testing

@testable import HTTP

/// What a caller can make the server hold before anything is known of it.
@Suite(.timeLimit(.minutes(5))) struct UntrustedCallerTests {
  private func withScreen(_ body: (UInt16) async throws -> Void) async throws {
    let budget = HTTPBodyBudget(bytes: 100)
    let screen: HTTPBodyScreening.Screen = { head, _ in
      .pending {
        switch head.target.path {
        case "/hold": .hold
        case "/budget": .holdWithin(budget)
        case "/drop": .drop
        default: .refuse(.text("no", status: .forbidden))
        }
      }
    }
    try await withServer(
      { $0.screen = screen }, handler: { .text("\($0.body.count)") }, { _, port in try await body(port) })
  }

  private func request(_ path: String, _ count: Int, isChunked: Bool = false) -> String {
    let body = String(repeating: "x", count: count)
    return "PUT \(path) HTTP/1.1\r\nHost: x\r\n"
      + (isChunked
        ? "Transfer-Encoding: chunked\r\n\r\n\(String(count, radix: 16))\r\n\(body)\r\n0\r\n\r\n"
        : "Content-Length: \(count)\r\n\r\n\(body)")
  }

  @Test(arguments: [false, true]) func theVerdictDecidesWhatTheHandlerGets(isChunked: Bool) async throws {
    try await withScreen { port in
      for (path, count, status, text) in [
        ("/hold", 200_000, 200, "200000"), ("/drop", 200_000, 200, "0"), ("/other", 200_000, 403, "no"),
        ("/budget", 100, 200, "100"), ("/budget", 101, 413, "the bodies"),
      ] {
        let answer = try await RawClient(port: port).exchange(request(path, count, isChunked: isChunked))
        #expect(answer.status.hasPrefix("HTTP/1.1 \(status)") && answer.text.hasPrefix(text), "\(path) \(count)")
      }
    }
  }

  @Test func aLengthOfZeroDoesNotHideAChunkedBodyFromTheScreen() async throws {
    try await withScreen { port in
      let head = "PUT /other HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n"
      let answer = try await RawClient(port: port).exchange(head + "1\r\nx\r\n0\r\n\r\n")
      // Newer versions of libmicrohttpd refuse the pair of fields themselves.
      #expect(answer.status.hasPrefix("HTTP/1.1 403") || answer.status.hasPrefix("HTTP/1.1 400"), "\(answer.status)")
    }
  }

  @Test func aRefusalComesBeforeABodyThatIsLargeOrWaits() async throws {
    try await withScreen { port in
      for fields in ["Content-Length: 60000000", "Content-Length: 5\r\nExpect: 100-continue"] {
        let answer = try await RawClient(port: port).exchange("PUT /other HTTP/1.1\r\nHost: x\r\n\(fields)\r\n\r\n")
        #expect(answer.status.hasPrefix("HTTP/1.1 403"))
      }
      for length in ["\(Int64.max)", "\(UInt64.max - 1)", "\(UInt64.max)0", "-1"] {
        let client = try RawClient(port: port)
        client.send("PUT /hold HTTP/1.1\r\nHost: x\r\nContent-Length: \(length)\r\n\r\n")
        let answer = await client.read { $0.count > 10 }
        // libmicrohttpd 0.9.72 hangs up on a length that it cannot read.
        #expect(answer.starts(with: "HTTP/1.1 4".utf8) || (answer.isEmpty && UInt64(length) == nil), "\(length)")
      }
    }
  }

  @Test func aBudgetIsSharedAndComesBack() async throws {
    try await withScreen { port in
      var first: RawClient? = try RawClient(port: port)
      first?.send("PUT /budget HTTP/1.1\r\nHost: x\r\nContent-Length: 60\r\nExpect: 100-continue\r\n\r\n")
      #expect(await first?.read { $0.count > 12 }.starts(with: "HTTP/1.1 100".utf8) == true)
      #expect(try await RawClient(port: port).exchange(request("/budget", 60)).status.hasPrefix("HTTP/1.1 429"))
      #expect(try await RawClient(port: port).exchange(request("/hold", 60)).text == "60")
      first = nil
      try await until("the budget is back") {
        try await RawClient(port: port).exchange(request("/budget", 100)).text == "100"
      }
    }
  }

  @Test(arguments: [(8, 0), (1000, 8)]) func stalledHandshakesMakeRoomForACaller(inAll: Int, perAddress: Int)
    async throws
  {
    let folder = try TemporaryFolder()
    var subject = CertificateSubject(commonName: "x", days: 2, now: Int(Clock.realtimeNanoseconds / 1_000_000_000))
    let authority = try CertificateAndKey.authority(subject)
    (subject.commonName, subject.addresses) = ("server", [[127, 0, 0, 1]])
    let own = try authority.issue(subject, isServer: true, isClient: false)
    let security = HTTPServerSecurity(certificate: try ServedCertificate(certificate: own.certificate, key: own.key))
    var tls = HTTPClientConfiguration.TLS()
    tls.caFile = folder.path + "/ca.pem"
    try Files.replace(folder.path + "/ca.pem", with: authority.certificate)
    try await withServer(
      {
        ($0.security, $0.maxHandshakes, $0.maxConnectionsPerClient, $0.headerTimeout) = (
          security, inAll, perAddress, .seconds(600)
        )
      },
      handler: { .text("\($0.body.count)") },
      { server, port in
        let large = try StalledHandshake(port: port, bytes: 100_000)
        try await until("the large one is closed") { large.isClosed }
        let stalled = try (0..<40).map { _ in try StalledHandshake(port: port) }
        try await until("eight at most are left") { stalled.count { !$0.isClosed } <= 8 }
        let response = try await HTTPClient().request(
          HTTPClientRequest(
            method: .put, url: "https://127.0.0.1:\(port)/", body: [UInt8](repeating: 0, count: 500_000)),
          tls: tls)
        #expect(try await response.bytes() == Array("500000".utf8))
        #expect(stalled.contains { !$0.isClosed })
      })
  }
}
