import Linux
import Synchronization
import TestKit
import Testing

@testable import Transport

/// Calls and streams that are served on the reactor's thread, without a task.
@Suite(.timeLimit(.minutes(10))) struct DirectTests {
  private func directEndpoint(_ direct: @escaping RPCEndpoint.DirectHandler) throws -> RPCEndpoint {
    try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "server")),
      handler: { request in Array("ordinary ".utf8) + request.body }, directHandler: direct)
  }

  @Test func manyCallsAreAnsweredTogether() async throws {
    let waiting = Mutex<[(RPCRequest, RPCReply)]>([])
    let server = try directEndpoint { request, reply in
      guard request.method == "direct" else { return false }
      waiting.withLock { $0.append((request, reply)) }
      return true
    }
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    let answers = try await withThrowingTaskGroup(of: (Int, [UInt8]).self) { group in
      for number in 0..<100 {
        group.addTask {
          (number, try await connection.call(method: "direct", body: [UInt8(number)], timeout: .seconds(10)))
        }
      }
      try await until("all calls are there") { waiting.withLock { $0.count } == 100 }
      let toSend = waiting.withLock { waiting in
        waiting.compactMap { request, reply in
          let isOdd = request.body[0] % 2 == 1
          return reply.queue(isOdd ? .failure(RPCError(.conflict, "odd")) : .success([request.body[0], 7]))
        }
      }
      // One connection: only the first answer's giver is told to send.
      #expect(toSend.count == 1)
      for connection in toSend { connection.sendQueued() }
      var answers: [Int: [UInt8]] = [:]
      while let result = await group.nextResult() {
        switch result {
        case .success(let (number, bytes)): answers[number] = bytes
        case .failure(let error): #expect(error as? RPCError == RPCError(.conflict, "odd"))
        }
      }
      return answers
    }
    #expect(answers.count == 50)
    #expect(answers.allSatisfy { $0.key % 2 == 0 && $0.value == [UInt8($0.key), 7] })
    #expect(
      try await connection.call(method: "other", body: [1], timeout: .seconds(30)) == Array("ordinary ".utf8) + [1])
    try await until("no call is left open") { server.connections.allSatisfy { $0.streamCount == 0 } }
    await client.close()
    await server.close()
  }

  @Test func whatWasReadIsFollowedUpOnTheSameThread() async throws {
    let waiting = Mutex<[RPCReply]>([])
    let isFollowed = Mutex<[Bool]>([])
    let server = try directEndpoint { request, reply in
      isFollowed.withLock { $0.append(request.connection.isFollowedUp) }
      waiting.withLock { $0.append(reply) }
      return true
    }
    server.followUp { _ in
      let replies = waiting.withLock { waiting in
        defer { waiting = [] }
        return waiting
      }
      for reply in replies { reply.queue(.success([1]))?.sendQueued() }
    }
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    for _ in 0..<100 {
      #expect(try await connection.call(method: "direct", body: [], timeout: .seconds(10)) == [1])
    }
    #expect(isFollowed.withLock { $0 }.last == true)
    #expect(!connection.isFollowedUp, "this is another thread")
    await client.close()
    await server.close()
  }

  @Test func anotherThreadServesWhileAFollowUpIsHeldUp() async throws {
    let held = Mutex<[RPCReply]>([])
    let release = Semaphore()
    let blocked = Mutex(0)
    let server = try directEndpoint { request, reply in
      guard request.method == "hold" else { return false }
      held.withLock { $0.append(reply) }
      return true
    }
    server.followUp { block in
      for reply in held.withLock({ held in
        defer { held = [] }
        return held
      }) {
        let hasBlocked = block {
          blocked.withLock { $0 += 1 }
          release.wait()
        }
        reply.queue(.success([hasBlocked ? 1 : 0]))?.sendQueued()
      }
    }
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    @Sendable func call(_ method: String) async throws -> [UInt8] {
      try await connection.call(method: method, body: [], timeout: .seconds(30))
    }
    // Each round hands the sockets over and back; the last one ends while the thread is still away.
    for round in 0...20 {
      async let first = call("hold")
      try await until("the thread is held up") { blocked.withLock { $0 } == round + 1 }
      #expect(try await call("other") == Array("ordinary ".utf8))
      #expect(try await call("hold") == [0], "who serves in the place of another must not be held up, too")
      if round == 20 {
        async let closed: Void = server.close()
        release.signal()
        await closed
        _ = try? await first
      } else {
        release.signal()
        #expect(try await first == [1])
        #expect(try await call("other") == Array("ordinary ".utf8))
      }
    }
    await client.close()
  }

  @Test func aCallMayBeHandedOn() async throws {
    let server = try directEndpoint { request, reply in
      reply.hand(request)
      return true
    }
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    #expect(try await connection.call(method: "m", body: [9], timeout: .seconds(30)) == Array("ordinary ".utf8) + [9])
    await client.close()
    await server.close()
  }

  @Test func nobodyHearsAnAnswerThatComesTooLate() async throws {
    let held = Mutex<RPCReply?>(nil)
    let server = try directEndpoint { request, reply in
      guard request.method == "slow" else { return false }
      held.withLock { $0 = reply }
      return true
    }
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    let error = await #expect(throws: RPCError.self) {
      try await connection.call(method: "slow", body: [], timeout: .milliseconds(50))
    }
    #expect(error?.code == .deadlineExceeded)
    try await until("the call is there") { held.withLock { $0 != nil } }
    let late = try #require(held.withLock { $0 })
    try await until("the call is over here too") { server.connections.allSatisfy { $0.streamCount == 0 } }
    late.queue(.success([1]))?.sendQueued()
    #expect(try await connection.call(method: "m", body: [2], timeout: .seconds(30)) == Array("ordinary ".utf8) + [2])
    await client.close()
    await server.close()
  }

  @Test func aReceiverGetsAStreamsBytesInOrder() async throws {
    let taken = Mutex<[UInt8]>([])
    let mayReceive = Mutex(false)
    let server = try endpoint(streams: { _, stream in
      // Something has come by then.
      try await until("the writer has begun") { mayReceive.withLock { $0 } }
      stream.setReceiver { bytes in
        taken.withLock { $0 += bytes }
        return nil
      }
      while try await stream.read() != nil {}
    })
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    let stream = try await connection.openStream(method: "s")
    let all = (0..<2_000_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
    for start in stride(from: 0, to: all.count, by: 10_000) {
      try await stream.write(Array(all[start..<start + 10_000]))
      mayReceive.withLock { $0 = true }
    }
    stream.finish()
    #expect(try await stream.read() == nil)
    #expect(taken.withLock { $0 } == all)
    await client.close()
    await server.close()
  }

  @Test func aReceiverEndsAStreamThatItCannotRead() async throws {
    let server = try endpoint(streams: { _, stream in
      stream.setReceiver { bytes in bytes.contains(0) ? RPCError(.invalid, "a zero") : nil }
      while try await stream.read() != nil {}
    })
    let client = try endpoint("client")
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    let stream = try await connection.openStream(method: "s")
    try await stream.write([1, 2])
    try await stream.write([0])
    await #expect(throws: RPCError(.invalid, "a zero")) { try await stream.read() }
    await client.close()
    await server.close()
  }

  @Test func whatIsQueuedGoesOutWhenItIsSent() async throws {
    let server = try endpoint(streams: { _, stream in
      while let bytes = try await stream.read() { try await stream.write(bytes) }
    })
    var limits = RPCLimits()
    limits.sendBufferBytes = 100
    let client = try endpoint("client", limits: limits)
    let connection = try await client.connect(to: "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))")
    let stream = try await connection.openStream(method: "s")
    #expect(try stream.queue([1]))
    #expect(try stream.queue([2]))
    connection.sendQueued()
    var echo: [UInt8] = []
    while echo.count < 2, let bytes = try await stream.read() { echo += bytes }
    #expect(echo == [1, 2])
    stream.finish()
    #expect(try await stream.read() == nil)
    #expect(throws: RPCError.self) { try stream.queue([3]) }
    await client.close()
    await server.close()
  }
}
