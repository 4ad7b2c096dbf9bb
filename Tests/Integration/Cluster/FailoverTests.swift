import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import Testing

/// How long nobody can write after a leader was killed.
@Suite(.timeLimit(.minutes(30)), .serialized) struct FailoverTests {
  /// `make test-long NAME=failover` asks for more rounds.
  static let rounds = getenv("SERAI_FAILOVER_ROUNDS").flatMap { Int(String(cString: $0)) } ?? 3

  @Test(arguments: [3, 5]) func anotherServerLeadsSoonAfterALeaderIsKilled(servers: Int) async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, servers)
      try await group.start()
      var times: [Int64] = []
      for round in 0..<Self.rounds {
        let leader = try await group.leader()
        let asked = try #require(group.others(than: leader).first)
        try await asked.make(namespace: "before-\(round)")
        let began = Clock.monotonicNanoseconds
        try leader.signal(SIGKILL)
        // The server that is asked holds the write until there is a leader.
        try await until("a write goes through again") { await asked.makeNamespace("after-\(round)")?.status == .ok }
        times.append(Clock.monotonicNanoseconds - began)
        try await leader.kill()
        try await leader.start()
        try await until("the killed server is back") { try await leader.namespaces().contains("after-\(round)") }
      }
      let p50 = Self.report("\(servers) servers", times)
      // Ten times the goal: a loaded machine is late, a broken election never ends.
      try #require(p50 < 5_000)
    }
  }

  @Test func aBusyLeaderStaysAndAStuckLeaderIsReplaced() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let leader = try await group.leader()
      let follower = try #require(group.others(than: leader).first)
      try await follower.make(namespace: "before")
      let term = try await follower.term()

      try await scratch.stallCore(of: leader)
      // Other threads take the core's short turns until something waits for its own, as a snapshot does.
      let snapshot = try? await leader.request(.get, "/v1/operator/snapshot?stale", timeout: .seconds(1))
      #expect(snapshot == nil, "the core still works")
      #expect(try await follower.term() == term, "\(group.logs)")

      // A read outlasts the wait and the election.
      #expect(try await follower.namespaces().contains("before"))
      #expect(try await follower.term() > term)
      #expect(leader.logText.contains("the leader has made no progress"))
      try await follower.make(namespace: "after")
    }
  }

  /// - Returns: the time that half of them took at most, in milliseconds.
  @discardableResult
  private static func report(_ what: String, _ times: [Int64]) -> Int64 {
    let sorted = times.sorted()
    let p50 = sorted[sorted.count / 2] / 1_000_000
    let p99 = sorted[min(sorted.count - 1, sorted.count * 99 / 100)] / 1_000_000
    print("failover: \(what), \(sorted.count) kills: until the next write p50 \(p50) ms, p99 \(p99) ms")
    return p50
  }

  private static let etcd = Programs.packageFolder + "/.build/peers/usr/bin/etcd"

  /// The same done to etcd with its defaults, in the same run.
  @Test(
    .enabled(if: getenv("SERAI_FAILOVER_ROUNDS") != nil, "measures only etcd: make test-long NAME=failover"),
    .enabled(if: Files.exists(etcd), "compares with etcd: `make peers` unpacks it"))
  func anotherImplementation() async throws {
    try await Scratch.with { scratch in
      let ports = try (0..<6).map { _ in try FreePorts.next() }
      let cluster = (0..<3).map { "n\($0)=http://127.0.0.1:\(ports[$0 + 3])" }.joined(separator: ",")
      let pids = Mutex<[Int32]>([0, 0, 0])
      func start(_ number: Int) throws -> Int32 {
        let (client, peer) = ("http://127.0.0.1:\(ports[number])", "http://127.0.0.1:\(ports[number + 3])")
        let log = try FileDescriptor.open(
          "\(scratch.folder)/etcd\(number).log", [.writeOnly, .create, .append], permissions: 0o644)
        var request = SpawnRequest(
          path: Self.etcd,
          arguments: [
            "etcd", "--name", "n\(number)", "--data-dir", "\(scratch.folder)/etcd\(number)", "--listen-client-urls",
            client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster", cluster, "--logger", "zap", "--log-level", "error",
          ], environment: Scratch.environment())
        request.streams = [nil, log.number, log.number]
        return try request.start()
      }
      @Sendable func end(_ number: Int) {
        var status: Int32 = 0
        pids.withLock { pids in
          kill(pids[number], SIGKILL)
          waitpid(pids[number], &status, 0)
          pids[number] = 0
        }
      }
      func ask(_ number: Int, _ path: String, _ body: String, _ timeout: Duration) async -> JSONValue? {
        let request = HTTPClientRequest(
          method: .post, url: "http://127.0.0.1:\(ports[number])\(path)", body: Array(body.utf8), timeout: timeout)
        guard let answer = try? await scratch.http.request(request), answer.status == .ok,
          let bytes = try? await answer.bytes()
        else { return nil }
        return try? JSON.decode(JSONValue.self, from: bytes)
      }
      func leader() async throws -> Int {
        try await eventually("a server of etcd leads") {
          for number in 0..<3 {
            let status = await ask(number, "/v3/maintenance/status", "{}", .seconds(1))
            if let status, let id = status["leader"]?.stringValue, id != "0",
              id == status["header"]?["member_id"]?.stringValue
            {
              return number
            }
          }
          return nil
        }
      }
      scratch.atEnd { for number in 0..<3 where pids.withLock({ $0[number] }) > 0 { end(number) } }
      for number in 0..<3 {
        let pid = try start(number)
        pids.withLock { $0[number] = pid }
      }
      var times: [Int64] = []
      for _ in 0..<Self.rounds {
        let leads = try await leader()
        let asked = (leads + 1) % 3
        let began = Clock.monotonicNanoseconds
        end(leads)
        // It holds a write for longer than an election takes, but forgets those sent to the lost leader: short waits.
        try await until("a write goes through again", every: .milliseconds(1)) {
          await ask(asked, "/v3/kv/put", "{\"key\": \"Zm8=\", \"value\": \"eA==\"}", .milliseconds(150)) != nil
        }
        times.append(Clock.monotonicNanoseconds - began)
        let pid = try start(leads)
        pids.withLock { $0[leads] = pid }
        try await until("the killed server is back") {
          await ask(leads, "/v3/kv/range", "{\"key\": \"Zm8=\"}", .seconds(1)) != nil
        }
      }
      Self.report("etcd, 3 servers", times)
    }
  }
}
