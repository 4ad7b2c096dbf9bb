import Linux
import Testing

/// A repository as the artifact of an isolated task.
@Suite(.enabled(if: isRoot && Files.exists("/usr/bin/git"), "needs root and git"), .timeLimit(.minutes(10)))
struct GitArtifactTests {
  @Test func theCloneGetsTheVariablesThatTheClientPassesOn() async throws {
    try await Scratch.with { scratch in
      let made = try await scratch.run(
        "/bin/sh",
        [
          "-ec",
          "git init -q repo; cd repo; echo cloned > f; git add f; git -c user.name=t -c user.email=t@example.org commit -qm one",
        ])
      try #require(made.code == 0, "\(made)")
      let variables = ["GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "core.autocrlf", "GIT_CONFIG_VALUE_0": "true"]
      let agent = try Agent(
        scratch, .development,
        clientSettings: """
          options = { "artifact.allow_host_paths" = "\(scratch.folder)/repo" }
          artifact {
            git_timeout               = "0"
            set_environment_variables = "\(variables.keys.joined(separator: ", "))"
          }
          """, environment: variables)
      try await agent.start()
      let artifact = "artifact {\n source = \"git::file://\(scratch.folder)/repo\"\n}"
      try await agent.submit("git", shellJob("git", type: "batch", script: "cat local/f; ls -A /", task: artifact))
      let log = try await agent.log(try await agent.allocation(of: "git", being: "complete"), "git")
      #expect(log.hasPrefix("cloned\r\n") && !log.contains(".git-clone"), "\(log)")
    }
  }
}
