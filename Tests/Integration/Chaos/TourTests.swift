import Linux
import TestKit
import Testing

/// One round of `make test-long NAME=tour`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct TourTests {
  /// Its scenario has many features. `serai-sim scenario` prints it.
  private static let seed: String = "419"

  @Test(FakeClock.isThere) func realAgentsKeepThePromises() async throws {
    try await Scratch.with { scratch in
      let tour: String = Programs.packageFolder + "/Tests/Simulation/Tour/tour.py"
      let programs: String = Files.parent(of: try Programs.path("serai-sim"))

      // A round may take longer than `Scratch.run` waits.
      let script: String = "\"$@\"; echo \"the tour's exit status is $?\""
      let log: String = try scratch.launch("/bin/sh", ["-c", script, "sh", tour, programs, "--seed", Self.seed]).log
      let output: String = try await eventually("the tour ends", within: 900, every: .milliseconds(500)) {
        let text: String = try Files.readText(log)
        return text.contains("the tour's exit status is") ? text : nil
      }
      #expect(output.hasSuffix("the tour's exit status is 0\n"), "\(output)")
      #expect(output.contains("was found after a last move and a restore"), "\(output)")
      #expect(output.contains("sequel: restore"), "\(output)")
    }
  }
}
