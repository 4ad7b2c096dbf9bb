import Glibc
import HTTP
import Linux
import Synchronization
import Testing

@Suite struct BurstTests {
  /// Lets requests go on when so many are there.
  private final class Crowd: Sendable {
    private let size: Int
    private let waiting = Mutex<[CheckedContinuation<Void, Never>]>([])

    init(_ size: Int) { self.size = size }

    func join() async {
      await withCheckedContinuation { continuation in
        let all = waiting.withLock { waiting -> [CheckedContinuation<Void, Never>] in
          waiting.append(continuation)
          guard waiting.count == size else { return [] }
          defer { waiting = [] }
          return waiting
        }
        for continuation in all { continuation.resume() }
      }
    }
  }

  /// As those who wait for one change do: all are answered together, and ask again.
  @Test func clientsThatAskAgainAllAtOnceAreAllAnswered() async throws {
    // As many events as libmicrohttpd takes from the kernel at a time.
    let (count, rounds) = (128, 300)
    let crowd = Crowd(count)
    try await withServer(
      {
        $0.threads = 1
        $0.maxConnectionsPerClient = 0
      },
      handler: { _ in
        await crowd.join()
        return .text("ok")
      }
    ) { _, port in
      let clients = try (0..<count).map { _ in try RawClient(port: port) }
      let answers = await answers(clients.map(\.descriptor), rounds)
      #expect(answers == count * rounds)
      withExtendedLifetime(clients) {}
    }
  }

  /// Has each connection ask again as soon as it is answered.
  /// - Returns: how many answers came until there were enough, or none for ten seconds.
  private func answers(_ descriptors: [Int32], _ rounds: Int) async -> Int {
    await withCheckedContinuation { continuation in
      do throws(SystemError) {
        try DetachedThread.start(named: "burst") {
          continuation.resume(returning: (try? Self.ask(descriptors, rounds)) ?? 0)
        }
      } catch { continuation.resume(returning: 0) }
    }
  }

  private static func ask(_ descriptors: [Int32], _ rounds: Int) throws -> Int {
    let request = Array("GET / HTTP/1.1\r\nHost: h\r\n\r\n".utf8)
    let queue = try EventQueue()
    func send(_ descriptor: Int32) {
      _ = request.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, 0) }
    }
    for descriptor in descriptors {
      try queue.add(descriptor, .readable, token: UInt64(descriptor))
      send(descriptor)
    }
    var bytes = [UInt8](repeating: 0, count: 4096)
    var (answers, asked) = (0, descriptors.count)
    while answers < descriptors.count * rounds {
      let ready = try queue.wait(timeoutMilliseconds: 10_000)
      if ready.isEmpty { break }
      for event in ready {
        let descriptor = Int32(event.token)
        // An answer of a hundred bytes comes whole.
        guard recv(descriptor, &bytes, bytes.count, 0) > 0 else { return answers }
        answers += 1
        if asked < descriptors.count * rounds {
          asked += 1
          send(descriptor)
        }
      }
    }
    return answers
  }
}
