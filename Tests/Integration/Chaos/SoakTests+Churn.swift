import Codec
import HTTP
import Linux
import Model
import Testing

@testable import Server

extension SoakTests {
  /// Objects of all kinds come and go under ever new names. Afterwards every count is as it was after the first round.
  @Test(.enabled(if: Registry.isAvailable, needsRegistry), .enabled(if: hasLoopDevices, needsLoopDevices))
  func nothingIsLeftOfObjectsThatAreGone() async throws {
    try await Scratch.with { scratch in
      let churn = try await Churn(scratch)
      try await churn.round(0)
      try await until("the first round is forgotten", every: .seconds(2)) {
        try await churn.counts().allSatisfy { !$0.key.hasPrefix("mentions") || $0.value == 0 }
      }
      let before = try await churn.counts()

      let end = ContinuousClock.now + .seconds(Self.asked ?? 0)
      var rounds = 0
      while rounds < 3 || .now < end {
        rounds += 1
        try await churn.round(rounds)
      }

      var grown: [String] = []
      try await until("every count is back", within: 120, every: .seconds(2), orSay: { "\(grown.sorted())" }) {
        grown = try await churn.counts().filter { $0.value > before[$0.key, default: 0] + Churn.tolerance(of: $0.key) }
          .map { "\($0.key): \(before[$0.key, default: 0]), then \($0.value)" }
        return grown.isEmpty
      }
      print("soak: \(before.count) counts are back after \(rounds) rounds")
    }
  }
}

private struct Churn {
  private let agent: Agent
  private let token: String
  private let registry: Registry
  private let storage: CSICluster

  init(_ scratch: Scratch) async throws {
    let settings = """
      acl { enabled = true }
      plugin "raw_exec" {
        config { enabled = true }
      }
      telemetry {
        prometheus_metrics            = true
        publish_allocation_metrics    = true
        in_memory_collection_interval = "1s"
        in_memory_retention_period    = "3s"
      }
      """
    agent = try Agent(scratch, .both, settings: settings, environment: ProcessUse.environment)
    storage = try await CSICluster(scratch, server: agent, clients: [agent])
    registry = try await Registry(scratch)

    try await agent.start()
    token = try #require(try await agent.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue)
  }

  @discardableResult
  private func ask(_ method: HTTPMethod, _ path: String, _ body: JSONValue? = nil) async throws -> Agent.Answer {
    let answer = try await agent.request(
      method, "/v1/" + path, body: body.map { JSON.text($0) }, headers: ["X-Nomad-Token": token])
    guard answer.status.rawValue < 300 else { throw Failure("\(method) \(path): \(answer)") }
    return answer
  }

