import Codec
import Linux
import Testing

/// What the previous release has begun, this version finishes.
@Suite(
  .enabled(if: isRoot, needsRoot), .enabled(if: releasedPrograms != nil, "part of `make test-long NAME=upgrade`"),
  .timeLimit(.minutes(30)))
struct UnfinishedWorkUpgradeTests {
  /// Each start appends the download to a file on its sticky disk.
  private func stickyJob(_ url: String) -> String {
    shellJob(
      "sticky", script: "cat local/page >> local/starts; exec sleep 86400",
      group: "ephemeral_disk { sticky = true }\nupdate { min_healthy_time = \"1ms\" }",
      task: "artifact {\n source = \"\(url)\"\n destination = \"local/page\"\n mode = \"file\"\n}")
  }

  /// Each start appends the variable. The value "bad" makes it exit.
  private let templateJob = shellJob(
    "web", script: "cat local/conf >> local/starts; ! grep -q bad local/conf && exec sleep 86400",
    group: """
      count = 2
      update {
        min_healthy_time = "2s"
        auto_revert      = true
      }
      restart { attempts = 0 }
      """,
    task: """
      template {
        destination = "local/conf"
        splay       = "0s"
        data        = "{{ with nomadVar `nomad/jobs/web` }}{{ .v }}{{ end }} "
      }
      """)

  /// Only one of its members fits beside the blocker.
  private let gangJob = shellJob("gang", type: "batch", script: "true", group: "count = 2", memory: 1000)
    .replacing("type = \"batch\"", with: "type = \"batch\"\ngang = true")

  @Test(arguments: [false, true])
  func aStandbyAHaltAndAWaitingGangOutlastTheUpgrade(isClientFirst: Bool) async throws {
    try await Scratch.with { scratch in
      let files = try FileServer(scratch, ["/one": Array("1".utf8)], held: ["/two": Array("2".utf8)])
      let group = try ServerGroup(scratch, 3)
      let client = try Agent(
        scratch, .clientOf(group.servers), label: "client", clientSettings: "memory_total_mb = 2800")
      for agent in group.servers + [client] { agent.use(program: "\(try #require(releasedPrograms))/serai") }
      try await group.start()
      try await client.start()

      try await beginWork(on: client, files)
      let before = try await allocations(client)

      for agent in isClientFirst ? [client] + group.servers : group.servers + [client] {
        agent.use(program: nil)
        try await agent.restart()
        if agent !== client { try await group.lead(by: agent) }

        try await client.shows("is halted", in: "job", "status", "web")
        try await client.shows("Replacements Being Prepared", in: "job", "status", "sticky")
        #expect(try await allocations(client) == before, "after \(agent.label)")
      }

      try await finishWork(on: client, files)
      try await group.expectAgreement()
    }
  }

