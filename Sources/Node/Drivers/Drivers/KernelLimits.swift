internal import Async
internal import Codec
internal import Isolation
internal import Linux
internal import Model

/// What the node and the namespace add to the sandbox of a task, whatever its driver.
extension Sandbox {
  /// - Returns: what users are told.
  mutating func addKernelLimits(of task: TaskStart) async throws(DriverError) -> [String] {
    if task.isStrict { hardenContainer() }
    limits.diskRates = try await diskRates(of: task)
    projectLock = await neededProjectLock(of: task)
    let volumeNotes = await guardExposedVolumes(of: task)

    // gVisor has a /proc of its own.
    if task.config["runtime"]?.stringValue == "runsc" { return volumeNotes }
    let weightNotes = await notesOnDiskWeight()
    return await volumeNotes + weightNotes + useLXCFS(at: task.lxcfsDirectory)
  }

  private func notesOnDiskWeight() async -> [String] {
    guard limits.ioWeight != nil, await !BlockingPool.shared.run({ DiskWeights.areInUse }) else { return [] }
    return ["io_weight has no effect on this node: give its disks the scheduler bfq"]
  }

  /// Takes from a container what Docker's defaults allow and ordinary images do not need.
  private mutating func hardenContainer() {
    guard root?.image != nil, seccomp == .container else { return }
    seccomp = .strictContainer
    root?.image?.isHardened = true
    // So no call of a strict task reaches the broker, which runs as the host's root.
    allowsNewNodes = false
  }

  /// Where the task's files are on the host.
  private func hostPaths(of task: TaskStart) -> [String] {
    [task.directories.allocation] + mounts.compactMap { if case .bind(let path) = $0.source { path } else { nil } }
  }

  /// Whether the task can change the host's mounts and quotas.
  var administersHost: Bool { userNamespace == nil && capabilities?.contains("sys_admin") != false }

  private func neededProjectLock(of task: TaskStart) async -> ProjectLock {
    // Who administers the host can change the quotas themselves, and may be there to do so, as a storage plugin is.
    guard root != nil, !administersHost else { return .open }

    let paths: [String] = hostPaths(of: task)
    return await BlockingPool.mounts.run { paths.map(ProjectLock.init(at:)).max() ?? .open }
  }

  private func diskRates(of task: TaskStart) async throws(DriverError) -> DiskRates? {
    guard let limits = task.trafficLimits else { return nil }
    var rates: DiskRates = .init()
    rates.readBytes = UInt64(UInt32(clamping: limits.diskReadMB)) << 20
    rates.writeBytes = UInt64(UInt32(clamping: limits.diskWriteMB)) << 20
    rates.readOperations = UInt64(clamping: limits.diskReadIOPS)
    rates.writeOperations = UInt64(clamping: limits.diskWriteIOPS)
    if rates == DiskRates() { return nil }

    let paths: [String] = hostPaths(of: task)
    rates.devices = try await BlockingPool.mounts.run { () throws(DriverError) in
      do throws(SystemError) { return try DiskRates.devices(holding: paths) } catch {
        throw DriverError(.system, "find the disks for the namespace's traffic_limits: \(error)")
      }
    }
    return rates
  }

  /// lxcfs is another system, so its outage keeps no task from starting.
  private mutating func useLXCFS(at directory: String) async -> [String] {
    // lxcfs finds a reader's cgroup by the init of its pid namespace.
    guard !directory.isEmpty, root != nil, namespaces.contains(.pid) else { return [] }

    if let problem = await LXCFSProbe.shared.problem(at: directory) {
      return ["/proc shows the host's figures, because lxcfs does not answer (\(problem)): start it on the node"]
    }
    lxcfsDirectory = directory
    return []
  }
}

extension CgroupLimits {
  /// The kernel gives a host one thread for this much memory (`kernel.threads-max`).
  private static let bytesPerProcess: UInt64 = 128 << 10
  /// Half of the most that pids.max takes.
  private static let mostProcesses: UInt64 = 1 << 21

  /// Gives a strict task the share of the node's threads that it has of its memory. So a quota on memory bounds them too, and
  /// no team can keep the others from starting a process.
  mutating func boundProcessesByMemory() {
    guard let memoryBytes else { return }
    pids = min(pids ?? Self.mostProcesses, memoryBytes / Self.bytesPerProcess)
  }
}
