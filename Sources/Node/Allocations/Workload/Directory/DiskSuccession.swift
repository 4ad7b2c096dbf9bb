internal import Drivers
package import Linux
internal import Model

extension AllocationDirectory {
  /// Takes the instance's data from an ended allocation of this node, and sets its own artifacts aside. It can be repeated after a
  /// crash at any point. If it throws, `old` still has the data.
  package func succeed(_ old: AllocationDirectory, tasks: [String]) throws(SystemError) {
    if try DiskSuccession(old: old, new: self, tasks: tasks).run() { return }

    try setPreparedFilesAside(tasks: tasks)
    try takeData(from: old, tasks: tasks)
  }

  /// Takes the data of an ended allocation that is about to be deleted. It needs no free space, because a disk of an enforced size
  /// is renamed whole. It can be repeated after a crash.
  package func rescue(_ old: AllocationDirectory, tasks: [String]) throws(SystemError) {
    guard old.disk.exists || disk.exists else { return try takeData(from: old, tasks: tasks) }

    if !disk.exists {
      let parent = Files.parent(of: path)
      try Files.makeDirectories(parent, permissions: 0o711)
      try old.disk.unmount()
      try Files.rename(old.path, to: path)
      try FileDescriptor.open(parent, [.readOnly, .directory]).synchronize()
    }
    try disk.restore()
  }
}

/// Hands a disk of an enforced size to the next allocation, without copying its data.
///
/// Files cannot be renamed out of their file system or quota project. So the whole disk changes hands, and only the small things
/// around the data are copied:
///
/// 1. The old disk grows to the new size.
/// 2. It is cleared but for the data and the logs, gets a copy of what the new allocation has prepared, and is marked with its heir.
/// 3. The old directory is renamed to the new one.
/// 4. The logs are moved to a plain directory with the old name.
///
/// Until step 3 the old allocation has the data, and a failure leaves it there. After that nothing may throw, because the servers
/// release the directory of an allocation whose hand-over has failed.
private struct DiskSuccession {
  private static let own: String = AllocationDirectory.layersName
  private static let heirMark: String = ".heir"
  private static let logs: [String] = [own + "/.log-times", "alloc/logs"]

  let old: AllocationDirectory
  let new: AllocationDirectory
  let tasks: [String]

  private var heir: String { String(new.path.pathSegments.last ?? "") }

  /// Returns false if the data has to be moved or copied instead.
  func run() throws(SystemError) -> Bool {
    if !isMarked(new) {
      try old.disk.restore()
      guard let geometry = new.geometry, let usage = old.disk.usage() else { return false }
      if geometry.limitBytes < usage.limitBytes, !isMarked(old), try prefersCopy(geometry) { return false }

      do throws(SystemError) {
        guard try old.disk.enlarge(to: geometry) else { return false }
        if !isMarked(old) { try prepareOldDisk() }
        try old.disk.setLimit(geometry)
        try rename()
      } catch {
        // The next hand-over or agent mounts it if this fails too.
        try? old.disk.restore()
        try? old.disk.shrink()
        throw error
      }
    }

    // A disk that cannot be mounted or written fails the set-up of each task, which says why.
    try? finish()
    return true
  }

  /// An image cannot shrink in place, so a copy is better where the node has space for it.
  private func prefersCopy(_ geometry: DiskGeometry) throws(SystemError) -> Bool {
    if AllocationDirectory.haveSpace([new]) { return true }

    let data = ["alloc/data"] + tasks.map { $0 + "/local" }
    guard DiskUse(ofTrees: data.map { "\(old.path)/\($0)" }).bytes <= geometry.limitBytes else {
      throw SystemError("take over", old.path, .noSpace, advice: "raise the size of ephemeral_disk")
    }
    return false
  }

  // MARK: Before the rename

  private func prepareOldDisk() throws(SystemError) {
    try new.setPreparedFilesAside(tasks: tasks, isStandby: true)

    // The data of a task that the new version lacks stays too, in case the hand-over fails.
    for name in try Self.names(in: old.path) {
      let kept: [String] =
        switch name {
        case "alloc": ["data", "logs"]
        case Self.own: SizedDisk.recordNames + [".log-times"]
        default: ["local"]
        }
      try Self.clear("\(old.path)/\(name)", keeping: kept)
      try copyPrepared(name, except: kept)
    }
    for name in try Self.names(in: new.path) where !Files.exists("\(old.path)/\(name)") {
      try AllocationDirectory.copy("\(new.path)/\(name)", to: "\(old.path)/\(name)")
    }

    try Self.open(old.path).synchronizeFileSystem()
    try mark()
  }