  func round(_ number: Int) async throws {
    let name = "churn\(number)"
    let paths = try await createObjects(name) + logIn(name)
    try await createCSIVolume(name)
    let node = try await startNode(name)
    try await runJobs(name)
    if number == 0 { #expect(try await counts().count { $0.key.hasPrefix("mentions") && $0.value > 0 } == 2) }

    try await removeJobs(in: name, purging: number % 2 == 0)
    try await deleteCSIVolume(name)
    // This namespace stays, so only a purge removes the plugin's run records.
    try await removeJobs(in: "default", purging: true)
    try await remove(node)
    for path in paths.reversed() { try await ask(.delete, "\(path)?namespace=\(name)") }
  }

  private func submit(_ text: String, in namespace: String) async throws {
    let job = try await ask(.put, "jobs/parse", ["JobHCL": .string(text)]).json
    try await ask(.put, "jobs?namespace=\(namespace)", ["Job": job])
  }

  private func removeJobs(in namespace: String, purging: Bool) async throws {
    for job in try await ask(.get, "jobs?namespace=\(namespace)").json.arrayValue ?? [] {
      try await ask(.delete, "job/\(job["ID"]?.stringValue ?? "")?namespace=\(namespace)&purge=\(purging)")
    }

    try await until("the jobs of \(namespace) are collected", every: .milliseconds(200)) {
      try await ask(.put, "system/gc")
      return try await ask(.get, "allocations?namespace=\(namespace)").json == []
    }
  }

  /// Starts a client in a datacenter, class and pool of its own.
  private func startNode(_ name: String) async throws -> Agent {
    let node = try Agent(
      agent.scratch, .clientOf([agent]), label: name, settings: "acl { enabled = true }\ndatacenter = \"\(name)\"",
      clientSettings: "node_class = \"\(name)\"\nnode_pool = \"\(name)\"", ownCgroup: true)
    try await node.start()
    return node
  }

  private func remove(_ node: Agent) async throws {
    try await node.terminate()

    let nodes = try await ask(.get, "nodes").json.arrayValue ?? []
    let id = try #require(nodes.first { $0["Name"]?.stringValue == node.label }?["ID"]?.stringValue)
    try await ask(.put, "node/\(id)/purge")
  }

  /// Creates a volume with a new plugin. That runs in the default namespace, because it must outlast the volume's users.
  private func createCSIVolume(_ name: String) async throws {
    try await submit(storage.pluginJob("\(name)-plugin", id: name), in: "default")
    try await until("the plugin \(name) is healthy", every: .milliseconds(200)) {
      // It is unknown until its job is placed.
      (try? await ask(.get, "plugin/csi/\(name)").json["NodesHealthy"]) == 1
    }

    let text = JSONValue.string(name)
    let volume: JSONValue = [
      "ID": text, "Name": text, "Namespace": text, "PluginID": text, "RequestedCapabilities": [Self.capability],
    ]
    try await ask(.put, "volume/csi/\(name)/create?namespace=\(name)", ["Volumes": [volume]])
  }

  private func deleteCSIVolume(_ name: String) async throws {
    try await until("the volume \(name) is released", every: .milliseconds(200)) {
      try await ask(.get, "volume/csi/\(name)?namespace=\(name)").json["Claims"]?.arrayValue ?? [] == []
    }
    try await ask(.delete, "volume/csi/\(name)/delete?namespace=\(name)")
  }

  /// Logs in with a new auth method, for which the agent itself is the provider. Returns the paths that delete the objects.
  private func logIn(_ name: String) async throws -> [String] {
    let text = JSONValue.string(name)
    let config: JSONValue = [
      "JWKSURL": .string("\(agent.address)/.well-known/jwks.json?for=\(name)"), "BoundAudiences": ["nomadproject.io"],
      "SigningAlgs": ["EdDSA"],
    ]
    try await ask(
      .put, "acl/auth-method",
      ["Name": text, "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": config])
    try await ask(.put, "acl/binding-rule", ["AuthMethod": text, "BindType": "policy", "BindName": text])

    let jwt = try #require(try await ask(.put, "acl/identity/client-introduction-token", [:]).json["JWT"])
    let token = try await ask(.put, "acl/login", ["AuthMethodName": text, "LoginToken": jwt]).json
    return ["acl/auth-method/\(name)", "acl/token/\(token["AccessorID"]?.stringValue ?? "")"]
  }

  /// Pushes an image with a new layer under a new name, and returns a job that runs it.
  private func containerJob(_ name: String) async throws -> String {
    let image = try await TestImage.busybox(agent.scratch)
    try await image.addLayer("touch \(name)")
    let reference = try await registry.push(image, as: "\(name):1")

    return shellJob("\(name)-container", type: "batch", script: "true", driver: "docker")
      .replacing("command =", with: "image = \"\(reference)\"\nnetwork_mode = \"host\"\ncommand =")
  }

  private static let capability: JSONValue = ["AccessMode": "single-node-writer", "AttachmentMode": "file-system"]

  /// Returns the paths that delete the objects.
  private func createObjects(_ name: String) async throws -> [String] {
    let text = JSONValue.string(name)
    let named: [(path: String, body: JSONValue)] = [
      ("quota/\(name)", ["Limits": [["Region": "global", "RegionLimit": ["CPU": 100_000]]]]),
      ("namespace/\(name)", ["Quota": text]),
      ("node/pool/\(name)", ["Name": text]),
      ("acl/policy/\(name)", ["Name": text, "Rules": .string("namespace \"\(name)\" { policy = \"read\" }")]),
      ("var/nomad/jobs/\(name)", ["Items": ["key": text]]),
    ]
    for (path, body) in named { try await ask(.put, "\(path)?namespace=\(name)", body) }

    try await ask(.put, "intentions", ["SourceName": text, "DestinationName": "db", "Action": "allow"])

    let role = try await ask(.put, "acl/role", ["Name": text, "Policies": [["Name": text]]]).json
    let reader = try await ask(.put, "acl/token", ["Type": "client", "Roles": [["Name": text]]]).json
    let secret = try #require(reader["SecretID"]?.stringValue)
    #expect(
      try await agent.request(.get, "/v1/jobs?namespace=\(name)", headers: ["X-Nomad-Token": secret]).status == .ok)

    let request: JSONValue = [
      "Name": text, "Namespace": text, "PluginID": "mkdir", "RequestedCapabilities": [Self.capability],
    ]
    let volume = try await ask(.put, "volume/host/create?namespace=\(name)", ["Volume": request]).json

    let numbered = [
      ("acl/role", role["ID"]), ("acl/token", reader["AccessorID"]), ("volume/host", volume["Volume"]?["ID"]),
    ]
    return named.map(\.path) + ["intention/\(name)/db"] + numbered.map { "\($0)/\($1?.stringValue ?? "")" }
  }

