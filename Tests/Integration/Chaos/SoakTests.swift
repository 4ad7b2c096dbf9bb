import Glibc
import Linux
import Testing

/// Servers with their default timing on a machine whose processors are all busy. `make test-long NAME=soak` asks for ten minutes.
@Suite(.timeLimit(.minutes(120))) struct SoakTests {
  static let asked = getenv("SERAI_SOAK_SECONDS").flatMap { Int64(String(cString: $0)) }

  @Test func busyProcessorsAreNoReasonForAnElection() async throws {
    try await ServerGroup.ofThree { scratch, group, leader, _ in
      for _ in 0..<sysconf(Int32(_SC_NPROCESSORS_ONLN)) {
        try scratch.launch("/bin/sh", ["-c", "while :; do :; done"])
      }
      let clients = RegisterClients(group.servers)
      let seconds = Self.asked ?? 5
      let first = try await leader.term()
      try await clients.requireLinearizable {
        try await Task.sleep(for: .seconds(seconds))
        try await clients.waitForWrites(20)
      }
      let elections = try await leader.term() - first
      print(
        "soak: \(seconds) s, \(elections) elections, \(clients.acknowledged) acknowledged writes; longest time without one "
          + "\(clients.longestGap / 1_000_000) ms")
      // A virtual machine that its host holds up has one that is not the servers' fault; `make test-long NAME=soak` is for a quiet host.
      try #require(elections <= (Self.asked == nil ? 1 : 0), "\(group.logs)")
    }
  }
}
