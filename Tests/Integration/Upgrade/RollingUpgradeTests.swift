import Codec
import HTTP
import Linux
import Testing

/// Upgrades of a cluster of the previous release that has most features in use.
@Suite(
  .enabled(if: releasedPrograms != nil, "part of `make test-long NAME=upgrade`"),
  .enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .enabled(if: hasLoopDevices, needsLoopDevices),
  .enabled(if: RealVault.isAvailable, "needs Vault from conda-forge: make peers"), .timeLimit(.minutes(40)))
struct RollingUpgradeTests {
  /// One client is upgraded before the servers and one after them, so that both mixes of versions are in use.
  @Test func aBusyClusterIsUpgradedWithoutARestartOrAFailedRequest() async throws {
    try await Scratch.with { scratch in
      let cluster = try await ReleasedCluster(scratch)
      let server = cluster.server
      let image = try await BusyboxImage(scratch)
      func workload(_ suffix: String, on client: Agent, port: Int) async throws -> UpgradeWorkload {
        let workload = UpgradeWorkload(cluster: cluster, client: client, image: image, suffix: suffix, port: port)
        try await workload.start()
        return workload
      }
      try await setSecrets(to: "first", cluster)
      let reader = try await makeReadersToken(cluster)
      var workloads: [UpgradeWorkload] = []
      for client in cluster.clients { workloads.append(try await workload(client.label, on: client, port: 9000)) }
      var owners: [String] = []
      for workload in workloads { owners.append(try await workload.owners()) }
      let (stored, tasks) = (try await records(server), try await runningTasks(cluster))

      let api = APITraffic(cluster.group)
      let traffic = try workloads.flatMap { workload in
        try workload.urls.map { try ServiceTraffic($0, from: cluster.place(across: workload.client), cluster.host) }
      }
      func upgrade(_ agent: Agent) async throws {
        print("upgrading \(agent.label)")
        try await cluster.upgrade(agent) {
          try await workloads.first { $0.client === agent }?.endBatches(.unattended)
        }
        for service in traffic { try await service.expectNoFailure("after \(agent.label)") }
      }
      #expect(try await workloads[1].takeMovingJob() == "far\n")
      try await upgrade(cluster.near)
      // From here on, commands come from the version that their server does not have.
      server.use(program: nil)
      #expect(try await workloads[0].takeMovingJob() == "far\nnear\n")
      workloads.append(try await workload("new-client", on: cluster.near, port: 9010))
      try await expectLiveTasks(workloads, "old servers")
      // The worst order: each leads when it is stopped.
      for server in cluster.group.servers {
        try await cluster.group.lead(by: server)
        try await upgrade(server)
      }
      server.use(program: releasedPrograms.map { $0 + "/serai" })
      #expect(try await workloads[1].takeMovingJob() == "far\nnear\nfar\n")
      workloads.append(try await workload("old-client", on: cluster.far, port: 9010))
      try await expectLiveTasks(workloads, "new servers")
      server.use(program: nil)
      try await upgrade(cluster.far)
      try await killClients(of: workloads)
      // A deployment pipeline submits the same files again.
      for workload in workloads {
        for job in workload.services { try await server.submit(job, workload.text(of: job)) }
      }
      try await expectLiveTasks(workloads, "all new")
      for service in traffic {
        try await service.expectNoFailure("at the end")
        service.stop()
      }

      let written = try await api.stop()
      // What follows is read from the servers' disks.
      for server in cluster.group.servers { try await server.kill() }
      try await cluster.group.start()
      try await cluster.waitUntilSettled()
      let variables = try await server.get("/v1/vars").arrayValue?.compactMap { $0["Path"]?.stringValue } ?? []
      #expect(!written.isEmpty && written.subtracting(variables).isEmpty)
      #expect(stored.subtracting(try await records(server)) == [])
      #expect(tasks.subtracting(try await runningTasks(cluster)) == [])
      for agent in cluster.group.servers + [cluster.near] {
        #expect(try await agent.request(.get, "/v1/jobs", headers: ["X-Nomad-Token": reader]).status == .ok)
        #expect(try await agent.request(.get, "/v1/nodes", headers: ["X-Nomad-Token": reader]).status == .forbidden)
      }
      try await cluster.group.expectAgreement()

      // The rules of the release's tasks are made again, too.
      for client in cluster.clients {
        try await cluster.host.output("iptables -t nat -F", on: cluster.place(of: client))
      }
      for workload in workloads { try await workload.waitForAnswers() }
      for workload in workloads { try await workload.finishBatches() }
      for (workload, owners) in zip(workloads, owners) { try await restartAndReplace(workload, keeping: owners) }
      try await expectLiveTasks(workloads, "restarted")
      try await server.stop("moving")
      try await server.succeeds("job", "stop", "-detach", "-purge", "moving")
      try await removeEverything(workloads, cluster)
    }
  }

