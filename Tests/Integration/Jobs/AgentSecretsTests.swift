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

  /// A template makes the task's /site an assembled directory, which shows the host's at /.host-site.
  @Test(arguments: ["/site", "/.host-site"]) func aReplacedDirectoryIsCoveredInARunningTask(seen: String) async throws {
    try await Scratch.with { scratch in
      let site = "\(scratch.folder)/site"
      try Files.makeDirectories("\(site)/agent.d")
      let directories = ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"\n" }.joined()
      try scratch.write("site/agent.d/secret.hcl", "# secret\n")
      let agent = try Agent(
        scratch, .both, clientSettings: "chroot_env {\n\(directories)\"\(site)\" = \"/site\"\n}",
        launcher: ["/bin/sh", "-c", #"exec "$@" -config "$0""#, "\(site)/agent.d"])
      try await agent.start()
      let template = seen == "/site" ? "" : "template {\ndata = \"own\"\ndestination = \"site/own\"\n}"
      try await agent.submit("guest", shellJob("guest", script: "exec sleep 900", task: template))
      let id = try await agent.allocation(of: "guest", being: "running").id

      func replace(_ release: String) throws {
        try Files.makeDirectories("\(scratch.folder)/staged")
        try scratch.write("staged/secret.hcl", "# secret\n")
        try Files.removeTree("\(site)/agent.d")
        try Files.rename("\(scratch.folder)/staged", to: "\(site)/agent.d")
        try scratch.write("site/\(release)", "\(release)\n")
      }
      func expectCover(_ release: String) async throws {
        let script = "ls \(seen)/agent.d && cat \(seen)/\(release)"
        try await until("the task sees the new name, and nothing of the agent's") {
          try await agent.serai("alloc", "exec", "-i=false", id, "/bin/sh", "-c", script).output == "\(release)\n"
        }
      }

      try replace("first")
      try await expectCover("first")

      try await agent.kill()
      try replace("second")
      try await agent.start()
      try await expectCover("second")
    }
  }
}