  /// Nothing is copied onto what the old tasks have left, so none of their links is followed.
  private func copyPrepared(_ directory: String, except kept: [String]) throws(SystemError) {
    let source = "\(new.path)/\(directory)"
    guard Files.exists(source), Files.exists("\(old.path)/\(directory)") else { return }

    // The new disk's own records must neither be copied nor deleted.
    guard directory != Self.own else {
      for name in try Self.names(in: source) where !kept.contains(name) {
        try AllocationDirectory.copy("\(source)/\(name)", to: "\(old.path)/\(directory)/\(name)")
      }
      return
    }
    for name in kept { try Files.removeTree("\(source)/\(name)") }
    try AllocationDirectory.copy(source, to: "\(old.path)/\(directory)")
  }

  private func rename() throws(SystemError) {
    try new.remove()
    try old.disk.unmount()

    // After a reboot the mark must be readable even if the image cannot be mounted.
    try mark()
    try Files.rename(old.path, to: new.path)
  }

  private func mark() throws(SystemError) {
    try Self.open("\(old.path)/\(Self.own)").replaceLink(Self.heirMark, to: heir)
  }

  private func isMarked(_ directory: AllocationDirectory) -> Bool {
    (try? Files.readLink("\(directory.path)/\(Self.own)/\(Self.heirMark)")) == heir
  }

  // MARK: After the rename

  private func finish() throws(SystemError) {
    try Self.open(Files.parent(of: new.path)).synchronize()
    try new.disk.restore()
    try new.forgetAdmittedUsers()

    let removedTasks = try Self.names(in: new.path).filter { !(tasks + ["alloc", Self.own]).contains($0) }
    for place in Self.logs + removedTasks {
      // On a full node the service matters more than its earlier logs.
      try? giveBack(place)
      try Files.removeTree("\(new.path)/\(place)")
    }

    // The blocks of deleted files are free only when the journal has the change.
    try Self.open(new.path).synchronizeFileSystem()
    try new.disk.exempt(bytes: 0)
    try new.ensure()
  }

  /// The directory appears whole, so that readers and sinks of the logs go on where they were.
  private func giveBack(_ place: String) throws(SystemError) {
    let source = "\(new.path)/\(place)"
    let target = "\(old.path)/\(place)"
    guard Files.exists(source), !Files.exists(target) else { return }

    let staging = "\(old.path)/\(Self.own)/.arriving"
    for path in [old.path, Files.parent(of: staging), Files.parent(of: target)] {
      try Files.makeDirectories(path, permissions: 0o700)
    }
    try Files.removeTree(staging)
    try DiskSpace.require(DiskUse(ofTrees: [source]).bytes, beside: try Self.open(old.path), path: target)

    try AllocationDirectory.copy(source, to: staging)
    try Files.rename(staging, to: target)
  }

  // MARK: Directories

  private static func open(_ path: String) throws(SystemError) -> FileDescriptor {
    try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
  }

  private static func names(in path: String) throws(SystemError) -> [String] { try open(path).entries().map(\.name) }

  /// Empties a directory but for some names. Anything else at that path is deleted.
  private static func clear(_ path: String, keeping kept: [String]) throws(SystemError) {
    guard (try? FileStatus.of(path, followLink: false))?.kind == .directory else { return try Files.removeTree(path) }

    // A task can leave any number of names, and they need not be UTF-8.
    let namesInRound = 4096
    let discarded = ".discarded"
    try Files.removeTree("\(path)/\(discarded)")

    while true {
      let directory = try open(path)
      let entries = try directory.entries(limit: namesInRound).filter { !kept.contains($0.name) }
      if entries.isEmpty { return }

      for entry in entries {
        try directory.rename(entry.exactName, to: discarded)
        try Files.removeTree("\(path)/\(discarded)")
      }
    }
  }
}
