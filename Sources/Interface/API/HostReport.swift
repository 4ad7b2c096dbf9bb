internal import Async
internal import Client
internal import Codec
internal import Glibc
internal import Linux
internal import Log
internal import Model
internal import Net

/// What `agent/host` tells of the host that an agent runs on, for whoever looks for the cause of a problem.
enum HostReport {
  /// The largest file that goes into the report.
  private static let longestFile = 64 << 10

  /// The report. Files are read on a thread of their own.
  static func make(_ context: APIContext) async throws(APIError) -> JSONObject {
    let files = await contents(of: ["/proc/version", "/etc/resolv.conf", "/etc/hosts", "/proc/self/environ"])
    var data = JSONObject()
    data["OS"] = .string(trimmed(files[0]))
    data["ResolvConf"] = .string(files[1])
    data["Hosts"] = .string(files[2])
    data["Environment"] = .object(environment(files[3]))
    data["Network"] = .array([])
    data["Disk"] = .object(JSONObject())
    if let client = context.client {
      let node = await client.node
      data["Network"] = .array(
        (node.nodeResources?.nodeNetworks ?? []).map { network in
          ["device": .string(network.device), "address": .string(network.addresses.first?.address ?? "")]
        })
      var disks = JSONObject()
      for disk in await client.hostStats().diskStats {
        disks[disk.mountpoint] = [
          "DiskMB": .int(Int64(clamping: disk.size >> 20)), "UsedMB": .int(Int64(clamping: disk.used >> 20)),
        ]
      }
      data["Disk"] = .object(disks)
    }
    var report = JSONObject()
    report["AgentID"] = .string(context.agent.name)
    report["HostData"] = .object(data)
    return report
  }

  /// What this program runs on and as, for `agent/self`; names as Nomad's tools ask for them.
  static func runtime() -> [String: String] {
    let threads = (try? FileDescriptor.open("/proc/self/task", [.directory]).entries().count) ?? 0
    let processors: Int = sysconf(Int32(_SC_NPROCESSORS_ONLN))
    return [
      "arch": architecture, "kernel.name": "linux",
      "cpu_count": "\(processors)", "max_procs": "\(processors)",
      // Threads stand where a Go program shows goroutines.
      "goroutines": "\(threads)", "version": "serai \(SeraiVersion.text)",
    ]
  }

  /// What this program was built for, as `${attr.cpu.arch}` calls it.
  private static var architecture: String {
    #if arch(arm64)
      "arm64"
    #else
      "amd64"
    #endif
  }

  private static func trimmed(_ text: String) -> String { text.hasSuffix("\n") ? String(text.dropLast()) : text }

  /// The variables of this process, without what looks like a secret by its name, and without credentials in addresses.
  static func environment(_ text: String) -> JSONObject {
    func suggestsSecret(_ name: some StringProtocol) -> Bool {
      ["TOKEN", "SECRET", "PASS", "KEY", "AUTH", "LICENSE", "CREDENTIAL"].contains { name.uppercased().contains($0) }
    }
    var variables = JSONObject()
    for entry in text.split(separator: "\0") {
      guard let (name, value) = entry.cut(atFirst: "=") else { continue }
      // A value may hold options of its own: `-Dhttp.proxyPassword=…`.
      let isSecret: Bool = suggestsSecret(name) || value.lastIndex(of: "=").map { suggestsSecret(value[..<$0]) } == true
      var shown: String = isSecret ? "<redacted>" : URLCredentials.redacted(in: value)
      // A proxy may be written without a scheme, and its password with any character.
      if name.uppercased().hasSuffix("PROXY"), let end = shown.utf8.lastIndex(of: UInt8(ascii: "@")) {
        let scheme: String = URLParts(shown).scheme.map { $0 + "://" } ?? ""
        shown = scheme + "<redacted>" + shown[end...]
      }
      variables[name] = .string(shown)
    }
    return variables
  }

  /// Empty for what can't be read.
  private static func contents(of paths: [String]) async -> [String] {
    await BlockingPool.shared.run {
      paths.map { (try? Files.read($0, limit: longestFile)).map { String(decoding: $0, as: UTF8.self) } ?? "" }
    }
  }
}
