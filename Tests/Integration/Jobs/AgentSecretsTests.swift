import Linux
import Testing

/// What an `exec` task sees of its agent's configuration and environment.
@Suite(.enabled(if: isRoot, needsRoot)) struct AgentSecretsTests {
  @Test func aTaskGetsNeitherTheFileNorTheProxysPassword() async throws {
    try await Scratch.with { scratch in
      try Files.makeDirectories("\(scratch.folder)/site")
      try scratch.write("site/public", "public\n")
      let key = try scratch.write("site/logins.json", #"{"auths": {}}"#)
      let directories = ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"\n" }.joined()
      let agent = try Agent(
        scratch, .development, settings: "plugin \"docker\" {\nconfig {\nauth { config = \"\(key)\" }\n}\n}",
        clientSettings: """
          chroot_env {
            \(directories)
            "\(scratch.folder)/site" = "/site"
          }
          """, environment: ["ftp_proxy": "http://me:password@127.0.0.1:9"])
      try await agent.start()

      let script = "cat /site/public /site/logins.json; echo $ftp_proxy"
      try await agent.submit("guest", shellJob("guest", type: "batch", script: script))
      let ended = try await agent.allocation(of: "guest", being: "complete")
      #expect(try await agent.log(ended, "guest") == "public\nhttp://127.0.0.1:9\n")
      #expect(ended.task.messages.joined().contains("ftp_proxy without the agent's password"))
    }
  }
}
