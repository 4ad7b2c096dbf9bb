import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Folders with what a release stored: `data.tar.gz`, the `agent.hcl` that it was made with, `check.py`, which verifies the
/// contents through the API, and perhaps `state.snap` with its `variables.key`. `SERAI_RELEASED_DATA` adds more to those of
/// the repository.
private let releases: [String] = {
  let more: String? = getenv("SERAI_RELEASED_DATA").map { String(cString: $0) }
  return samples(in: Programs.packageFolder + "/Tests/Support/Released") + (more.map(samples(in:)) ?? [])
}()
private let releasesWithSnapshot: [String] = releases.filter { Files.exists("\($0)/state.snap") }

/// - Parameter path: a sample, or a folder of samples.
private func samples(in path: String) -> [String] {
  let folders = ((try? FileDescriptor.open(path, [.directory]).entries()) ?? []).filter { $0.kind == .directory }
  if Files.exists("\(path)/data.tar.gz") || folders.isEmpty { return [path] }
  return folders.map { "\(path)/\($0.name)" }.sorted()
}

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10)))
struct ReleasedDataTests {
  private func check(_ agent: Agent, against release: String, _ flags: String...) async throws {
    let outcome = try await agent.scratch.run("/usr/bin/python3", ["\(release)/check.py", agent.address] + flags)
    #expect(outcome.code == 0, "\(outcome)")
    #expect(outcome.output.contains("restored state") == flags.contains("--restored"), "\(outcome)")
  }

  @Test(arguments: releases) func theDataDirectoryOpensWhole(release: String) async throws {
    try await Scratch.with { scratch in
      let unpacked = try await scratch.run(
        "/usr/bin/tar", ["--xattrs", "--xattrs-include=*", "-xzSf", "\(release)/data.tar.gz"])
      try #require(unpacked.code == 0, "\(unpacked)")
      // Records of host volumes name their paths. Where `agent.hcl` says `-data-dir /tmp/…/data`, the agent sees the data there.
      let words = try Files.readText("\(release)/agent.hcl").split(whereSeparator: \.isWhitespace)
      let dataFolder = zip(words, words.dropFirst()).first { $0 == "-data-dir" && $1.hasPrefix("/tmp/") }.map {
        String($1)
      }
      var launcher = ["/bin/sh", "-ec"]
      var script = #"exec "$0" "$1" -config '\#(release)/agent.hcl' "$2" "$3""#
      if let place = dataFolder.map(Files.parent) {
        if !Files.exists(place) { scratch.atEnd { rmdir(place) } }
        launcher = ["/usr/bin/unshare", "--mount"] + launcher
        script = "mkdir -p '\(place)'; mount --bind '\(scratch.folder)' '\(place)'; " + script
      }
      let agent = try Agent(
        scratch, .both, label: "fixture", dataFolder: dataFolder ?? "\(scratch.folder)/data",
        launcher: launcher + [script])
      try await agent.start()
      try await check(agent, against: release)
      let hasACLs = try await agent.request(.get, "/v1/jobs").status == .forbidden
      #expect(hasACLs == words.contains("acl"))
      if !hasACLs { try await turnACLsOn(agent) }
    }
  }

  /// No task stops, and all that was stored is still there for who has the rights.
  private func turnACLsOn(_ agent: Agent) async throws {
    let scratch = agent.scratch
    try await agent.succeeds("node", "eligibility", "-enable", "-self")
    try await agent.submit("steady", shellJob("steady", script: "exec sleep 86400"))
    _ = try await agent.allocation(of: "steady", being: "running")
    func steadyTasks() -> [Int32] {
      HostProcess.tasks(cgroup: scratch.name).filter { $0.arguments.contains("86400") }.map(\.pid)
    }
    let tasks = try await eventually("the task runs") { steadyTasks().isEmpty ? nil : steadyTasks() }
    let (jobs, variables) = (try await agent.get("/v1/jobs?namespace=*"), try await agent.get("/v1/vars?namespace=*"))
    _ = try scratch.write("fixture.hcl", HostProcess.text("\(scratch.folder)/fixture.hcl") + "acl { enabled = true }\n")
    try await agent.restart()
    #expect(try await agent.request(.get, "/v1/jobs").status == .forbidden)
    let secret = try #require(try await agent.request(.put, "/v1/acl/bootstrap").json["SecretID"]?.stringValue)
    func get(_ path: String) async throws -> JSONValue {
      try await agent.request(.get, path, headers: ["X-Nomad-Token": secret]).json
    }
    let ids = Set(try await get("/v1/jobs?namespace=*").arrayValue?.map { $0["ID"]?.stringValue } ?? [])
    #expect(ids.isSuperset(of: jobs.arrayValue?.map { $0["ID"]?.stringValue } ?? []) && ids.count > 1)
    #expect(try await get("/v1/vars?namespace=*") == variables)
    #expect(try await get("/v1/job/steady/allocations").arrayValue?.map { $0["ClientStatus"] } == ["running"])
    #expect(steadyTasks() == tasks)
  }

  @Test(arguments: releasesWithSnapshot)
  func theSnapshotIsRestoredWhole(release: String) async throws {
    try await Scratch.with { scratch in
      let key = "\(scratch.folder)/variables.key"
      let copied = try await scratch.run("/usr/bin/install", ["-m", "600", "\(release)/variables.key", key])
      try #require(copied.code == 0, "\(copied)")
      // Finished work must not be collected, however old the data is.
      let keepEverything = ["job", "eval", "batch_eval", "deployment", "node"]
        .map { "\($0)_gc_threshold = \"876000h\"\n" }.joined()
      let agent = try Agent(scratch, .server, serverSettings: keepEverything + "variables_key_file = \"\(key)\"")
      try await agent.start()
      try await agent.succeeds("operator", "snapshot", "restore", "\(release)/state.snap")
      try await check(agent, against: release, "--restored")
    }
  }
}
