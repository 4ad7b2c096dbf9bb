import Codec
import Glibc
import Linux
import Testing

let hasLoopDevices: Bool = isRoot && Files.exists("/dev/loop-control")
let needsLoopDevices: Comment = "mounts loop devices: needs root and /dev/loop-control"

/// A server and clients that run the plugin of Tests/Support/CSI.
struct CSICluster: Sendable {
  let scratch: Scratch
  let server: Agent
  let clients: [Agent]
  /// The plugin's storage provider.
  let store: String

  static let secret = "correct-horse-battery"

  /// Prepares the plugin for agents that the caller starts.
  init(_ scratch: Scratch, server: Agent, clients: [Agent]) async throws {
    (self.scratch, self.server, self.clients) = (scratch, server, clients)
    let store = "\(scratch.folder)/store"
    self.store = store
    try Files.makeDirectories(store)
    let sources = "\(Programs.packageFolder)/Tests/Support/CSI"
    let made = try await scratch.run(
      "/bin/sh", ["-c", "cp \(sources)/plugin.py . && protoc -I \(sources) --python_out=. csi.proto"], in: store)
    try #require(made.code == 0, "\(made)")
    scratch.atEnd {
      for mount in Self.mounts(below: scratch.folder).reversed() { try? MountTree.detach(mount) }
      _ = try await scratch.run(
        "/bin/sh", ["-c", "for v in \(store)/*.volume; do losetup -nO NAME -j $v | xargs -r losetup -d; done"])
    }
  }

  /// - Parameter names: of the clients. Each is also the client's zone.
  init(_ scratch: Scratch, clients names: [String], serverSettings: String = "") async throws {
    let server = try Agent(scratch, .server, label: "server", serverSettings: serverSettings)
    let settings = """
      plugin "raw_exec" {
        config { enabled = true }
      }
      plugin "docker" {
        config {
          allow_privileged = true
          volumes { enabled = true }
        }
      }
      """
    let clients = try names.map {
      try Agent(scratch, .client(server: server.rpcPort), label: $0, settings: settings, ownCgroup: true)
    }
    try await self.init(scratch, server: server, clients: clients)
    for agent in [server] + clients { try await agent.start() }
  }

  private static func mounts(below folder: String) -> [String] {
    Proc.mounts(in: HostProcess.text("/proc/self/mountinfo")).map(\.target).filter { $0.hasPrefix(folder + "/") }
  }

  var mounts: [String] { Self.mounts(below: scratch.folder) }

  // MARK: The plugin

  /// Runs the job `plugin` on every node, or the job `controller` on one.
  /// - Parameter config: the driver's `config`, without `command` and `args`.
  func startPlugin(
    type: String = "monolith", on node: String? = nil, driver: String = "raw_exec", config: String = "",
    options: [String] = []
  ) async throws {
    let (name, count) = type == "controller" ? ("controller", "ControllersHealthy") : ("plugin", "NodesHealthy")
    try await server.submit(
      name, pluginJob(name, type: type, on: node, driver: driver, config: config, options: options))
    try await until("the plugin is healthy everywhere", orSay: { await pluginStory }) {
      let plugin = try await server.get("/v1/plugin/csi/loop")
      return plugin[count]?.intValue == Int64(node == nil ? clients.count : 1)
    }
  }

  /// The system job that `startPlugin` runs.
  func pluginJob(
    _ name: String, id: String = "loop", type: String = "monolith", on node: String? = nil, driver: String = "raw_exec",
    config: String = "", options: [String] = []
  ) -> String {
    let arguments = ["\(store)/plugin.py", store, "${node.unique.name}", "--type", type] + options
    return """
      job "\(name)" {
        type = "system"
        \(constraint(to: node))
        group "plugin" {
          restart {
            attempts = 100
            delay    = "100ms"
          }
          task "plugin" {
            driver = "\(driver)"
            config {
              command = "/usr/bin/python3"
              args    = \(arguments)
              \(config)
            }
            csi_plugin {
              id             = "\(id)"
              type           = "\(type)"
              health_timeout = "2m"
            }
            resources {
              cpu    = 100
              memory = 256
            }
          }
        }
      }
      """
  }

