internal import Isolation
internal import Linux
internal import Locks
internal import Model

/// A directory that the project quotas of its file system hold to a limit.
///
/// It has two projects: an even id for its files, and the next for the directory of the logs, so that a task on a full disk can
/// still log. An id is free when no file has it. So the directory is the only record, and deleting it frees the ids.
///
///     <path>                    has the first id
///     <path>/<own>/.project     a symbolic link whose text is "<limit>:<allowance>" in bytes
struct ProjectDisk: DiskEnforcement {
  /// Held while ids are chosen, space is promised and limits are changed.
  private static let lock: Mutex<Void> = Mutex(())
  /// What the set-up of a task gets on a full disk.
  private static let setUp: (bytes: UInt64, inodes: UInt64) = (1 << 20, 256)
  /// How often the disk can get that.
  private static let setUps: UInt64 = DiskGeometry.rootBytes / setUp.bytes

  let path: String
  let ownName: String

  private var recordPath: String { "\(path)/\(ownName)/.project" }

  var exists: Bool { recorded != nil }

  /// Not inside a project of the administrator's, whose quota the disk would leave.
  var isPossible: Bool {
    guard let parent = try? FileDescriptor.open(Files.parent(of: path), [.readOnly, .directory]) else { return false }
    return ProjectQuota.areEnforced(at: parent) && (try? ProjectQuota.id(of: parent)) == 0
  }

  var isReserved: Bool { (try? read())?.files.isReserved == true }

  var takenBytes: UInt64 { (try? read()).map { $0.files.bytes + $0.logs.bytes } ?? 0 }

  func usage() -> SizedDisk.Usage? {
    guard let state = try? read() else { return nil }
    let limit: UInt64 = state.geometry.limitBytes
    let available: UInt64 = state.files.byteLimit - min(state.files.byteLimit, state.files.bytes)
    return SizedDisk.Usage(
      limitBytes: limit, usedBytes: limit - min(limit, available), inodes: state.files.inodes,
      isFull: available < DiskGeometry.slackBytes || state.files.inodes >= state.files.inodeLimit)
  }

  func footprint(of geometry: DiskGeometry) -> UInt64 { geometry.projectBytes }

  func ensure(_ geometry: DiskGeometry) throws(SystemError) { try ensure(geometry, reserving: true) }

  func ensureSparse(_ geometry: DiskGeometry) throws(SystemError) { try ensure(geometry, reserving: false) }

  /// The file system keeps the limits.
  func restore() {}

  func keepLogs(in directory: borrowing FileDescriptor) throws(SystemError) {
    guard let state = try read(), try ProjectQuota.id(of: directory) != state.logs.id else { return }
    try ProjectQuota.assign(directory, to: state.logs.id)
  }

  /// The kernel has counted the logs already. What they take beyond their allowance is moved here from the limit of the files.
  func exempt(bytes _: UInt64) throws(SystemError) {
    try change { state in
      let lent: UInt64 = state.logs.byteLimit - min(state.logs.byteLimit, state.geometry.logBytes)
      if lent != state.bytesToLend { state.setLimits() }
    }
  }

  func openReserve() throws(SystemError) {
    try change { state in
      state.files.byteLimit = state.geometry.limitBytes + 2 * DiskGeometry.rootBytes
      state.files.inodeLimit = state.geometry.inodes + 2 * Self.setUps * Self.setUp.inodes
    }
  }

  func enlarge(to geometry: DiskGeometry) throws(SystemError) -> Bool {
    try shrink()
    try requireSpace(for: geometry)

    // Until `setLimit`, the disk must hold the files of both the old and the new size.
    try change { state in
      state.files.byteLimit = max(state.files.bytes, geometry.limitBytes) + 2 * DiskGeometry.rootBytes
      state.files.inodeLimit = max(state.files.inodes, geometry.inodes) + 2 * Self.setUps * Self.setUp.inodes
    }
    return true
  }

  /// The next `ensure` tells the kernel.
  func setLimit(_ geometry: DiskGeometry) throws(SystemError) {
    let own = try open().open(beneath: ownName, [.readOnly, .directory])
    try own.replaceLink(".project", to: "\(geometry.limitBytes):\(geometry.allowanceBytes)")
  }

  func unmount() {}

  private func requireSpace(for geometry: DiskGeometry) throws(SystemError) {
    let whole: UInt64 = footprint(of: geometry)
    // Inside a project, statfs(2) shows the project's limits.
    let parent: FileDescriptor = try .open(Files.parent(of: path), [.readOnly, .directory])
    try DiskSpace.require(whole - min(whole, takenBytes), beside: parent, path: path)
  }

  func shrink() throws(SystemError) { try change { $0.files.isReserved = false } }

  func remove() throws(SystemError) {
    // A reader of the logs may keep a file, and with it the ids, for longer.
    try shrink()
    try Files.removeTree(path)
  }

