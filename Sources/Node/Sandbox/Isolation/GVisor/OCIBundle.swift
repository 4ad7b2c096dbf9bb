internal import Codec
import Linux

/// What runsc is told about a container: `config.json` of the OCI runtime specification. Pure.
public struct OCIBundle: Sendable, Equatable {
  private let process: OCIProcess
  private let hostname: String?
  private let sharedMemoryBytes: UInt64

  init(_ sandbox: Sandbox, process: OCIProcess) {
    self.process = process
    hostname = sandbox.hostname
    sharedMemoryBytes = sandbox.sharedMemoryBytes
  }

  /// - Parameter mounts: those of `RuntimeRoot`.
  func configuration(as account: Account, mounts: [Proc.MountInfo], defaultHostname: String) -> JSONValue {
    // Without a network or user namespace in this list, runsc stays in those that it was started in.
    let namespaces: [JSONValue] = ["pid", "ipc", "uts", "mount"].map { ["type": .string($0)] }
    return [
      "ociVersion": "1.0.2", "process": process.description(as: account),
      "hostname": .string(hostname ?? defaultHostname), "root": ["path": .string(RuntimeRoot.image)],
      "mounts": .array(self.mounts(among: mounts)), "linux": ["namespaces": .array(namespaces)],
    ]
  }

  /// gVisor caches the root, and would miss what others write into a volume unless that is a mount of its own.
  private func mounts(among all: [Proc.MountInfo]) -> [JSONValue] {
    let inImage: [Proc.MountInfo] = all.filter { $0.lies(below: RuntimeRoot.image) }
    var outermost: [String: JSONValue] = [:]

    // runsc follows links in these paths. Other tasks can write inside a volume, so the mounts in there are not named: they
    // come with the one around them, and the host's kernel enforces their options.
    for mount in inImage where !inImage.contains(where: { mount.lies(below: $0.target) }) {
      let hasOthers: Bool = inImage.contains { $0.lies(below: mount.target) }
      let options: [String] = hasOthers ? [] : mount.options.filter(["ro", "noexec"].contains)
      let target: String = "/" + mount.target.pathSegments.dropFirst().joined(separator: "/")
      outermost[target] = Self.mount("bind", from: mount.target, at: target, options: ["rbind"] + options)
    }

    let size: [String] = sharedMemoryBytes == 0 ? [] : ["size=\(sharedMemoryBytes)"]
    if outermost["/dev/shm"] == nil {
      outermost["/dev/shm"] = Self.mount("tmpfs", from: "shm", at: "/dev/shm", options: ["mode=1777", "noexec"] + size)
    }
    return outermost.sorted { $0.key < $1.key }.map(\.value)
  }

  private static func mount(_ type: String, from source: String, at target: String, options: [String]) -> JSONValue {
    ["type": .string(type), "source": .string(source), "destination": .string(target), "options": .strings(options)]
  }
}

/// The `process` of the OCI runtime specification. Pure.
public struct OCIProcess: Sendable, Equatable {
  private let command: Command
  private let directory: String
  private let capabilities: [String]
  private let limits: [ResourceLimit]
  private let hasTerminal: Bool

  init(_ sandbox: Sandbox, hasTerminal: Bool) {
    command = sandbox.command
    directory = Plan.workingDirectory(of: sandbox)
    capabilities = sandbox.capabilities ?? Capability.defaultNames
    limits = sandbox.resourceLimits
    self.hasTerminal = hasTerminal
  }

  func description(as account: Account) -> JSONValue {
    let hasHome: Bool = command.environment.contains { $0.hasPrefix("HOME=") }
    let user: JSONValue = [
      "uid": .int(Int64(account.uid)), "gid": .int(Int64(account.gid)),
      "additionalGids": .array(account.groups.map { .int(Int64($0)) }),
    ]

    // As in any container, only root holds capabilities.
    let bounding: JSONValue = .strings(capabilities.map { "CAP_" + $0.uppercased() })
    let held: JSONValue = account.uid == 0 ? bounding : .array([])

    return [
      "args": .strings([command.name] + command.arguments), "cwd": .string(directory),
      "env": .strings(command.environment + (hasHome ? [] : ["HOME=\(account.home)"])), "user": user,
      "capabilities": ["bounding": bounding, "effective": held, "permitted": held],
      "rlimits": .array(limits.map(Self.description(of:))), "terminal": .bool(hasTerminal),
    ]
  }

  /// In the order of the kernel's numbers.
  private static let limitNames: [String] = [
    "CPU", "FSIZE", "DATA", "STACK", "CORE", "RSS", "NPROC", "NOFILE", "MEMLOCK", "AS", "LOCKS", "SIGPENDING",
    "MSGQUEUE", "NICE", "RTPRIO", "RTTIME",
  ]

  private static func description(of limit: ResourceLimit) -> JSONValue {
    [
      "type": .string("RLIMIT_" + limitNames[Int(limit.resource.rawValue)]),
      "soft": .int(Int64(clamping: min(limit.soft, limit.hard))), "hard": .int(Int64(clamping: limit.hard)),
    ]
  }
}

extension JSONValue {
  fileprivate static func strings(_ texts: [String]) -> JSONValue { .array(texts.map(JSONValue.string)) }
}

extension Proc.MountInfo {
  fileprivate func lies(below directory: String) -> Bool { target.utf8.starts(with: (directory + "/").utf8) }
}
