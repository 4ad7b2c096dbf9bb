import Codec
import Glibc
import Isolation
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct DoctorCommandTests {
  /// The exit code, and each finding as "status check: message".
  private func doctor(
    _ agent: Agent, _ arguments: [String] = [], environment: [String: String] = [:]
  ) async throws -> (code: Int32, findings: [String]) {
    let outcome = try await agent.scratch.run(
      try Programs.path("serai"), ["doctor", "-json", "-address", agent.address] + arguments, environment: environment)
    let findings = try JSON.decode(JSONValue.self, from: Array(outcome.output.utf8))["Findings"]?.arrayValue ?? []
    #expect(findings.allSatisfy { ($0["Status"] == "ok") == ($0["Fix"] == "") }, "\(outcome)")
    let words = findings.map { finding in ["Status", "Check", "Message"].map { finding[$0]?.stringValue ?? "" } }
    return (outcome.code, words.map { "\($0[0]) \($0[1]): \($0[2])" })
  }

  @Test func aTakenPortAndABrokenLibraryAreFaults() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      let configuration = ["-config", scratch.folder + "/agent.hcl"]
      let healthy = try await doctor(agent, configuration)
      #expect(healthy.code == 0, "\(healthy)")
      #expect(!Files.exists(agent.dataFolder))
      let socket = try ListeningSocket(port: agent.rpcPort)
      defer { socket.close() }
      try scratch.write("libarchive.so.13", "")
      let broken = try await doctor(agent, configuration, environment: ["LD_LIBRARY_PATH": scratch.folder])
      let faults = broken.findings.filter { $0.hasPrefix("fault") }
      try #require(broken.code == 1 && faults.count == 2, "\(broken)")
      #expect(faults[0].contains("rpc address 127.0.0.1:\(agent.rpcPort)") && faults[1].contains("libarchive.so.13"))
    }
  }

  @Test(arguments: [1, 3]) func serversWithoutALeaderAreAWarning(expected: Int) async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, expect: expected)
      try agent.launch()
      try await until("the agent answers as it will stay") {
        (try? await agent.get("/v1/status/leader")).map { ($0 == "") == (expected == 3) } ?? false
      }
      let findings = try await doctor(agent).findings
      #expect(findings.contains("warning cluster: the servers have no leader") == (expected == 3), "\(findings)")
    }
  }

  @Test func aDataDirectoryWhereNothingCanBeExecutedIsAWarning() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try Files.makeDirectories(agent.dataFolder)
      for option in ["exec", "noexec"] {
        let script = "mount -t tmpfs -o \(option) tmpfs \(agent.dataFolder) && exec $0 doctor -config agent.hcl"
        let outcome = try await scratch.run(
          "/usr/bin/unshare", ["--mount", "sh", "-c", script, try Programs.path("serai")])
        #expect(outcome.output.contains("MiB free"), "\(outcome)")
        #expect(outcome.output.contains("is mounted with noexec") == (option == "noexec"), "\(outcome)")
      }
    }
  }

  @Test func librariesAreFoundUnderRHELsNamesAndOneThatIsTooOldIsNamed() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      func faults() async throws -> [String] {
        try await doctor(
          agent, ["-config", scratch.folder + "/agent.hcl"], environment: ["LD_LIBRARY_PATH": scratch.folder]
        ).findings.filter { $0.hasPrefix("fault") }
      }
      let copyCrypt = "cp /lib/*-linux-gnu/libcrypt.so.1 libcrypt.so.2"
      try #require(try await scratch.run("/bin/sh", ["-c", copyCrypt]).code == 0)
      for debiansName in ["libcrypt.so.1", "libcurl-gnutls.so.4"] { try scratch.write(debiansName, "") }
      #expect(try await faults() == [])

      try #require(try await scratch.run("/bin/cp", ["libcrypt.so.2", "libyaml-0.so.2"]).code == 0)
      let found = try await faults()
      #expect(found.count == 1 && found.allSatisfy { $0.contains("libyaml-0.so.2 has no yaml_") }, "\(found)")
    }
  }

  @Test func whatNoAllocationOwnsIsListedBesideARunningAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit("runs", shellJob("runs", script: "exec sleep 1000"))
      let allocation = try await agent.allocation(of: "runs", being: "running")
      let stray = "0b5e7d1c-0000-4000-8000-000000000001"
      try Files.makeDirectories("\(agent.dataFolder)/alloc/\(stray)")
      try CgroupLayout.ofThisHost().driver.ensure("\(agent.cgroup)/task/\(stray).1.web", limits: CgroupLimits())
      let (code, findings) = try await doctor(agent)
      #expect(code == 0 && findings.contains("ok configuration: that of the running agent"), "\(findings)")
      #expect(findings.count { $0.hasPrefix("warning leftovers") && $0.contains(stray) } == 2, "\(findings)")
      #expect(!findings.contains { $0.contains(allocation.id) }, "\(findings)")
    }
  }
}
