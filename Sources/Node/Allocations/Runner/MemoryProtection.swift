internal import Async
internal import ClientConfig
internal import Glibc
internal import Isolation
internal import Linux
internal import Log
internal import Supervisor
internal import Workload

/// Makes the protection of the tasks' memory count on cgroup v2.
///
/// The kernel honours a task's memory.low only as far as every group above it has that much too. A large constant there will
/// not do: with the mount option memory_recursiveprot, which systemd sets, the surplus protects the tasks that are above their
/// reservation. So each group of Serai's has the sum of the groups inside it, a moment after every change.
actor MemoryProtection {
  /// Changes are gathered for this long, because telling systemd takes a process.
  private static let pause: Duration = .seconds(1)

  /// Nil on cgroup v1, whose soft limits need nothing of the groups above.
  private let groups: ProtectedGroups?
  private let log: Logger
  private var bytesByTask: [String: UInt64] = [:]
  private var changedTasks: Set<String> = []
  private var isUpdating: Bool = false

  init(_ configuration: ClientConfiguration, log: Logger) async {
    groups = await BlockingPool.node.run { ProtectedGroups(configuration) }
    self.log = log
  }

  /// Call this when a task has started, ended, been resized or been recovered. It does not wait for the update.
  func taskChanged(_ id: String) {
    guard let groups else { return }
    changedTasks.insert(id)
    if isUpdating { return }

    isUpdating = true
    Task { await update(groups) }
  }

  private func update(_ groups: ProtectedGroups) async {
    assert(isUpdating)
    defer { isUpdating = false }

    while !changedTasks.isEmpty {
      let changed = changedTasks
      changedTasks = []
      for id in changed { bytesByTask[id] = await BlockingPool.node.run { groups.protectedBytes(ofTask: id) } }

      let amounts = Array(bytesByTask.values)
      do {
        try await BlockingPool.shared.run { try groups.protect(amounts) }
      } catch {
        log.warn("failed to protect the tasks' memory, trying again when a task changes", ["error": "\(error)"])
      }
      // Tasks that change in quick succession share one pass.
      await sleep(for: Self.pause)
    }
  }
}

/// The groups of Serai's that lie above its tasks. Calls block.
private struct ProtectedGroups: Sendable {
  /// Any other slice belongs to the host's operator.
  private static let ownSlice: Substring = "serai.slice"

  private let cgroups: CgroupV2
  private let recorded: RecordedCgroups
  private let top: String
  /// A tenth of the host's memory stays unprotected, or the caches of a full node would push out the host's own programs.
  private let mostBytes: UInt64

  init?(_ configuration: ClientConfiguration) {
    // A host without cgroups runs no tasks.
    guard case .v2(let mount) = try? CgroupLayout.ofThisHost() else { return nil }

    cgroups = CgroupV2(mount: mount)
    recorded = RecordedCgroups(runtimeDirectory: configuration.runtimeDirectory)
    top = configuration.supervisorCgroup
    mostBytes = UInt64(clamping: sysconf(Int32(_SC_PHYS_PAGES))) * UInt64(getpagesize()) / 10 * 9
  }

  /// Returns nil for a task that has ended, or whose record cannot be read.
  func protectedBytes(ofTask id: String) -> UInt64? {
    (try? recorded.path(ofTask: id)).map(cgroups.protectedBytes(of:))
  }

  func protect(_ amountsOfTasks: [UInt64]) throws(SystemError) {
    try cgroups.protect(sum(amountsOfTasks), of: top + "/task")
    guard CgroupPath.isScope(top) else { return try cgroups.protect(sum(inside: top), of: top) }

    try protectUnit(at: top)
    let slice = Files.parent(of: top)
    if slice.pathSegments.last == Self.ownSlice { try protectUnit(at: slice) }
  }

  private func protectUnit(at path: String) throws(SystemError) {
    let bytes = try sum(inside: path)
    guard bytes != cgroups.protectedBytes(of: path), let unit = path.pathSegments.last else { return }
    try SystemdScope.protect(bytes, ofUnit: String(unit))
  }

  private func sum(inside path: String) throws(SystemError) -> UInt64 {
    sum(try cgroups.children(path).map { cgroups.protectedBytes(of: "\(path)/\($0)") })
  }

  private func sum(_ amounts: [UInt64]) -> UInt64 {
    amounts.reduce(0) { total, amount in total + min(amount, mostBytes - total) }
  }
}
