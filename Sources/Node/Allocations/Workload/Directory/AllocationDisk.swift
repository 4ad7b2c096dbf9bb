internal import Drivers
internal import Glibc
package import Linux
package import Model
internal import Supervisor

/// An allocation whose `ephemeral_disk` is enforced has all its directories on a `SizedDisk`.
extension AllocationDirectory {
  package var disk: SizedDisk { SizedDisk(at: path, ownName: Self.layersName) }

  /// Mounts the allocation's disk, and creates it for an allocation that has no files yet. One that began without a disk,
  /// such as before its namespace became strict, goes on without, and is measured.
  func ensureDisk(isSparse: Bool) throws(SystemError) {
    guard let geometry, getsDisk else { return try disk.restore() }
    if isSparse { try disk.ensureSparse(geometry) } else { try disk.ensure(geometry) }
  }

  private var getsDisk: Bool { disk.exists || !Files.exists(task("").shared) && disk.isPossible }

  /// Whether the node has the space that the disks of these allocations have yet to take. True if that cannot be told.
  /// - Parameter inherited: the disks that some of them will take over.
  package static func haveSpace(_ directories: [AllocationDirectory], inheriting inherited: [SizedDisk] = []) -> Bool {
    let waiting: [AllocationDirectory] = directories.filter { !$0.disk.isReserved && $0.getsDisk }
    guard let parent = waiting.first.map({ Files.parent(of: $0.path) }),
      var free = try? DiskSpace.freeBytes(at: FileDescriptor.open(parent, [.readOnly, .directory]))
    else { return true }

    for disk in inherited { free += disk.takenBytes }
    for directory in waiting {
      let bytes: UInt64 = directory.geometry.map(directory.disk.footprint) ?? 0
      guard DiskSpace.fits(bytes, into: free) else { return false }
      free -= bytes
    }
    return true
  }

  /// What its enforced disk takes of the node's file system now; nil if it has none.
  /// - Parameter hasEnded: the unused part has been given back.
  package func enforcedBytes(hasEnded: Bool) -> UInt64? {
    guard let geometry, disk.usage() != nil else { return nil }
    if hasEnded { return disk.takenBytes }
    return disk.isReserved ? disk.footprint(of: geometry) : 0
  }

  /// Keeps the logs that the node has written from counting against the limit.
  package func exemptLogs() throws(SystemError) {
    let logs: FileDescriptor = try .open(task("").logs, [.readOnly, .directory, .noFollow])
    let sizes: [String: Int64] = try LogFiles.sizes(in: logs, prefix: "")
    try disk.exempt(bytes: sizes.values.reduce(0) { $0 &+ UInt64(clamping: $1) })
  }

  /// Copies data from an allocation on another file system or in another project, which keeps it. If that fails, none of it is left here.
  /// - Parameter places: relative to both directories. No task can replace the directories above them.
  func copyData(from old: AllocationDirectory, places: [String]) throws(SystemError) {
    let present: [String] = places.filter { (try? FileStatus.of("\(old.path)/\($0)", followLink: false)) != nil }
    do throws(SystemError) {
      try disk.openReserve()
      for place in present {
        try Files.removeTree("\(path)/\(place)")
        try Self.copy("\(old.path)/\(place)", to: "\(path)/\(place)")
      }
      // The old allocation may be collected as soon as this one runs.
      try FileDescriptor.open(path, [.readOnly, .directory]).synchronizeFileSystem()
    } catch {
      for place in present { try Files.removeTree("\(path)/\(place)") }
      try ensure()
      throw error
    }
    try ensureDisk(isSparse: false)
  }

  /// cp(1) keeps all that a rename would: holes, hard links, special files and extended attributes. It follows no link of the source.
  /// A directory is merged into an existing one.
  static func copy(_ source: String, to target: String) throws(SystemError) {
    let request: SpawnRequest = .init(
      path: "/bin/cp", arguments: ["cp", "-aT", "--", source, target], environment: ["LC_ALL=C"])

    let result: ProgramResult = try request.run(timeout: .seconds(24 * 3600))
    if result.status.exitCode == 0 { return }

    let reason: Substring = String(decoding: result.errors, as: UTF8.self).prefix { $0 != "\n" }
    if reason.hasSuffix(String(cString: strerror(ENOSPC))) {
      throw SystemError("copy", source, Errno(rawValue: ENOSPC), advice: "raise the size of ephemeral_disk")
    }
    throw SystemError("copy", source, Errno(rawValue: EIO), advice: String(reason.suffix(300)))
  }
}

extension DiskGeometry {
  /// The most data that a copy from another node may bring.
  ///
  /// A full disk holds more than its limit: tasks can fill the slack, and the node writes templates into root's part. Such data
  /// must fit a disk of the same size. The other half of root's part stays free for the new allocation's set-up and logs.
  package var mostCopiedBytes: UInt64 { limitBytes + Self.rootBytes / 2 }
}

extension AllocationPlan {
  /// The group's `ephemeral_disk`.
  package var diskLimitMB: Int { group.ephemeralDisk?.sizeMB ?? JobLimits.defaultEphemeralDiskMB }

  /// The disk that enforces it.
  package var diskGeometry: DiskGeometry { DiskGeometry(of: group) }
}