  private func constraint(to node: String?) -> String {
    node.map { "constraint {\n attribute = \"${node.unique.name}\"\n value = \"\($0)\"\n}" } ?? ""
  }

  private var pluginStory: String {
    get async {
      guard let allocation = try? await server.allocations(of: "plugin").last else { return "it is not placed" }
      return "\(allocation.task.messages) \((try? await server.log(allocation, "plugin", "stderr")) ?? "")"
    }
  }

  /// The plugin's calls about volumes since the last time, as "node method".
  func takeCalls() throws -> [String] {
    let lines = HostProcess.text("\(store)/calls").split(separator: "\n")
    try Files.remove("\(store)/calls")
    return lines.map { $0.split(separator: " ").prefix(2).joined(separator: " ") }
  }

  func set(_ file: String, _ text: String = "") throws { try scratch.write("store/\(file)", text) }
  func clear(_ file: String) throws { try Files.remove("\(store)/\(file)") }

  // MARK: Volumes

  /// Writes a volume specification and returns its path.
  func specification(
    _ id: String, mode: String = "single-node-writer", attachment: String = "file-system", size: String = "16MiB",
    more: String = ""
  ) throws -> String {
    try scratch.write(
      "volume.hcl",
      """
      type         = "csi"
      id           = "\(id)"
      name         = "\(id.filter { $0.isLetter || $0.isNumber })"
      plugin_id    = "loop"
      capacity_min = "\(size)"
      capability {
        access_mode     = "\(mode)"
        attachment_mode = "\(attachment)"
      }
      secrets { password = "\(Self.secret)" }
      \(more)
      """)
  }

  func claims(_ id: String) async throws -> [JSONValue] {
    try await server.get("/v1/volume/csi/\(id)")["Claims"]?.arrayValue ?? []
  }

  /// A job that appends its node's name to a file of the volume, prints the file, and stays.
  func job(
    _ name: String = "app", on node: String? = nil, source: String = "data", mode: String = "single-node-writer",
    volume: String = "", group: String = ""
  ) -> String {
    shellJob(
      name, script: "echo \"$NODE\" >>/data/nodes; sync /data/nodes; echo $(cat /data/nodes); exec sleep 600",
      group: """
        \(constraint(to: node))
        \(group)
        update { max_parallel = 0 }
        volume "data" {
          type            = "csi"
          source          = "\(source)"
          access_mode     = "\(mode)"
          attachment_mode = "file-system"
          \(volume)
        }
        """,
      task: """
        env { NODE = "${node.unique.name}" }
        volume_mount {
          volume      = "data"
          destination = "/data"
        }
        """)
  }

  /// Waits until the job runs on a node, and returns what it found in the volume.
  @discardableResult func output(of job: String = "app", on node: String) async throws -> String {
    let allocation = try await server.allocation(of: job, "it runs on \(node)") {
      $0.status == "running" && $0.json["NodeName"]?.stringValue == node && $0.json["DesiredStatus"] == "run"
    }
    return try await eventually("\(job) prints") {
      let text = (try? await server.log(allocation, job)) ?? ""
      return text.hasSuffix("\n") ? String(text.dropLast()) : nil
    }
  }

  /// Waits until no claim is left, and checks that nothing is mounted or attached and that the plugin saw no wrong call.
  func expectReleased(_ id: String = "data", mountsLeft: [String] = []) async throws {
    try await until("\(id) has no claims", orSay: { "\((try? await claims(id).map { JSON.text($0) }) ?? [])" }) {
      try await claims(id).isEmpty
    }
    #expect(mounts == mountsLeft)
    let attached = try await server.get("/v1/volumes/external?plugin_id=loop")["Volumes"]?.arrayValue ?? []
    #expect(!attached.isEmpty && attached.allSatisfy { $0["PublishedExternalNodeIDs"] == .null })
    #expect(HostProcess.text("\(store)/violations") == "")
  }
}