  /// The new programs are installed along with a kernel, so they find the release's records and none of its processes.
  @Test func aClientIsUpgradedWithARestartOfItsHost() async throws {
    try await Scratch.with { scratch in
      let disk = try await LoopDisk(scratch, type: "ext4", size: "8G")
      let cluster = try await ReleasedCluster(scratch, disk: disk)
      let workload = UpgradeWorkload(
        cluster: cluster, client: cluster.far, image: try await BusyboxImage(scratch), suffix: "far", port: 9000)
      try await setSecrets(to: "first", cluster)
      try await workload.start()
      try await workload.finishBatches()
      let owners = try await workload.owners()
      for server in cluster.group.servers { try await cluster.upgrade(server) }
      try await cluster.upgrade(cluster.far) {
        try await scratch.shell("sync -f \(disk.folder)")
        try await disk.cutPower(of: cluster.far)
        try await cluster.host.output("iptables -t nat -F; ip link delete nomad", on: .remote)
      }
      try await workload.waitForAnswers()
      try await expectLiveTasks([workload], "booted")
      #expect(try await workload.owners() == owners)
      try await workload.expectStarts(2)
      try await workload.finishBatches()
      try await removeEverything([workload], cluster)
    }
  }

  private func setSecrets(to value: String, _ cluster: ReleasedCluster) async throws {
    try await cluster.writeToVault("kv/app", ["value": .string(value), "ttl": "2s"])
    try await cluster.server.succeeds("var", "put", "-force", "-out=none", "nomad/jobs", "value=\(value)")
  }

