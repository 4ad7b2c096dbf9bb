import Linux
import TestKit
import Testing

/// Runs the scripts of `Tests/Support/RealHost`, each of which boots the host's systemd in namespaces.
@Suite(
  .enabled(if: NetworkHost.isAvailable && Files.exists("/lib/systemd/systemd"), "needs root, systemd and iptables"),
  .timeLimit(.minutes(20)))
struct RealHostTests {
  @Test func aShutdownStopsTasksGracefully() async throws { try await run("shutdown.py") }
  @Test func theDNSRelayAgreesWithTheHostsResolver() async throws { try await run("relay.py") }

  private func run(_ script: String) async throws {
    try await Scratch.with { scratch in
      let path: String = Programs.packageFolder + "/Tests/Support/RealHost/" + script
      let outcome = try await scratch.run("/usr/bin/python3", ["-B", path, try Programs.path("serai")])
      #expect(outcome.code == 0, "\(outcome)")
    }
  }
}
