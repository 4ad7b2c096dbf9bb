import Isolation
import Linux
import Supervisor
import TestKit
import Testing

/// The kernel's throttle on a task's disk traffic.
@Suite(.enabled(if: isRoot, needsRoot)) struct DiskRateTests {
  /// Each write takes three seconds at its limit. The kernel lets a short burst through, so the test asks for two.
  @Test(
    arguments: [(bytes: 1 << 20, operations: 0), (bytes: 0, operations: 16)] as [(bytes: UInt64, operations: UInt64)])
  func writesKeepToTheirRate(limit: (bytes: UInt64, operations: UInt64)) async throws {
    try await withSupervisor { fixture, client in
      var rates = DiskRates()
      rates.writeBytes = limit.bytes
      rates.writeOperations = limit.operations
      rates.devices = try DiskRates.devices(holding: [fixture.base])

      // By dd's own clock: on an emulated machine, starting the task can take seconds too.
      let script = """
        LC_ALL=C dd if=/dev/zero of=/local/x bs=64k count=48 oflag=direct 2>&1 | sed -n 's/^3145728 .* copied, //p'
        """
      let spec = try fixture.task("writer", script) { $0.limits.diskRates = rates }
      _ = try await client.start(spec)
      #expect(try await client.exit(of: spec.id, seconds: 120).exitCode == 0, "\(fixture.log("writer", "stderr"))")

      let seconds = try #require(Double(fixture.log("writer", "stdout").prefix { $0 != " " }))
      #expect(seconds > 2)
    }
  }

  @Test func outputKeepsToTheRateAndIsWhole() async throws {
    try await withSupervisor { fixture, client in
      var rates = DiskRates()
      rates.writeBytes = 128 << 10

      // The pipe takes the last 64 KiB without a wait.
      let script = "{ LC_ALL=C dd if=/dev/zero bs=4k count=112 2>&1 >&3 | sed -n 's/.* copied, //p' >&2; } 3>&1"
      let spec = try fixture.task("writer", script) { $0.limits.diskRates = rates }
      _ = try await client.start(spec)
      #expect(try await client.exit(of: spec.id, seconds: 120).exitCode == 0)

      #expect(fixture.log("writer", "stdout").utf8.count == 448 << 10)
      #expect(try #require(Double(fixture.log("writer", "stderr").prefix { $0 != " " })) > 2)
    }
  }
}
