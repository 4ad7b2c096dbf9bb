import Testing

/// The jobs and API answers that `make test-long NAME=nomad` compares with a real Nomad, on Serai alone.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct NomadConformanceTests {
  @Test func everyJobCompletesAndTheAPIAnswersAsNomadDoes() async throws {
    try await Scratch.with { scratch in
      let outcome = try await scratch.run(
        Programs.packageFolder + "/Tests/Conformance/Nomad/compare.py",
        [try Programs.path("serai"), "--cgroup-parent", scratch.name])
      try #require(outcome.code == 0, "\(outcome)")
      #expect(outcome.output.contains("env-json-escapes"), "\(outcome)")
    }
  }
}
