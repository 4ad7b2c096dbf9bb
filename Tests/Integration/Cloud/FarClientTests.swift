import Codec
import Glibc
import HTTP
import Linux
import Testing

/// A client whose packets to and from the servers take 150 ms each way, and of which 1 % are lost.
/// `make test-long NAME=far` runs longer.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(60))) struct FarClientTests {
  private static let seconds = getenv("SERAI_FAR_SECONDS").flatMap { Int64(String(cString: $0)) } ?? 6

  @Test func theNodeStaysAndLogsAndExecWork() async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, 4)
      network.change(from: [4], to: 1...3) { ($0.delay, $0.loss) = (150_000_000, 0.01) }
      network.change(from: 1...3, to: [4]) { ($0.delay, $0.loss) = (150_000_000, 0.01) }
      let group = try ServerGroup(scratch, 3, network: network)
      // CUBIC is the default of most hosts, and loss slows it most.
      let cubic = "ip route change $(ip route show | head -1) congctl cubic && exec \"$@\""
      let client = try Agent(
        scratch, .clientOf(group.servers), label: "client", on: .init(network, 4),
        launcher: ["/bin/sh", "-c", cubic, "sh"])
      try await group.start()
      try client.launch()
      let server = group.servers[0]
      try await server.submit(
        "far", shellJob("far", script: "head -c 50000000 /dev/zero >/local/big; seq 5000; sleep 86400"))
      let allocation = try await server.allocation(of: "far", being: "running")
      let lines = (1...5000).map { "\($0)\n" }.joined()
      try await until("the whole log is read") { try await server.log(allocation, "far") == lines }

      var times: [Int64] = []
      let deadline = Clock.monotonicNanoseconds + Self.seconds * 1_000_000_000
      let idleEnd = deadline - Self.seconds * 600_000_000
      try await withThrowingTaskGroup(of: Void.self) { downloads in
        // An idle link is where keep-alives decide, so nothing is asked for the first part of the time.
        try await Task.sleep(for: .nanoseconds(idleEnd - Clock.monotonicNanoseconds))
        for _ in 1...4 {
          downloads.addTask {
            let path = "/v1/client/fs/cat/\(allocation.id)?path=far/local/big"
            let answer = try? await server.request(.get, path, timeout: .seconds(3600))
            #expect(Task.isCancelled || answer?.status == .ok, "a download broke off")
          }
        }
        repeat {
          let start = Clock.monotonicNanoseconds
          let output = try await server.succeeds(
            "alloc", "exec", "-i=false", "-t=false", "\(allocation.id)", "echo", "near")
          times.append((Clock.monotonicNanoseconds - start) / 1_000_000)
          #expect(output == "near\n")
        } while Clock.monotonicNanoseconds < deadline
        #expect(try await server.succeeds("alloc", "logs", "-tail", "-n", "1", "\(allocation.id)") == "5000\n")
        downloads.cancelAll()
      }
      times.sort()
      print(
        "far client: \(times.count) execs beside 4 downloads, median \(times[times.count / 2]) ms, longest \(times[times.count - 1]) ms"
      )
      #expect(times[times.count / 2] < 10_000)
      #expect(
        !client.logText.contains("has not answered") && !client.logText.contains("timed out"), "\(client.logText)")
      let node = try #require(try await server.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      #expect(!JSON.text(try await server.get("/v1/node/\(node)")["Events"] ?? .null).contains("missed"))
      #expect(try await server.allocations(of: "far").map(\.status) == ["running"])
    }
  }
}
