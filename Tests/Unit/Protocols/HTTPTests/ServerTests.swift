import CZ
import Glibc
import Linux
import Synchronization
import TestKit
import Testing

@testable import HTTP

@Suite(.timeLimit(.minutes(10))) struct ServerTests {
  @Test func aRequestArrivesWhole() async throws {
    let seen = Mutex<HTTPRequest?>(nil)
    try await withServer(handler: { request in
      seen.withLock { $0 = request }
      return .text("hi", status: .created, headers: ["X-Nomad-Index": "7"])
    }) { _, port in
      let response = try await RawClient(port: port).exchange(
        "PUT /v1/job/a%2Fb?x=1&x=2 HTTP/1.1\r\nHost: h\r\nX-Nomad-Token: secret\r\nContent-Length: 5\r\n\r\nhello")
      #expect(response.status == "HTTP/1.1 201 Created" && response.text == "hi")
      #expect(response.headers["x-nomad-index"] == "7" && response.headers["date"] != nil)
      let request = try #require(seen.withLock { $0 })
      #expect(
        request.method == .put && request.target.segments == ["v1", "job", "a/b"] && request.body == Array("hello".utf8)
      )
      #expect(request.query.all("x") == ["1", "2"] && request.headers["x-nomad-token"] == "secret")
      #expect(request.remoteAddress == "127.0.0.1")
    }
  }

  @Test(arguments: [false, true]) func aConnectionServesRequestAfterRequest(runsInline: Bool) async throws {
    try await withServer(runsInline: runsInline, handler: { .text($0.target.path) }) { server, port in
      let client = try RawClient(port: port)
      for index in 0..<50 {
        let response = await client.exchange("GET /\(index) HTTP/1.1\r\nHost: h\r\n\r\n")
        #expect(response.text == "/\(index)")
      }
      #expect(server.connectionCount == 1)
      client.send("GET /a HTTP/1.1\r\nHost: h\r\n\r\nGET /b HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
      let both = String(decoding: await client.readToEnd(), as: UTF8.self)
      #expect(both.contains("/a") && both.hasSuffix("/b"))
    }
  }

  @Test(arguments: [false, true]) func headGetsTheLengthAndNoBody(runsInline: Bool) async throws {
    let produced = Atomic<Bool>(false)
    try await withServer(
      runsInline: runsInline,
      handler: { request in
        if request.target.path == "/stream" {
          return HTTPResponse(body: .stream { _ in produced.store(true, ordering: .relaxed) })
        }
        return .text("12345")
      }
    ) { _, port in
      let client = try RawClient(port: port)
      client.send("HEAD / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
      let response = try #require(RawResponse(await client.readToEnd()))
      #expect(response.headers["content-length"] == "5" && response.body.isEmpty)
      let second = try RawClient(port: port)
      second.send("HEAD /stream HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
      let streamed = try #require(RawResponse(await second.readToEnd()))
      #expect(streamed.body.isEmpty && streamed.headers["content-length"] == nil, "nobody knows how long it would be")
      let ran = produced.load(ordering: .relaxed)
      #expect(!ran)
    }
  }

  @Test func anUpgradeIsReleasedWhenItsCallerHasGone() async throws {
    final class Witness: Sendable {
      let steps: AsyncStream<String>.Continuation

      init(_ steps: AsyncStream<String>.Continuation) { self.steps = steps }
      deinit { steps.yield("released") }
    }

    let steps = AsyncStream<String>.makeStream()
    let hangUp = AsyncStream<Void>.makeStream()
    try await withServer(handler: { _ in
      let witness = Witness(steps.continuation)
      witness.steps.yield("asked")
      for await _ in hangUp.stream {}

      return HTTPResponse(
        status: .switchingProtocols, headers: ["Upgrade": "test"],
        body: .upgrade { _ in withExtendedLifetime(witness) {} })
    }) { _, port in
      var seen = steps.stream.makeAsyncIterator()
      do {
        let client = try RawClient(port: port)
        client.send("GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: test\r\n\r\n")
        _ = await seen.next()

        // Closing then resets the connection, so that no response can be written.
        var reset = linger(l_onoff: 1, l_linger: 0)
        setsockopt(client.descriptor, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
      }

      hangUp.continuation.finish()
      let last = await seen.next()
      #expect(last == "released")
    }
  }

  @Test func aBadTargetIsAnsweredInWords() async throws {
    try await withServer(handler: { _ in .text("reached") }) { _, port in
      let response = try await RawClient(port: port).exchange("GET /%zz HTTP/1.1\r\nHost: h\r\n\r\n")
      #expect(response.status.contains("400") && response.text.contains("hexadecimal"))
    }
  }

  @Test func aBodyBeyondTheLimitIsAnswered413() async throws {
    try await withServer({ $0.maxBodyBytes = 1000 }, handler: { .text("\($0.body.count)") }) { _, port in
      let fits = try await RawClient(port: port).exchange(
        "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\n" + String(repeating: "x", count: 1000))
      #expect(fits.text == "1000")
      let announced = try await RawClient(port: port).exchange(
        "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1001\r\n\r\n")
      #expect(announced.status.contains("413") && announced.text.contains("1000 bytes"))
      let chunk = "400\r\n" + String(repeating: "x", count: 1024) + "\r\n"
      let chunked = try await RawClient(port: port).exchange(
        "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n" + chunk + chunk + "0\r\n\r\n")
      #expect(chunked.status.contains("413") && chunked.text.contains("1000 bytes"))
    }
  }

  @Test(arguments: [(1, 32_000, "200"), (40, 790, "200"), (1, 33_000, "431")])
  func cookiesCountOnce(count: Int, bytes: Int, status: String) async throws {
    try await withServer({ _ in }, handler: { _ in .text("reached") }) { _, port in
      let cookies = (0..<count).map { "c\($0)=" + String(repeating: "x", count: bytes) }.joined(separator: "; ")
      let answer = try await RawClient(port: port).exchange("GET / HTTP/1.1\r\nHost: h\r\nCookie: \(cookies)\r\n\r\n")
      #expect(answer.status.contains(status))
    }
  }

  @Test func aHeaderBeyondTheLimitIsRefused() async throws {
    try await withServer({ $0.maxHeaderBytes = 8192 }, handler: { _ in .text("reached") }) { _, port in
      let client = try RawClient(port: port)
      client.send("GET / HTTP/1.1\r\nHost: h\r\nX: " + String(repeating: "x", count: 20000) + "\r\n\r\n")
      let answer = String(decoding: await client.readToEnd(), as: UTF8.self)
      #expect(answer.hasPrefix("HTTP/1.1 4") && !answer.contains("reached"))
    }
  }

  @Test(arguments: [false, true]) func aStreamDeliversEachWriteAtOnce(runsInline: Bool) async throws {
    let (gate, open) = AsyncStream.makeStream(of: Void.self)
    try await withServer(
      runsInline: runsInline,
      handler: { _ in
        HTTPResponse(
          body: .stream { writer in
            var turns = gate.makeAsyncIterator()
            for index in 0..<5 {
              try await writer.write("line \(index)\n")
              _ = await turns.next()
            }
          })
      }
    ) { _, port in
      let client = try RawClient(port: port)
      client.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
      for index in 0..<5 {
        // The producer waits for us: what it wrote must come without the next write.
        let bytes = await client.read { String(decoding: $0, as: UTF8.self).contains("line \(index)\n") }
        #expect(String(decoding: bytes, as: UTF8.self).contains("line \(index)\n"))
        open.yield()
      }
      let end = await client.read { $0.suffix(5).elementsEqual("0\r\n\r\n".utf8) }
      #expect(end.suffix(5).elementsEqual("0\r\n\r\n".utf8))
    }
  }

  @Test(arguments: [false, true]) func aProducerThatThrowsCutsTheConnection(runsInline: Bool) async throws {
    struct Broken: Error {}
    try await withServer(
      runsInline: runsInline,
      handler: { _ in
        HTTPResponse(
          body: .stream { writer in
            try await writer.write("half")
            throw Broken()
          })
      }
    ) { _, port in
      let client = try RawClient(port: port)
      client.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
      let text = String(decoding: await client.readToEnd(), as: UTF8.self)
      #expect(!text.hasSuffix("0\r\n\r\n"))
    }
  }

  @Test func aSlowReaderHoldsTheProducerBack() async throws {
    let written = Atomic<Int>(0)
    let ended = Atomic<Bool>(false)
    try await withServer(
      { $0.streamBufferBytes = 64 << 10 },
      handler: { _ in
        HTTPResponse(
          body: .stream { writer in
            defer { ended.store(true, ordering: .relaxed) }
            let block = [UInt8](repeating: 65, count: 64 << 10)
            for _ in 0..<2000 {
              try await writer.write(block)
              written.add(block.count, ordering: .relaxed)
            }
          })
      }
    ) { _, port in
      var client: RawClient? = try RawClient(port: port)
      client?.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
      var last = -1
      // Until nothing more goes for a tenth of a second.
      while written.load(ordering: .relaxed) != last || last == 0 {
        last = written.load(ordering: .relaxed)
        try await Task.sleep(for: .milliseconds(100))
      }
      let endedEarly = ended.load(ordering: .relaxed)
      #expect(last < 2000 * (64 << 10) && !endedEarly)
      client = nil
      try await until("the producer ends when its client leaves") { ended.load(ordering: .relaxed) }
      let total = written.load(ordering: .relaxed)
      #expect(total < 2000 * (64 << 10))
    }
  }

  @Test func anInlineHandlerStaysOnTheThreadThatReadTheRequest() async throws {
    let threads = Mutex<Set<pthread_t>>([])
    let note: @Sendable () -> Void = { threads.withLock { _ = $0.insert(pthread_self()) } }
    try await withServer(
      { $0.threads = 1 }, runsInline: true,
      handler: { _ in
        note()
        // Nobody waits for this to be over: it is what suspends the connection, as a commit does.
        try? await Task.sleep(for: .milliseconds(1))
        note()
        return .text("ok")
      }
    ) { _, port in
      let client = try RawClient(port: port)
      for _ in 0..<20 { #expect(await client.exchange("GET / HTTP/1.1\r\nHost: h\r\n\r\n").text == "ok") }
    }
    #expect(threads.withLock { $0.count } == 1)
  }

  /// The connection is resumed for the handler, which goes on although nobody is there any more.
  @Test func anInlineHandlerEndsAlsoWhenItsClientHasLeft() async throws {
    let gate = Gate()
    let started = Atomic<Int>(0), ended = Atomic<Int>(0)
    try await withServer(
      runsInline: true,
      handler: { _ in
        started.add(1, ordering: .relaxed)
        for _ in 0..<3 { await gate.wait() }
        ended.add(1, ordering: .relaxed)
        return .text("late")
      }
    ) { server, port in
      for _ in 0..<20 { try RawClient(port: port).send("GET / HTTP/1.1\r\nHost: h\r\n\r\n") }
      try await until("the handlers run") { started.load(ordering: .relaxed) == 20 }
      await gate.open()
      try await until("the handlers end") { ended.load(ordering: .relaxed) == 20 }
      try await until("the connections are gone") { server.connectionCount == 0 }
    }
  }

  @Test(arguments: [false, true]) func aClientThatLeavesCancelsItsHandler(runsInline: Bool) async throws {
    let started = Atomic<Int>(0), cancelled = Atomic<Int>(0)
    try await withServer(
      runsInline: runsInline,
      handler: { _ in
        started.add(1, ordering: .relaxed)
        // Longer than the test waits: only a cancellation ends it in time.
        do { try await Task.sleep(for: .seconds(60)) } catch { cancelled.add(1, ordering: .relaxed) }
        return .text("late")
      }
    ) { server, port in
      var client: RawClient? = try RawClient(port: port)
      client?.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
      try await until("the handler runs") { started.load(ordering: .relaxed) == 1 }
      client = nil
      try await until("the handler is cancelled") { cancelled.load(ordering: .relaxed) == 1 }
      try await until("the connection is gone") { server.connectionCount == 0 }
    }
  }

  @Test(arguments: [false, true]) func largeTextIsCompressedForWhoAcceptsIt(runsInline: Bool) async throws {
    let text = String(repeating: "{\"ID\":\"example\",\"Status\":\"running\"}\n", count: 1000)
    try await withServer(
      runsInline: runsInline,
      handler: { request in
        request.target.path == "/binary"
          ? HTTPResponse(headers: ["Content-Type": "application/octet-stream"], bytes: Array(text.utf8)) : .text(text)
      }
    ) { _, port in
      let client = try RawClient(port: port)
      let plain = await client.exchange("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
      #expect(plain.text == text && plain.headers["content-encoding"] == nil)
      let packed = await client.exchange("GET / HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip, deflate\r\n\r\n")
      #expect(packed.headers["content-encoding"] == "gzip" && packed.headers["vary"] == "Accept-Encoding")
      #expect(packed.body.count < 2000 && gunzip(packed.body, text.utf8.count) == Array(text.utf8))
      let binary = await client.exchange("GET /binary HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n\r\n")
      #expect(binary.headers["content-encoding"] == nil && binary.text == text)
    }
  }

  @Test func aStreamedDocumentIsCompressedToo() async throws {
    let piece: [UInt8] = Array((0..<20_000).map { "\($0 * 7919)" }.joined().utf8)
    try await withServer(handler: { _ in
      var response = HTTPResponse(body: .stream { writer in for _ in 0..<10 { try await writer.write(piece) } })
      response.isDocument = true
      return response
    }) { _, port in
      // An answer in HTTP/1.0 has no chunks to take apart.
      let client = try RawClient(port: port)
      client.send("GET / HTTP/1.0\r\nAccept-Encoding: gzip\r\n\r\n")
      let packed = try #require(RawResponse(await client.readToEnd()))
      #expect(packed.headers["content-encoding"] == "gzip" && packed.body.count < 10 * piece.count)
      #expect(gunzip(packed.body, 10 * piece.count) == Array(repeatElement(piece, count: 10).joined()))
    }
  }

  @Test func theKernelProbesASilentCaller() async throws {
    try await withServer(handler: { _ in .text("here") }) { _, port in
      let client = try RawClient(port: port)
      #expect(await client.exchange("GET / HTTP/1.1\r\nHost: h\r\n\r\n").text == "here")

      // In proc_net_tcp(5), state 01 is an open connection, and timer 02 that of its probes.
      try await until("the server's end has a keep-alive timer") {
        try Files.readText("/proc/thread-self/net/tcp").split(separator: "\n").dropFirst().contains { line in
          let fields = line.split(separator: " ")
          return UInt16(fields[1].suffix(4), radix: 16) == port && fields[3] == "01" && fields[5].hasPrefix("02:")
        }
      }
      withExtendedLifetime(client) {}
    }
  }

  @Test func aUnixSocketServesAndGoes() async throws {
    let folder = try TemporaryFolder()
    let path = folder.file("http.sock")
    var configuration = HTTPServerConfiguration(addresses: [.unix(path: path), .tcp(host: "127.0.0.1", port: 0)])
    configuration.maxConnectionsPerClient = 1
    let server = try HTTPServer(configuration: configuration, handler: { .text($0.remoteAddress + "|") })
    try server.start()
    var status = stat()
    #expect(stat(path, &status) == 0 && status.st_mode & 0o777 == 0o600)
    let clients = try (0..<3).map { _ in try RawClient(path: path) }
    for client in clients { #expect(await client.exchange("GET / HTTP/1.1\r\nHost: h\r\n\r\n").text == "|") }
    // A second server on a live socket is refused; on a dead one it starts.
    let second = try HTTPServer(configuration: .init(addresses: [.unix(path: path)]), handler: { _ in .text("2") })
    #expect(throws: HTTPServerError.self) { try second.start() }
    await server.stop(drain: .zero)
    #expect(stat(path, &status) != 0)
  }

  @Test func anAddressInUseIsNamedWithAdvice() async throws {
    try await withServer(handler: { _ in .text("") }) { server, port in
      let second = try HTTPServer(
        configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: port)]), handler: { _ in .text("") })
      let error = #expect(throws: HTTPServerError.self) { try second.start() }
      #expect(error?.description.contains("127.0.0.1:\(port) failed: EADDRINUSE") == true)
      let odd = try HTTPServer(
        configuration: .init(addresses: [.tcp(host: "localhost", port: 0)]), handler: { _ in .text("") })
      #expect(throws: HTTPServerError.self) { try odd.start() }
    }
  }

  @Test func aTrickledHeadIsCutAtItsDeadline() async throws {
    try await withServer({ $0.headerTimeout = .milliseconds(500) }, handler: { _ in .text("reached") }) { _, port in
      let client = try RawClient(port: port)
      let start = ContinuousClock.now
      let trickle = Task {
        for byte in "GET / HTTP/1.1\r\nHost: hhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhh" {
          client.send(String(byte))
          try await Task.sleep(for: .milliseconds(50))
        }
      }
      let answer = await client.readToEnd()
      trickle.cancel()
      #expect(!String(decoding: answer, as: UTF8.self).contains("reached"))
      #expect(ContinuousClock.now - start < .seconds(8))
    }
  }

  @Test func aChunkedBodyGetsMoreTimeForWhatHasArrived() async throws {
    try await withServer({ $0.bodyTimeout = .seconds(2) }, handler: { .text("\($0.body.count)") }) { _, port in
      let head = "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
      let large = try RawClient(port: port)
      large.send(head + "400000\r\n" + String(repeating: "x", count: 4 << 20) + "\r\n")
      let small = try RawClient(port: port)
      small.send(head + "1\r\nx\r\n")
      // It began later, so the first one's own two seconds are over when it is cut.
      #expect(await small.readToEnd().isEmpty)
      #expect(await large.exchange("0\r\n\r\n").text == "4194304")
    }
  }

  @Test func oneClientCannotTakeAllConnections() async throws {
    try await withServer({ $0.maxConnectionsPerClient = 3 }, handler: { _ in .text("ok") }) { server, port in
      let clients = try (0..<3).map { _ in try RawClient(port: port) }
      for client in clients { #expect(await client.exchange("GET / HTTP/1.1\r\nHost: h\r\n\r\n").text == "ok") }
      let fourth = try RawClient(port: port)
      let refusal = try #require(RawResponse(await fourth.readToEnd()))
      #expect(refusal.status.contains("429") && refusal.text.contains("limit is 3"))
    }
  }

  @Test(arguments: [false, true]) func aThousandBlockingRequestsNeedFewThreads(runsInline: Bool) async throws {
    let waiting = Atomic<Int>(0)
    let gate = Gate()
    /// Those of the HTTP library: other tests run threads of their own at the same time.
    func threads() throws -> Int {
      try FileDescriptor.open("/proc/self/task", [.directory]).entries().count { thread in
        (try? Files.readText("/proc/self/task/\(thread.name)/comm"))?.hasPrefix("MHD") == true
      }
    }
    let before = try threads()
    try await withServer(
      { $0.maxConnectionsPerClient = 0 }, runsInline: runsInline,
      handler: { _ in
        waiting.add(1, ordering: .relaxed)
        await gate.wait()
        return .text("woken")
      }
    ) { _, port in
      let clients = try (0..<1000).map { _ in try RawClient(port: port) }
      for client in clients { client.send("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n") }
      try await until("all thousand wait") { waiting.load(ordering: .relaxed) == 1000 }
      // A thread for each request would be a thousand.
      #expect(try threads() - before < 500)
      await gate.open()
      var answered = 0
      for client in clients where String(decoding: await client.readToEnd(), as: UTF8.self).hasSuffix("woken") {
        answered += 1
      }
      #expect(answered == 1000)
    }
  }

  @Test(arguments: [false, true]) func aServerStopsUnderFireWithoutHarm(runsInline: Bool) async throws {
    for _ in 0..<5 {
      try await withServer(
        { $0.maxConnectionsPerClient = 0 }, runsInline: runsInline, handler: { .text($0.target.path) }
      ) {
        server, port in
        let clients = try (0..<8).map { _ in try RawClient(port: port) }
        await withTaskGroup(of: Void.self) { group in
          for client in clients {
            group.addTask {
              while true {
                let response = await client.exchange("GET /x HTTP/1.1\r\nHost: h\r\n\r\n")
                guard response.status.contains("200") else { return }
              }
            }
          }
          group.addTask {
            try? await Task.sleep(for: .milliseconds(30))
            await server.stop(drain: .zero)
          }
        }
        #expect(server.connectionCount == 0)
      }
    }
  }

  @Test(arguments: [false, true]) func stoppingDrainsThenCancelsThenCuts(runsInline: Bool) async throws {
    let phases = Mutex<[String]>([])
    var configuration = HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)])
    configuration.threads = 1
    let stubborn = Gate()
    let server = try HTTPServer(
      configuration: configuration, runsInline: runsInline,
      handler: { request in
        phases.withLock { $0.append("began") }
        switch request.target.path {
        case "/short":
          try? await Task.sleep(for: .milliseconds(100))
          return .text("short")
        case "/long":
          do { try await Task.sleep(for: .seconds(60)) } catch { return .text("cancelled") }
          return .text("long")
        case "/stream":
          return HTTPResponse(
            body: .stream { writer in
              try await writer.write("first")
              phases.withLock { $0.append("wrote") }
              try await Task.sleep(for: .seconds(60))
            })
        default:
          await stubborn.wait()
          return .text("never")
        }
      })
    let addresses = try server.start()
    guard case .tcp(_, let port) = addresses[0] else {
      Issue.record("no TCP address")
      return
    }
    let paths = ["/short", "/long", "/stream", "/stubborn"]
    let clients = try paths.map { path in
      let client = try RawClient(port: port)
      client.send("GET \(path) HTTP/1.1\r\nHost: h\r\n\r\n")
      return client
    }
    try await until("all have begun") { phases.withLock { $0.count == 5 } }
    let start = ContinuousClock.now
    await server.stop(drain: .milliseconds(400))
    // The handlers would take a minute.
    #expect(ContinuousClock.now - start < .seconds(30))
    var answers: [String] = []
    for client in clients { answers.append(String(decoding: await client.readToEnd(), as: UTF8.self)) }
    #expect(answers[0].hasSuffix("short"))
    #expect(answers[1].hasSuffix("cancelled"))
    #expect(answers[2].contains("first") && !answers[2].hasSuffix("0\r\n\r\n"))
    #expect(answers[3].contains("503"))
    #expect(server.connectionCount == 0 && server.addresses.isEmpty)
    #expect(throws: (any Error).self) { try RawClient(port: port) }
    await stubborn.open()
  }
}

/// Lets waiters through once it is open.
actor Gate {
  private var isOpen = false
  private var waiters: [CheckedContinuation<Void, Never>] = []

  func wait() async {
    if isOpen { return }
    await withCheckedContinuation { waiters.append($0) }
  }

  func open() {
    isOpen = true
    for waiter in waiters { waiter.resume() }
    waiters = []
  }
}

/// zlib's own reading of the gzip format.
func gunzip(_ bytes: [UInt8], _ size: Int) -> [UInt8] {
  var stream = z_stream()
  guard serai_gunzip_begin(&stream) == Z_OK else { return [] }
  defer { inflateEnd(&stream) }
  return [UInt8](unsafeUninitializedCapacity: size + 1) { target, count in
    bytes.withUnsafeBufferPointer { source in
      stream.next_in = UnsafeMutablePointer(mutating: source.baseAddress)
      stream.avail_in = UInt32(source.count)
      stream.next_out = target.baseAddress
      stream.avail_out = UInt32(target.count)
      if inflate(&stream, Z_FINISH) == Z_STREAM_END { count = target.count - Int(stream.avail_out) }
    }
  }
}
