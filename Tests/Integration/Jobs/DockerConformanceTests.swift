import Testing

/// What `make test-long NAME=docker` compares with Nomad and dockerd, against their recorded answers.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(15))) struct DockerConformanceTests {
  @Test func containersSeeWhatTheySeeUnderDockerExceptForTheListedDifferences() async throws {
    try await Scratch.with { scratch in
      let programs = String(try Programs.path("serai").dropLast("/serai".count))
      let outcome = try await scratch.run(
        Programs.packageFolder + "/Tests/Conformance/Nomad/docker_view.py", [programs])
      #expect(outcome.code == 0 && outcome.output.hasSuffix(": 0 problems\n"), "\(outcome)")
    }
  }
}