  /// The secret of a token that may only read jobs.
  private func makeReadersToken(_ cluster: ReleasedCluster) async throws -> String {
    let policy = try cluster.scratch.write("policy.hcl", "namespace \"default\" { policy = \"read\" }\n")
    try await cluster.server.succeeds("acl", "policy", "apply", "read", policy)
    let made = try await cluster.server.request(
      .post, "/v1/acl/token", body: #"{"Type": "client", "Policies": ["read"]}"#)
    return try #require(try made.json["SecretID"]?.stringValue)
  }

  /// What the servers store, a line for each record.
  private func records(_ server: Agent) async throws -> Set<String> {
    let keys = ["ID", "AccessorID", "KeyID", "Name", "Path", "CreateIndex", "JobModifyIndex", "HostPath", "ExternalID"]
    var lines: Set<String> = []
    for list in [
      "jobs", "allocations", "nodes", "vars", "acl/tokens", "acl/policies", "volumes?type=host", "volumes?type=csi",
      "operator/keyring/keys",
    ] {
      let rows = try #require(try await server.get("/v1/" + list).arrayValue)
      #expect(!rows.isEmpty, "\(list)")
      for row in rows { lines.insert(list + JSON.text(JSONValue.array(keys.map { row[$0] ?? .null }))) }
    }
    return lines.union(
      try await server.succeeds("intention", "list").split(separator: "\n").map {
        $0.split(separator: " ").joined(separator: " ")
      })
  }

  /// The tasks as the servers know them, and the processes that serve requests as the kernel does.
  private func runningTasks(_ cluster: ReleasedCluster) async throws -> Set<String> {
    let allocations = try await cluster.server.get("/v1/allocations").arrayValue?.map(Allocation.init) ?? []
    let tasks = allocations.filter { !$0.name.contains("-unattended-") }.flatMap { allocation in
      allocation.tasks.map { name, task in
        "\(allocation.id) \(name) \(task.state) since \(task.json["StartedAt"] ?? .null), \(task.restarts) restarts"
      }
    }
    let processes = cluster.clients.flatMap { HostProcess.tasks(cgroup: $0.cgroup) }.map(\.description)
    return Set(tasks + processes.filter { $0.contains("httpd -f") || $0.contains("serai-proxy") })
  }

  /// Names resolve in the release's tasks while the new agents are dead. Then they are started again.
  private func killClients(of workloads: [UpgradeWorkload]) async throws {
    let cluster = workloads[0].cluster
    for client in cluster.clients { try await client.kill() }
    for workload in workloads {
      let namespace = "/run/netns/\(try await workload.allocation(of: workload.web).id)"
      let found = try await cluster.scratch.shell(
        "nsenter --net=\(namespace) busybox nslookup -type=a \(workload.web).service.consul 127.0.0.11")
      #expect(found.contains(cluster.address(of: workload.client)))
    }
    for client in cluster.clients { try client.launch() }
    try await cluster.waitUntilSettled()
  }

  /// Each client takes a new token, and refuses it once it is deleted.
  private func expectTokensToAct(_ cluster: ReleasedCluster) async throws {
    let token = try await cluster.server.request(.post, "/v1/acl/token", body: #"{"Type": "management"}"#).json
    let secret = try #require(token["SecretID"]?.stringValue)
    for client in cluster.clients { #expect(try await cluster.status(of: secret, at: client) == "200") }
    try await cluster.server.succeeds("acl", "token", "delete", token["AccessorID"]?.stringValue ?? "")
    for client in cluster.clients {
      try await until("\(client.label) refuses the token", every: .milliseconds(200)) {
        try await cluster.status(of: secret, at: client) == "403"
      }
    }
  }

  /// Commands run in the tasks, names resolve there, and templates follow Vault, the variables and the catalog.
  private func expectLiveTasks(_ workloads: [UpgradeWorkload], _ value: String) async throws {
    print("checking tasks: \(value)")
    let newest = try #require(workloads.last)
    try await setSecrets(to: value, newest.cluster)
    try await expectTokensToAct(newest.cluster)
    let url = "http://\(newest.web).service.consul:\(newest.port)/"
    for workload in workloads {
      func wait(in job: String, for text: String, _ script: String) async throws {
        var last = ""
        try await until("`\(script)` in \(job) prints \(text)", every: .milliseconds(500), orSay: { last }) {
          do { last = try await workload.output(in: job, script) } catch { last = "\(error)" }
          return last == text
        }
      }
      for job in workload.withVolumes {
        try await wait(
          in: job, for: "\(value)\n\(value)\n1\n", "cd /secrets; cat vault variable; grep -c \(newest.web) services")
      }
      for job in [workload.web, workload.api, workload.lone] {
        try await wait(in: job, for: "ok\n", "/bin/busybox wget -qO- \(url)")
      }
    }
  }

  /// Restarts the tasks that the release started, then replaces their allocations. They can go on with their files.
  private func restartAndReplace(_ workload: UpgradeWorkload, keeping owners: String) async throws {
    print("restarting the tasks of \(workload.suffix)")
    let server = workload.cluster.server
    func expectFiles(starts: Int) async throws {
      try await workload.waitForAnswers()
      #expect(try await workload.owners() == owners)
      try await workload.expectStarts(starts)
    }
    try await expectFiles(starts: 1)
    // One at a time, so that tasks of both versions share an allocation.
    for job in workload.services {
      let allocation = try await workload.allocation(of: job)
      for task in allocation.tasks.keys.sorted() {
        try await server.succeeds("alloc", "restart", "-task", task, allocation.id)
        _ = try await server.allocation(of: job, "\(task) has restarted") {
          $0.id == allocation.id && $0.tasks[task]?.restarts == 1 && $0.tasks[task]?.state == "running"
        }
        try await workload.waitForAnswers()
      }
    }
    try await expectFiles(starts: 2)
    for job in workload.stateful {
      let id = try await workload.allocation(of: job).id
      try await server.submit(job, workload.text(of: job, version: 1))
      _ = try await server.allocation(of: job, "it is replaced") { $0.id != id && $0.status == "running" }
    }
    try await expectFiles(starts: 3)
  }

  /// Stops all jobs, deletes the volumes, collects the garbage, and checks that the hosts keep nothing.
  private func removeEverything(_ workloads: [UpgradeWorkload], _ cluster: ReleasedCluster) async throws {
    print("removing everything")
    let server = cluster.server
    for job in workloads.flatMap(\.services) { try await server.stop(job) }
    for volume in workloads.flatMap(\.withVolumes) {
      try await until("\(volume) has no claims") { try await cluster.csi.claims(volume).isEmpty }
      try await server.succeeds("volume", "delete", "-type", "csi", volume)
    }
    for volume in try await server.get("/v1/volumes?type=host").arrayValue ?? [] {
      try await server.succeeds("volume", "delete", "-type", "host", volume["ID"]?.stringValue ?? "")
      #expect(!Files.exists(volume["HostPath"]?.stringValue ?? "/"))
    }
    for client in cluster.clients {
      #expect(!HostProcess.text("/proc/\(try client.pid)/mountinfo").contains(client.dataFolder + "/client/csi"))
    }
    #expect(HostProcess.text("\(cluster.csi.store)/violations") == "")
    try await server.stop("plugin")

    let ids = try await server.get("/v1/allocations").arrayValue?.map { Allocation($0).id } ?? []

    // A stopped job keeps its sticky disks.
    for job in workloads.flatMap(\.stateful) { try await server.succeeds("job", "stop", "-detach", "-purge", job) }
    var left = ""
    try await until("nothing is left", every: .seconds(1), orSay: { left }) {
      for node in try await server.get("/v1/nodes").arrayValue ?? [] {
        _ = try await server.request(.put, "/v1/client/gc?node_id=\(node["ID"]?.stringValue ?? "")")
      }
      left = ""
      for client in cluster.clients {
        left += try await cluster.host.shell(
          """
          ip -o link show type bridge_slave | grep ' master '
          { iptables-save; ip6tables-save; } | grep -E 'CNI-DN-|DNAT --to'
          find /run/netns /run/serai-* /dev/serai-* /dev/shm/serai-* \(client.dataFolder) | grep -F '\(ids.joined(separator: "\n"))'
          grep -rlF '\(ids.joined(separator: "\n"))' \(client.dataFolder)/client/network
          """, on: cluster.place(of: client)
        ).output
        let processes = HostProcess.tasks(cgroup: client.cgroup).map(\.description)
        left += (processes + AgentCgroups(name: client.cgroup).ofTasks).joined(separator: "\n")
      }
      return left.isEmpty
    }
  }
}
