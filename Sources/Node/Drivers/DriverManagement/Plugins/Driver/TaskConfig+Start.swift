internal import Codec
internal import Drivers
internal import Isolation
internal import Linux

/// How a driver's tasks see the file system.
enum FileSystemIsolation: Int32 {
  case none, chroot, image, unveil
}

extension Capabilities {
  var isolation: FileSystemIsolation { FileSystemIsolation(rawValue: fileSystem) ?? .none }

  /// Why the driver cannot run the task; nil if it can.
  func refusal(of task: TaskStart) -> String? {
    if task.hasNoNetwork || task.network.namespacePath != nil {
      if !networkModes.contains(1) { return "it cannot join a group's network; use network mode \"host\"" }
      if mustCreateNetwork {
        return "it wants to create the group's network itself, which is not supported; use network mode \"host\""
      }
    }
    if refusesMounts, !task.volumes.isEmpty { return "it cannot mount volumes" }
    if refusesMounts, isolation == .chroot { return "it needs a chroot but takes no mounts, of which one is made here" }
    if wantsDynamicUser, task.user.isEmpty { return "dynamic workload users are not supported; set the task's user" }
    return nil
  }
}

extension TaskConfig {
  /// What a chroot has of the host.
  private static let hostDirectories: [String] = ["/bin", "/etc", "/lib", "/lib32", "/lib64", "/sbin", "/usr"]

  /// What the plugin is told about a task, less its `config` block. Blocks.
  /// - Parameter drain: the process that has the attempt's control group and, in mode `none`, its network namespace.
  init(_ task: TaskStart, _ capabilities: Capabilities, drain: Int, hostMHz: Int) throws {
    self.init()
    let details: TaskDetails = task.details ?? TaskDetails()
    let attempt: String = String(task.attempt, radix: 16)
    id = "\(task.allocationID)/\(task.taskName)/\(String(repeating: "0", count: max(8 - attempt.count, 0)))\(attempt)"
    (name, user, group, allocationID) = (task.taskName, task.user, details.group, task.allocationID.description)
    (jobID, jobName, parentJobID, namespace) = details.job
    (nodeID, nodeName) = details.node
    allocationDirectory = task.directories.allocation
    (outputPath, errorsPath) = capabilities.keepsOutput ? ("/dev/null", "/dev/null") : OutputDrains.paths(of: task)
    for line in task.environment.map(\.utf8) {
      let key = line.prefix { $0 != UInt8(ascii: "=") }
      variables[String(decoding: key, as: UTF8.self)] = String(decoding: line.dropFirst(key.count + 1), as: UTF8.self)
    }
    deviceVariables = details.deviceVariables
    resources = TaskResources(task, drain: drain, hostMHz: hostMHz)
    if capabilities.isolation == .chroot {
      mounts = Self.hostDirectories.filter(Files.exists).map {
        MountMessage(taskPath: $0, hostPath: $0, isReadOnly: true)
      }
      mounts.append(MountMessage(taskPath: "/alloc", hostPath: task.directories.shared))
      // The task's `secrets` is a link to this.
      if let path = task.directories.secretsMount?.hostPath {
        mounts.append(MountMessage(taskPath: path, hostPath: path))
      }
    }
    mounts += task.volumes.map { volume in
      MountMessage(
        taskPath: volume.target, hostPath: volume.source, isReadOnly: volume.isReadOnly,
        propagation: ["private", "host-to-task", "bidirectional"][min(Int(volume.propagation.rawValue), 2)])
    }
    devices = task.devices.map {
      DeviceNodeMessage(taskPath: $0.target, hostPath: $0.source, permissions: $0.isReadOnly ? "r" : "rw")
    }
    if let path = task.hasNoNetwork ? "/proc/\(drain)/ns/net" : task.network.namespacePath {
      let host: HostEntry? = task.network.hostname.map { HostEntry(name: $0, address: details.address) }
      network = NetworkIsolation(mode: 1, path: path, host: host)
    }
    dns = try task.network.resolverFile.map { ResolverSettings(text: try Files.readText($0)) }
  }
}

extension TaskResources {
  fileprivate init(_ task: TaskStart, drain: Int, hostMHz: Int) {
    let limits: TaskLimits = task.resources
    let hasMaximum: Bool = limits.memoryReservationBytes > 0
    let bytes: Int64 = Int64(hasMaximum ? limits.memoryReservationBytes : limits.memoryBytes)
    let maximum: Int64 = !hasMaximum ? 0 : limits.memoryBytes == 0 ? -1 : Int64(limits.memoryBytes >> 20)
    self.init(
      allocated: AllocatedShare(
        cpuMHz: Scalar(value: Int64(limits.cpuMHz)),
        memory: AllocatedMemory(megabytes: bytes >> 20, maximumMegabytes: maximum)),
      linux: LinuxResources(
        cpuShares: Int64(limits.cpuMHz), memoryBytes: Int64(limits.memoryBytes), cores: limits.cores,
        shareOfHost: Double(limits.cpuMHz) / Double(max(hostMHz, 1)), cgroupPath: Self.cgroupPath(of: drain)),
      ports: (task.details?.ports ?? []).map {
        PortMessage(label: $0.label, number: Int32(clamping: $0.number), to: Int32(clamping: $0.to), hostIP: $0.hostIP)
      })
  }

  /// The process' group in the cpuset hierarchy, or else in the unified one.
  private static func cgroupPath(of pid: Int) -> String {
    let lines: [[Substring]] = ((try? Files.readText("/proc/\(pid)/cgroup")) ?? "").split(separator: "\n")
      .map { $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false) }.filter { $0.count == 3 }
    if let line = lines.first(where: { $0[1] == "cpuset" }) {
      return line[2] == "/" ? "" : "/sys/fs/cgroup/cpuset" + line[2]
    }
    return lines.first { $0[1].isEmpty }.map { "/sys/fs/cgroup" + $0[2] } ?? ""
  }
}

extension ResolverSettings {
  /// From a `resolv.conf`.
  fileprivate init(text: String) {
    self.init()
    for words in text.split(separator: "\n").map({ $0.split(whereSeparator: \.isWhitespace).map(String.init) }) {
      switch words.first {
      case "nameserver": servers += words.dropFirst()
      case "search": searches += words.dropFirst()
      case "options": options += words.dropFirst()
      default: break
      }
    }
  }
}