  /// What reserved disks may still take. One that was deleted by hand has left its limits, but no inodes.
  static func promisedBytes(among projects: [ProjectQuota]) -> UInt64 {
    let reserved: Set<UInt32> = Set(projects.filter { $0.isReserved && $0.inodes > 0 }.map(\.id))
    return projects.filter { reserved.contains($0.id & ~1) }.reduce(0) { sum, project in
      let bytes: UInt64 = project.byteLimit - min(project.byteLimit, project.bytes)
      let inodes: UInt64 = project.inodeLimit - min(project.inodeLimit, project.inodes)
      return sum &+ bytes &+ inodes &* DiskGeometry.projectInodeBytes
    }
  }

  private func ensure(_ geometry: DiskGeometry, reserving: Bool) throws(SystemError) {
    try Self.lock.withLock { (_) throws(SystemError) in
      let root: FileDescriptor = try open()
      if reserving, !isReserved, !exists || usage() != nil { try requireSpace(for: recorded ?? geometry) }
      if !exists { try create(root, geometry) }

      guard var state = try read() else { return }
      state.setLimits()
      state.leaveRoomForSetUp()
      if reserving { state.files.isReserved = true }
      try state.apply(at: root)
    }
  }

  private func create(_ root: borrowing FileDescriptor, _ geometry: DiskGeometry) throws(SystemError) {
    let id: UInt32 = try claimID(for: root)

    // The id's last holder may have left its mark.
    var files: ProjectQuota = try .init(id, at: root)
    files.isReserved = false
    try files.apply(at: root)

    let own: FileDescriptor = try root.ensureDirectory(ownName, permissions: 0o700)
    try ProjectQuota.assign(own, to: id)
    try own.makeSymbolicLink(".project", to: "\(geometry.limitBytes):\(geometry.allowanceBytes)")
  }

  /// Takes the lowest id that is free, so that the file system's table of quotas stays small.
  private func claimID(for root: borrowing FileDescriptor) throws(SystemError) -> UInt32 {
    let taken: Set<UInt32> = Set(try ProjectQuota.all(at: root).filter { $0.inodes > 0 }.map { $0.id & ~1 })
    for id in stride(from: ProjectQuota.ids.lowerBound, to: ProjectQuota.ids.upperBound, by: 2) {
      if taken.contains(id) { continue }

      // Another agent on this file system may take it at the same time. Whoever is not alone in it goes on.
      try ProjectQuota.assign(root, to: id)
      if try ProjectQuota(id, at: root).inodes == 1 { return id }
    }
    throw SystemError("find a free project id for", path, .noSpace)
  }

  private func change(_ body: (inout State) -> Void) throws(SystemError) {
    try Self.lock.withLock { (_) throws(SystemError) in
      guard let old = try read() else { return }
      var state: State = old
      body(&state)
      if state != old { try state.apply(at: try open()) }
    }
  }

  private func open() throws(SystemError) -> FileDescriptor { try .open(path, [.readOnly, .directory, .noFollow]) }

  private var recorded: DiskGeometry? {
    let numbers: [UInt64] = (try? Files.readLink(recordPath))?.split(separator: ":").compactMap { UInt64($0) } ?? []
    return numbers.count == 2 ? DiskGeometry(limitBytes: numbers[0], allowanceBytes: numbers[1]) : nil
  }

  /// Nil if the limit does not hold: the file system is now mounted without project quotas, or the directory is a copy.
  private func read() throws(SystemError) -> State? {
    guard let geometry = recorded else { return nil }
    let root: FileDescriptor = try open()
    guard ProjectQuota.areEnforced(at: root) else { return nil }

    let id: UInt32 = try ProjectQuota.id(of: root)
    guard ProjectQuota.ids.contains(id) else { return nil }
    return State(geometry: geometry, files: try ProjectQuota(id, at: root), logs: try ProjectQuota(id + 1, at: root))
  }

  private struct State: Equatable {
    let geometry: DiskGeometry
    var files: ProjectQuota
    var logs: ProjectQuota

    /// What the logs take beyond their allowance, as far as the files leave it.
    var bytesToLend: UInt64 {
      let excess: UInt64 = logs.bytes - min(logs.bytes, geometry.allowanceBytes)
      return min(excess, geometry.limitBytes - min(geometry.limitBytes, files.bytes))
    }

    /// The two limits always have the same sum.
    mutating func setLimits() {
      files.byteLimit = geometry.limitBytes + DiskGeometry.slackBytes - bytesToLend
      files.inodeLimit = geometry.inodes
      logs.byteLimit = geometry.logBytes + bytesToLend
      logs.inodeLimit = geometry.logInodes
    }

    /// A quota has no part that only root may use. Without this, no task could be started again to clean up a full disk.
    mutating func leaveRoomForSetUp() {
      func raised(_ limit: UInt64, used: UInt64, by step: UInt64) -> UInt64 {
        min(max(limit, used + step), limit + ProjectDisk.setUps * step)
      }
      files.byteLimit = raised(files.byteLimit, used: files.bytes, by: ProjectDisk.setUp.bytes)
      files.inodeLimit = raised(files.inodeLimit, used: files.inodes, by: ProjectDisk.setUp.inodes)
    }

    func apply(at root: borrowing FileDescriptor) throws(SystemError) {
      try logs.apply(at: root)
      try files.apply(at: root)
    }
  }
}