  private func runJobs(_ name: String) async throws {
    let group = """
      ephemeral_disk {
        sticky   = true
        required = false
      }
      scaling { max = 2 }
      volume "data" {
        type            = "host"
        source          = "\(name)"
        interchangeable = true
      }
      volume "remote" {
        type            = "csi"
        source          = "\(name)"
        access_mode     = "single-node-writer"
        attachment_mode = "file-system"
      }
      service {
        provider = "nomad"
        name     = "\(name)"
      }
      """
    let template = """
      template {
        data        = "{{ with nomadVar `nomad/jobs/\(name)` }}{{ .key }}{{ end }}{{ nomadService `\(name)` }}"
        destination = "secrets/key"
        change_mode = "noop"
      }
      """
    func batchJob(_ kind: String, _ block: String) -> String {
      shellJob("\(name)-\(kind)", type: "batch", script: "true").replacing("  group ", with: "\(block)\n  group ")
    }
    let placed = [
      shellJob(name, script: "exec sleep 1000", group: group, task: template),
      shellJob("\(name)-system", type: "system", script: "exec sleep 1000"),
      shellJob("\(name)-fails", type: "sysbatch", script: "false", group: "restart { attempts = 0 }"),
      batchJob("on-new-node", "node_pool = \"\(name)\""),
      try await containerJob(name),
      batchJob("periodic", "periodic { crons = [\"@yearly\"] }"),
      batchJob("parameterized", "parameterized {}"),
    ]
    for text in placed + [shellJob("\(name)-blocked", script: "true", memory: 1 << 24)] {
      try await submit(text, in: name)
    }
    try await ask(.put, "job/\(name)-periodic/periodic/force?namespace=\(name)")
    try await ask(.put, "job/\(name)-parameterized/dispatch?namespace=\(name)", [:])

    var statuses: [String] = []
    try await until("the jobs of \(name) have started", every: .milliseconds(200), orSay: { "\(statuses)" }) {
      let allocations = try await ask(.get, "allocations?namespace=\(name)").json.arrayValue ?? []
      statuses = allocations.map { Allocation($0).status }.sorted()
      return statuses == ["complete", "complete", "complete", "complete", "failed", "running", "running"]
    }
  }

  /// Timers and connections come and go by themselves.
  static func tolerance(of count: String) -> Int { ["tasks", "descriptors"].contains(count) ? 8 : 0 }

  private static let recordCounter = """
    import shutil, sqlite3, sys
    for suffix in "", "-wal": shutil.copy(sys.argv[1] + suffix, "copy.db" + suffix)
    print(sqlite3.connect("copy.db").execute("SELECT count(*) FROM records").fetchone()[0], end="")
    """

  func counts() async throws -> [String: Int] {
    let series = try await ask(.get, "metrics?format=prometheus").text.split(separator: "\n")
    try await ask(.put, "system/gc")
    try await ask(.get, "client/gc")
    try await ask(.put, "client/images/prune")

    let use = try ProcessUse(of: agent.pid)
    var counts = ["tasks": use.tasks, "descriptors": use.descriptors.count]
    counts["mentions in series"] = series.count { $0.contains("churn") || $0.contains("identity=\"alloc") }

    let snapshot = agent.scratch.folder + "/snapshot"
    try Files.replace(snapshot, with: try await ask(.get, "operator/snapshot").bytes)
    for (table, rows) in try SnapshotTool.inspect(snapshot).counts { counts["rows of \(table)"] = rows }
    // A purged or collected node is remembered until its pass expires, which is long after this test.
    counts["rows of Revocations"] = nil

    let records = try await agent.scratch.run(
      "/usr/bin/python3", ["-c", Self.recordCounter, agent.dataFolder + "/client/state.db"])
    counts["records of the client"] = try #require(Int(records.output), "\(records)")

    // The server's files end with its next snapshot.
    let paths = try await agent.scratch.run(
      "/usr/bin/find", [agent.dataFolder, "-name", "server", "-prune", "-o", "-print"]
    )
    .output.split(separator: "\n")
    counts["files"] = paths.count
    counts["mentions in file names"] = paths.count { $0.contains("churn") }
    return counts
  }
}
