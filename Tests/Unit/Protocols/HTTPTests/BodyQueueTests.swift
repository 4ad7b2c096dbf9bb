import TestKit
import Testing

@testable import HTTP

/// Bodies that share memory and wait for it.
@Suite(.timeLimit(.minutes(5))) struct BodyQueueTests {
  private func isHeld(_ verdict: HTTPBodyVerdict) -> Bool { if case .holdIn = verdict { true } else { false } }

  @Test func largeBodiesLeaveRoomForSmallOnes() async {
    let queue = HTTPBodyQueue(bytes: 2560, timeout: .zero)
    var held: [HTTPBodyVerdict] = [await queue.verdict(forUpTo: 1 << 30), await queue.verdict(forUpTo: 640)]
    #expect(held.allSatisfy(isHeld))
    for bytes in [1 << 30, 11] { #expect(await !isHeld(queue.verdict(forUpTo: bytes))) }
    for _ in 0..<33 { held.append(await queue.verdict(forUpTo: 10)) }
    #expect(held.count(where: isHeld) == 34)
    held = []
    #expect(await isHeld(queue.verdict(forUpTo: 1 << 30)))
  }

  @Test func aBodyWaitsUntilAnotherIsAnsweredOrGivenUp() async throws {
    let queue = HTTPBodyQueue(bytes: 80, timeout: .seconds(600))
    let (screened, handled) = (Locked(0), Locked(0))
    let screen: HTTPBodyScreening.Screen = { _, length in
      screened.withLock { $0 += 1 }
      return .pending { await queue.verdict(forUpTo: length ?? 50) }
    }
    let head = "PUT / HTTP/1.1\r\nHost: x\r\n"
    try await withServer(
      { $0.screen = screen },
      handler: { request in
        handled.withLock { $0 += 1 }
        return .text("\(request.body.count)")
      },
      { _, port in
        var stalled: RawClient? = try RawClient(port: port)
        stalled?.send(head + "Content-Length: 60\r\nExpect: 100-continue\r\n\r\n")
        #expect(await stalled?.read { $0.count > 12 }.starts(with: "HTTP/1.1 100".utf8) == true)
        let whole: String = head + "Content-Length: 1000\r\n\r\n" + String(repeating: "x", count: 1000)
        let waiting = (0..<4).map { _ in Task { try await RawClient(port: port).exchange(whole).text } }
        try await until("all have been screened") { screened.withLock { $0 } == 5 }
        #expect(handled.withLock { $0 } == 0)
        stalled = nil
        for request in waiting { #expect(try await request.value == "1000") }
        // A chunked body may have what its room was made for.
        for (count, status) in [(50, 200), (51, 413), (50, 200)] {
          let chunk = "\(String(count, radix: 16))\r\n\(String(repeating: "x", count: count))\r\n0\r\n\r\n"
          let answer = try await RawClient(port: port).exchange(head + "Transfer-Encoding: chunked\r\n\r\n" + chunk)
          #expect(answer.status.hasPrefix("HTTP/1.1 \(status)"))
        }
      })
  }
}
