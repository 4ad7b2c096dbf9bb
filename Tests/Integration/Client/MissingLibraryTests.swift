import Linux
import Testing

/// An agent on a host where libraries that are loaded on demand cannot be loaded.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct MissingLibraryTests {
  @Test func theTaskFailsWithThePackageNameAndTheAgentRunsOn() async throws {
    try await Scratch.with { scratch in
      try Files.makeDirectories(scratch.folder + "/lib")
      for name in ["libarchive.so.13", "libyaml-0.so.2"] { try scratch.write("lib/\(name)", "") }
      let server = try FileServer(scratch, ["/a.tar": [UInt8](repeating: 0, count: 1024)])
      let agent = try Agent(scratch, .development, environment: ["LD_LIBRARY_PATH": scratch.folder + "/lib"])
      try await agent.start()
      let once = "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"
      for (name, block, package) in [
        ("archive", "artifact {\n source = \"\(server.address)/a.tar\"\n}", "libarchive13"),
        ("yaml", "template {\n destination = \"local/x\"\n data = \"{{ `a: 1` | parseYAML }}\"\n}", "libyaml-0-2"),
      ] {
        try await agent.submit(name, shellJob(name, type: "batch", script: "true", group: once, task: block))
        let messages = try await agent.allocation(of: name, being: "failed").task.messages
        #expect(messages.contains { $0.contains("install the package \(package)") }, "\(messages)")
      }
      try await agent.waitUntilHealthy()
    }
  }
}
