import Codec
import Linux
import Testing

/// The jobs that run on one client while it is upgraded.
struct UpgradeWorkload: Sendable {
  let cluster: ReleasedCluster
  let client: Agent
  let image: BusyboxImage
  /// Ends the names of the jobs and of the volumes.
  let suffix: String
  /// The first of the four host ports that the jobs take.
  let port: Int

  /// A container in a bridge group that calls `api` through the mesh.
  var web: String { "web-" + suffix }
  /// An `exec` task in a bridge group, with a sidecar.
  var api: String { "api-" + suffix }
  /// A container with a user id above 65535 that publishes a port without a bridge group.
  var lone: String { "lone-" + suffix }
  /// A container with a low port of the host's network.
  var low: String { "low-" + suffix }
  /// An `exec` task on the host's network.
  var plain: String { "plain-" + suffix }
  var services: [String] { [web, api, lone, low, plain] }
  /// The jobs with sticky data.
  var stateful: [String] { [web, lone, low, plain] }
  /// The jobs that also have both kinds of volume, and templates.
  var withVolumes: [String] { [web, plain] }

  /// When batch jobs end: while their client has no agent, or when all is upgraded.
  enum Ending: String, CaseIterable { case unattended, late }

  /// One for each driver. They end with 0 once `alloc/data/end` exists.
  func batches(_ ending: Ending) -> [String] { ["docker", "exec", "raw_exec"].map { "\($0)-\(ending)-\(suffix)" } }

  /// Where a job keeps files.
  func folders(of job: String) -> [String] {
    ["/alloc/data", "/local"] + (withVolumes.contains(job) ? ["/host", "/csi"] : [])
      + ([web, low].contains(job) ? ["/data"] : [])
  }

  private var lowPort: Int { port % 1024 }

  /// What another host can ask: the containers' published ports, the mesh, and the ports on the host's network.
  var urls: [String] { ([lowPort] + (port..<port + 4)).map { "http://\(cluster.address(of: client)):\($0)/" } }

  private var server: Agent { cluster.server }

  private var constraint: String {
    "constraint {\n attribute = \"${node.unique.name}\"\n value = \"\(client.label)\"\n}\n"
  }

  private static func serving(_ port: Int) -> String {
    """
    echo ok >/local/index.html; trap exit TERM
    /bin/busybox httpd -f -p \(port) -h /local & wait
    """
  }

  /// Makes a directory with a file, both for their owner alone, in each of the folders, and adds a line at each start.
  /// Root gives the file to another user.
  private func storing(in job: String) -> String {
    """
    umask 077
    for folder in \(folders(of: job).joined(separator: " ")); do
      [ -d $folder/own ] || { mkdir $folder/own; touch $folder/own/starts; chown 1000:50 $folder/own/starts 2>/dev/null; }
      echo start >>$folder/own/starts || exit 1
    done

    """
  }

  private func storage(of job: String) -> String {
    """
    volume "host" {
      type   = "host"
      source = "\(job)"
    }
    volume "csi" {
      type            = "csi"
      source          = "\(job)"
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
    }

    """
  }

