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
  /// A container that publishes a port without a bridge group.
  var lone: String { "lone-" + suffix }
  /// An `exec` task on the host's network.
  var plain: String { "plain-" + suffix }
  var services: [String] { [web, api, lone, plain] }
  /// One for each driver. They end with 0 once `alloc/data/end` exists.
  var batches: [String] { ["docker", "exec", "raw_exec"].map { "batch-\($0.prefix(3))-\(suffix)" } }

  /// The jobs with sticky data, both kinds of volume, and templates.
  var stateful: [String] { [web, plain] }
  static let folders = "/alloc/data /local /host /csi"

  /// What another host can ask: the containers' published ports, the mesh, and the port on the host's network.
  var urls: [String] { (port..<port + 4).map { "http://\(cluster.address(of: client)):\($0)/" } }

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
  private static let storing = """
    umask 077
    for folder in \(folders); do
      [ -d $folder/own ] || { mkdir $folder/own; touch $folder/own/starts; chown 1000:50 $folder/own/starts 2>/dev/null; }
      echo start >>$folder/own/starts || exit 1
    done

    """

  private func storage(of job: String) -> String {
    """
    ephemeral_disk { sticky = true }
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
    switch job {
    case web:
      let group = """
        \(networkBlock("bridge", "port \"http\" {\n static = \(port)\n to = 8000\n}", "port \"mesh\" { static = \(port + 1) }"))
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
        job, Self.storing + Self.serving(8000), type: "service", network: nil,
        task: task + Self.mountsAndTemplates, group: constraint + storage(of: job) + group)
    case api:
      return meshServerJob(job).replacing("type = ", with: constraint + "type = ", maxReplacements: 1)
    case lone:
      return image.job(
        job, Self.serving(80), type: "service", network: nil, config: "ports = [\"http\"]", task: task,
        group: constraint + networkBlock("host", "port \"http\" {\n static = \(port + 2)\n to = 80\n}"))
    case plain:
      return shellJob(
        job, script: Self.storing + Self.serving(port + 3),
        group: constraint + withoutRetries + storage(of: job)
          + networkBlock("host", "port \"http\" { static = \(port + 3) }"), task: task + Self.mountsAndTemplates)
    default:
      let script = "until [ -e $NOMAD_ALLOC_DIR/data/end ]; do sleep 1; done; echo done"
      if job == batches[0] { return image.job(job, script, group: constraint) }
      return shellJob(
        job, type: "batch", script: script, driver: job == batches[1] ? "exec" : "raw_exec",
        group: constraint + withoutRetries)
    }
  }

  /// Creates the volumes and the intention, runs the jobs, and waits until all answer.
  func start() async throws {
    let node = try #require(
      try await server.get("/v1/nodes").arrayValue?.first { $0["Name"]?.stringValue == client.label }?["ID"])
    for (job, user) in zip(stateful, [1000, 65534]) {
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
    for job in services + batches { try await server.submit(job, text(of: job)) }
    for job in services + batches { _ = try await allocation(of: job) }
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
      text += try await output(
        in: job, "id -u; for f in \(Self.folders); do stat -c '%n %u:%g %a' $f/own $f/own/*; done")
      let volumes = try await server.get("/v1/volumes?type=host").arrayValue
      let path = try #require(volumes?.first { $0["Name"]?.stringValue == job }?["HostPath"]?.stringValue)
      text += try await cluster.host.output("cd \(path); stat -c '%n %u:%g %a' . own own/*")
    }
    return text
  }

  /// Lets the batch jobs end, and checks that each has run once, with success.
  func finishBatches() async throws {
    for job in batches {
      let data = "\(client.dataFolder)/alloc/\(try await allocation(of: job).id)/alloc/data"
      try Files.replace(data + "/end", with: [], permissions: 0o644)
    }
    for job in batches {
      let ended = try await server.allocation(of: job, "it has ended") { $0.status != "running" }
      #expect(ended.status == "complete" && ended.task.restarts == 0, "\(job): \(ended.task.messages)")
      #expect(try await server.log(ended, job) == "done\n")
    }
  }
}