  @Test(arguments: [false, true])
  func aFailedDeploymentAndAMovingVolumeOutlastTheUpgrade(isClientFirst: Bool) async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, program: "\(try #require(releasedPrograms))/serai")
      let server = cluster.server

      try await failDeployment(on: server)
      try await beginMove(in: cluster)
      let before = try await allocations(server)
      let processes = sleepingProcesses(in: cluster)

      for agent in isClientFirst ? cluster.clients + [server] : [server] + cluster.clients {
        agent.use(program: nil)
        try await agent.restart()
        for node in cluster.nodes {
          try await until("node \(node) answers") { (try? await server.get("/v1/client/stats?node_id=\(node)")) != nil }
        }

        #expect(try await server.get("/v1/job/api/deployment")["Status"] == "failed", "after \(agent.label)")
        #expect(try await cluster.volume()["Move"]?["Phase"] == "waiting", "after \(agent.label)")
        #expect(sleepingProcesses(in: cluster) == processes, "after \(agent.label)")
        #expect(before.subtracting(try await allocations(server)) == [], "after \(agent.label)")
      }

      try await server.stop("report")
      #expect(try await cluster.settle() == 1)
      try await until("the service has started on the moved data") {
        HostProcess.text(cluster.path(on: 1) + "/starts") == "one,two,"
      }

      try await server.succeeds("job", "revert", "api", "0")
      #expect(try await server.get("/v1/job/api/deployment")["Status"] == "successful")
    }
  }

  /// Leaves one instance of `api` on each of two versions.
  private func failDeployment(on server: Agent) async throws {
    func job(sleeping seconds: Int, healthyAfter time: String) -> String {
      let update =
        "update {\n min_healthy_time = \"\(time)\"\n healthy_deadline = \"2h\"\n progress_deadline = \"3h\"\n}"
      return shellJob("api", script: "exec sleep \(seconds)", group: "count = 2\n" + update)
    }

    try await server.submit("api", job(sleeping: 86400, healthyAfter: "1ms"))
    try await server.shows("successful", in: "job", "status", "api")

    try await server.submit("api", job(sleeping: 86401, healthyAfter: "1h"))
    _ = try await server.allocation(of: "api", "the new version runs") {
      $0.status == "running" && $0.json["JobVersion"] == 1
    }

    let deployment = try #require(try await server.get("/v1/job/api/deployment")["ID"]?.stringValue)
    try await server.succeeds("deployment", "fail", "-detach", deployment)
  }

  /// The move copies the volume, and then waits for the batch job `report`.
  private func beginMove(in cluster: MovingCluster) async throws {
    let (group, task) = volumeBlocks()
    let script = "printf '%s,' ${node.unique.name} >>/data/starts; exec sleep 86400"
    let update = "update { min_healthy_time = \"1ms\" }"

    try await cluster.server.submit("db", shellJob("db", script: script, group: group + update, task: task))
    try await cluster.server.shows("successful", in: "job", "status", "db")
    try await cluster.server.submit(
      "report", shellJob("report", type: "batch", script: "exec sleep 86400", group: group, task: task))
    _ = try await cluster.server.allocation(of: "report", being: "running")

    try await cluster.server.succeeds("volume", "move", "-detach", "data")
    try await cluster.waitForPhase("waiting")
    try await until("all four tasks sleep") { sleepingProcesses(in: cluster).count == 4 }
  }

  private func sleepingProcesses(in cluster: MovingCluster) -> Set<HostProcess> {
    Set(cluster.clients.flatMap { HostProcess.tasks(cgroup: $0.cgroup) }.filter { $0.arguments.first == "sleep" })
  }

  private func beginWork(on client: Agent, _ files: FileServer) async throws {
    try await set("one", client)
    try await client.submit("web", templateJob)
    try await client.submit("sticky", stickyJob(files.address + "/one"))
    try await client.submit("blocker", shellJob("blocker", script: "exec sleep 86400", memory: 1000))
    for job in ["web", "sticky"] { try await client.shows("successful", in: "job", "status", job) }
    _ = try await client.allocation(of: "blocker", being: "running")

    try await client.submit("sticky", stickyJob(files.address + "/two"))
    try await client.shows("downloading artifact", in: "job", "status", "sticky")
    try await client.submit("gang", gangJob)

    try await set("bad", client)
    try await expectStarts(["one ", "one bad one "], of: "web", client)
    try await until("the servers know of the return to the old value") {
      try await client.get("/v1/job/web/health")["Groups"]?.arrayValue?.first?["Passing"] == 2
    }
  }

  private func finishWork(on client: Agent, _ files: FileServer) async throws {
    files.release()
    try await expectStarts(["12"], of: "sticky", client)

    try await set("two", client)
    try await expectStarts(["one bad one two ", "one two "], of: "web", client)

    #expect(try await client.allocations(of: "gang").isEmpty)
    try await client.stop("blocker")
    try await until("the gang has run") {
      try await client.allocations(of: "gang").map(\.status) == ["complete", "complete"]
    }
  }

  private func set(_ value: String, _ agent: Agent) async throws {
    try await agent.succeeds("var", "put", "-force", "nomad/jobs/web", "v=\(value)")
  }

  private func allocations(_ agent: Agent) async throws -> Set<String> {
    let all = try await agent.get("/v1/allocations").arrayValue?.map(Allocation.init) ?? []
    return Set(all.map { "\($0.name) \($0.id) is \($0.status) after \($0.tasks.values.map(\.restarts)) restarts" })
  }

  private func expectStarts(_ wanted: [String], of job: String, _ agent: Agent) async throws {
    var found: [String] = []
    try await until("the starts of \(job) are \(wanted)", orSay: { "\(found)" }) {
      found = []
      for allocation in try await agent.serving(job) {
        found.append(try await agent.file("\(job)/local/starts", of: allocation) ?? "")
      }
      return found.sorted() == wanted
    }
  }
}