  private static let mountsAndTemplates =
    ["host", "csi"].map { "volume_mount {\n volume = \"\($0)\"\n destination = \"/\($0)\"\n}\n" }.joined()
    + "vault { role = \"read\" }\n"
    + secretTemplate("vault", #"{{ with secret "kv/app" }}{{ .Data.value }}{{ end }}"#)
    + secretTemplate("variable", #"{{ with nomadVar "nomad/jobs" }}{{ .value }}{{ end }}"#)
    + secretTemplate("services", #"{{ range services }}{{ .Name }} {{ end }}"#)

  /// - Parameter version: another one replaces the allocation.
  func text(of job: String, version: Int = 0) -> String {
    let task = "env { VERSION = \(version) }\n"
    let sticky = constraint + "ephemeral_disk { sticky = true }\n"
    let named = "mount {\n type = \"volume\"\n source = \"\(job)\"\n target = \"/data\"\n}"
    switch job {
    case web:
      let group = """
        \(networkBlock("bridge", "port \"http\" {\n static = \(port)\n to = 8000\n}", "port \"mesh\" { static = \(port + 1) }"))
        # Without its agent, a node knows only the names that its tasks have asked for or spell out.
        meta { peers = "\(web).service.consul" }
        service {
          name = "\(web)"
          port = "http"
          check {
            type     = "http"
            path     = "/"
            interval = "2s"
            timeout  = "20s"
          }
          connect {
            sidecar_service {
              proxy {
                upstreams {
                  destination_name   = "\(api)"
                  local_bind_address = "0.0.0.0"
                  local_bind_port    = \(port + 1)
                }
              }
            }
          }
        }
        """
      return image.job(
        job, storing(in: job) + Self.serving(8000), type: "service", network: nil, config: named,
        task: task + Self.mountsAndTemplates, group: sticky + storage(of: job) + group)
    case api:
      return meshServerJob(job).replacing("type = ", with: constraint + "type = ", maxReplacements: 1)
    case lone:
      return image.job(
        job, storing(in: job) + Self.serving(8000), type: "service", network: nil, config: "ports = [\"http\"]",
        task: task + "user = \"100000:100000\"",
        group: sticky + networkBlock("host", "port \"http\" {\n static = \(port + 2)\n to = 8000\n}"))
    case low:
      return image.job(
        job, storing(in: job) + Self.serving(lowPort), type: "service", config: named, task: task,
        group: sticky + networkBlock("host", "port \"http\" { static = \(lowPort) }"))
    case plain:
      return shellJob(
        job, script: storing(in: job) + Self.serving(port + 3),
        group: sticky + withoutRetries + storage(of: job)
          + networkBlock("host", "port \"http\" { static = \(port + 3) }"), task: task + Self.mountsAndTemplates)
    default:
      let script = "until [ -e $NOMAD_ALLOC_DIR/data/end ]; do sleep 1; done; echo done # \(job)"
      if job.hasPrefix("docker") { return image.job(job, script, group: constraint) }
      return shellJob(
        job, type: "batch", script: script, driver: job.hasPrefix("exec") ? "exec" : "raw_exec",
        group: constraint + withoutRetries)
    }
  }

  /// Creates the volumes and the intention, runs the jobs, and waits until all answer.
  func start() async throws {
    let node = try #require(
      try await server.get("/v1/nodes").arrayValue?.first { $0["Name"]?.stringValue == client.label }?["ID"])
    for (job, user) in zip(withVolumes, [1000, 65534]) {
      let volume = """
        type      = "host"
        name      = "\(job)"
        plugin_id = "mkdir"
        node_id   = \(JSON.text(node))
        parameters { uid = \(user) }

        """
      try await server.succeeds("volume", "create", try cluster.scratch.write("volume.hcl", volume))
      try await server.succeeds("volume", "create", try cluster.csi.specification(job))
    }
    try await server.succeeds("intention", "create", web, api)
    let jobs = services + Ending.allCases.flatMap(batches)
    for job in jobs { try await server.submit(job, text(of: job)) }
    for job in jobs { _ = try await allocation(of: job) }
    try await waitForAnswers()
  }

  func allocation(of job: String) async throws -> Allocation {
    try await server.allocation(of: job, "all its tasks run") {
      $0.status == "running" && $0.json["DesiredStatus"] == "run"
        && $0.tasks.values.allSatisfy { $0.state == "running" }
    }
  }

  func waitForAnswers() async throws {
    for url in urls { _ = try await cluster.host.answer(url, from: cluster.place(across: client)) }
  }

  /// What a script prints in the task of a job.
  func output(in job: String, _ script: String) async throws -> String {
    let outcome = try await server.inside(try await allocation(of: job), task: job, script)
    guard outcome.code == 0 else { throw Failure("`\(script)` in \(job): \(outcome)") }
    return outcome.output
  }

  /// The stored files with their owners and modes, as the tasks see them and as the host sees the host volumes.
  func owners() async throws -> String {
    var text = ""
    for job in stateful {
      let paths = folders(of: job).map { "\($0)/own \($0)/own/*" }.joined(separator: " ")
      text += try await output(in: job, "id -u; stat -c '%n %u:%g %a' \(paths)")
    }
    for job in withVolumes {
      let volumes = try await server.get("/v1/volumes?type=host").arrayValue
      let path = try #require(volumes?.first { $0["Name"]?.stringValue == job }?["HostPath"]?.stringValue)
      text += try await cluster.host.output("cd \(path); stat -c '%n %u:%g %a' . own own/*")
    }
    return text
  }

  /// Checks that every folder has a line for each start of its task.
  func expectStarts(_ count: Int) async throws {
    for job in stateful {
      for folder in folders(of: job) {
        #expect(try await output(in: job, "wc -l <\(folder)/own/starts") == "\(count)\n", "\(job) \(folder)")
      }
    }
  }

  /// Lets batch tasks end, and waits until their processes are gone.
  func endBatches(_ ending: Ending) async throws {
    for job in batches(ending) {
      let id = try #require(try await server.allocations(of: job).first).id
      try Files.replace("\(client.dataFolder)/alloc/\(id)/alloc/data/end", with: [], permissions: 0o644)
    }
    try await until("the batch tasks have ended") {
      !HostProcess.tasks(cgroup: client.cgroup).contains { $0.description.contains("-\(ending)-\(suffix)") }
    }
  }

  /// Ends all batch jobs, and checks that each has run once, with success.
  func finishBatches() async throws {
    for ending in Ending.allCases { try await endBatches(ending) }
    for job in Ending.allCases.flatMap(batches) {
      let ended = try await server.allocation(of: job, "it has ended") { $0.status != "running" }
      #expect(ended.status == "complete" && ended.task.restarts == 0, "\(job): \(ended.task.messages)")
      #expect(try await server.log(ended, job) == "done\n")
    }
  }

  /// Moves the job `moving` to this client. It takes its data along and adds the client's name.
  /// - Returns: the names that it has collected.
  func takeMovingJob() async throws -> String {
    let script = "umask 077; echo \(client.label) >>/alloc/data/nodes; cat /alloc/data/nodes; exec sleep 3600"
    let group = constraint + "update { max_parallel = 0 }\nephemeral_disk {\n sticky = true\n migrate = true\n}"
    try await server.submit("moving", shellJob("moving", script: script, group: group))
    let allocation = try await server.allocation(of: "moving", "it runs on \(client.label)") {
      $0.status == "running" && $0.json["NodeName"]?.stringValue == client.label && $0.json["DesiredStatus"] == "run"
    }
    return try await eventually("the task prints") {
      (try? await server.log(allocation, "moving")).flatMap { $0.isEmpty ? nil : $0 }
    }
  }
}
