import Codec
import Glibc
import Linux
import Model
import State
import TestKit
import Testing
import Transport

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct FaultTests {
  @Test(.enabled(if: isRoot, "mounts a small file system of its own: needs root"))
  func aFullDiskRefusesWritesAndIsLeftBehindWhenThereIsRoom() async throws {
    let disk = try SmallDisk()
    defer { disk.remove() }
    let server = try await TestServer(at: disk.path)
    try await server.run(makeJob("before"))
    disk.fill()
    // What is preallocated still takes some entries; each carries 64 KiB.
    var refused: ServerError?
    var accepted: [String] = []
    for number in 0..<100 where refused == nil {
      var request = JobRegisterRequest()
      request.job = makeJob("job-\(number)") { $0.meta = ["filler": String(repeating: "x", count: 1 << 16)] }
      do {
        _ = try await server.server.jobs.register(request, namespace: "default")
        accepted.append("job-\(number)")
        // What follows from it may be what finds the disk full.
        try await server.settle()
      } catch let error as ServerError {
        refused = error
      }
    }
    let error = try #require(refused)
    #expect(error.kind == .unavailable)
    #expect(error.message.contains("ENOSPC") || error.message.contains("full"), "\(error.message)")
    #expect(server.reader.jobs.count == accepted.count + 1, "a refused job has left no trace")
    disk.makeRoom()
    try await until("writes work again") { (try? await server.run(makeJob("after"))) != nil }
    await server.stop()
    let second = try await TestServer(at: disk.path, clock: server.clock)
    #expect(Set(second.reader.jobs.map { $0.0.id }) == Set(accepted + ["before", "after"]))
    await second.stop()
  }

  /// While one write fails others are on their way to the disk, and more are being made.
  @Test(.enabled(if: isRoot, "mounts a small file system of its own: needs root"))
  func aFullDiskIsLeftBehindWithManyWritersToo() async throws {
    let disk = try SmallDisk()
    defer { disk.remove() }
    let server = try await TestServer(at: disk.path)
    disk.fill()
    let accepted = await withTaskGroup(of: [String].self) { group in
      for writer in 0..<8 {
        group.addTask {
          var accepted: [String] = []
          for number in 0..<100 {
            var request = JobRegisterRequest()
            request.job = makeJob("job-\(writer)-\(number)") {
              $0.meta = ["filler": String(repeating: "x", count: 1 << 14)]
            }
            guard (try? await server.server.jobs.register(request, namespace: "default")) != nil else { break }
            accepted.append("job-\(writer)-\(number)")
          }
          return accepted
        }
      }
      return await group.reduce(into: []) { $0 += $1 }
    }
    #expect(accepted.count < 800, "the disk was never full")
    disk.makeRoom()
    try await until("writes work again") { (try? await server.run(makeJob("after"))) != nil }
    #expect(Set(server.reader.jobs.map { $0.0.id }).isSuperset(of: accepted + ["after"]))
    await server.stop()
    let second = try await TestServer(at: disk.path, clock: server.clock)
    #expect(Set(second.reader.jobs.map { $0.0.id }).isSuperset(of: accepted + ["after"]))
    await second.stop()
  }

  /// Its client comes again after a while; the server would ask every few milliseconds, for thousands of them.
  @Test func whatHasNoRoomIsNotAskedAgainByTheServer() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    var asked = 0
    do {
      _ = try await server.server.asLeader(
        RPCRequest(method: "Test", body: [], connection: node.connection), isForwarded: false
      ) {
        asked += 1
        throw RPCError(ServerError(.unavailable, "the disks are full"))
      }
    } catch {}
    #expect(asked == 1)
    await node.close()
    try await server.remove()
  }

  @Test func aClockThatJumpsKillsNobody() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web"))
    try await node.runAll(server)
    server.clock.jump(.hours(1))
    try await server.settle()
    #expect(server.reader.node(node.id)?.value.status == .ready)
    #expect(server.running("web").count == 1)
    server.clock.jump(Nanoseconds(-7_200_000_000_000))
    try await server.settle()
    #expect(server.reader.node(node.id)?.value.status == .ready)
    try await server.pass(.seconds(21))
    #expect(server.reader.node(node.id)?.value.status == .down, "a silent node is noticed in time all the same")
    await node.close()
    try await server.remove()
  }

  @Test func aStoppedServerRefusesAndSaysSo() async throws {
    let server = try await TestServer()
    await server.server.core.stop()
    let error = await #expect(throws: ServerError.self) { try await server.run(makeJob("web")) }
    // As one that does not lead: whoever asks goes on to another server.
    #expect(error?.kind == .notLeader)
    await server.endpoint.close()
    try Files.removeTree(server.path)
  }
}

/// A file system of its own, of 32 MiB.
private struct SmallDisk {
  let path: String
  private var filler: String { path + "/filler" }

  init() throws {
    path = try TemporaryFolder.makePath("server")
    try #require(mount("serai-test", path, "tmpfs", 0, "size=32m") == 0, "errno \(errno)")
  }

  func fill() {
    let file = open(filler, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
    let block = [UInt8](repeating: 1, count: 4096)
    while write(file, block, block.count) > 0 {}
    close(file)
  }

  func makeRoom() { unlink(filler) }

  func remove() {
    umount2(path, Int32(MNT_DETACH))
    rmdir(path)
  }
}
