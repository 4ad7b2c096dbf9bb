internal import CHostFiles
import Linux

/// The mount namespace of a running task, for a process with one thread that enters and leaves it.
struct TaskMounts {
  /// A line of the mount table.
  struct Entry {
    let id: UInt64
    let info: Proc.MountInfo

    var isHostOverlay: Bool { info.type == "overlay" && info.source.hasPrefix(HostOverlay.labelPrefix) }
  }

  /// The mounts and the "/" of a namespace.
  struct Table {
    let entries: [Entry]
    let root: OpenFile

    /// Opens (O_PATH) what is at a path, following no link.
    func open(_ path: String) -> OpenFile? {
      try? OpenFile(root.descriptor.open(beneath: "." + path, [.path, .noFollow]))
    }

    /// The root of a mount; nil if another mount hides it.
    func open(_ entry: Entry) -> OpenFile? {
      guard let file = open(entry.info.target), (try? file.descriptor.status().mountID) == entry.id else { return nil }
      return file
    }
  }

  /// The host's /proc. The task's does not show this process.
  let proc: OpenFile
  private let host: OpenFile
  private let task: OpenFile

  init(pid: Int32, startTime: UInt64) throws(SystemError) {
    proc = OpenFile(try FileDescriptor.open("/proc", [.path, .directory]))
    host = OpenFile(try FileDescriptor.open("/proc/self/ns/mnt"))
    task = OpenFile(try FileDescriptor.open("/proc/\(pid)/ns/mnt"))
    guard try Proc.startTime(pid: pid) == startTime else { throw SystemError("enter", "\(pid)", .noSuchProcess) }

    // In a namespace of its own making, a task could give any mount the label of a host overlay.
    let owner: Int32 = serai_namespace_owner(task.descriptor.number)
    let ownUsers: UInt64 = try FileStatus.of("/proc/self/ns/user").inode
    guard owner >= 0, try FileDescriptor(adopting: owner).status().inode == ownUsers else {
      throw SystemError("enter", "\(pid)", .notPermitted, advice: "the task has left its mount namespace")
    }
  }

  func table() throws(SystemError) -> Table {
    try visit(task) { () throws(SystemError) in try currentTable() }
  }

  /// The roots of all host overlays, each before the one that is its lower layer.
  func overlays(in table: Table) throws(SystemError) -> [OpenFile] {
    let all: [Entry] = table.entries.filter(\.isHostOverlay)
    let visible: [OpenFile] = all.compactMap { table.open($0) }
    if visible.count == all.count { return visible }

    // No path leads to a mount beneath another, so the upper one is unmounted in a throwaway copy of the namespace.
    return try visit(task, asCopy: true) { () throws(SystemError) in
      let copy: Table = try currentTable()
      let hidden: [Entry] = copy.entries.filter { $0.isHostOverlay && copy.open($0) == nil }
      var found: [OpenFile] = visible

      // Deepest first, because unmounting takes the mounts below along.
      for entry in hidden.sorted(by: { $0.info.target.utf8.count > $1.info.target.utf8.count }) {
        // This fails for an overlay below one of the job's mounts, which the task cannot see either.
        try? MountTree.detach(entry.info.target)
        if let root = copy.open(entry) { found.append(root) }
      }
      return found
    }
  }

  func attach(_ mount: OpenFile, to place: OpenFile) throws(SystemError) {
    try visit(task) { () throws(SystemError) in
      try DetachedMount.attach(mountOf: mount.descriptor, to: place.descriptor)
    }
  }

  func detach(_ mount: OpenFile) throws(SystemError) {
    defer { withExtendedLifetime(mount) {} }
    try visit(task) { () throws(SystemError) in
      // By descriptor: the task could swap the directories of a path.
      try CurrentProcess.changeDirectory(proc.descriptor)
      try MountTree.detach("self/fd/\(mount.descriptor.number)")
    }
  }

  /// Runs `body` in a throwaway copy of the host's mounts.
  func inCopyOfHost<Value>(_ body: () throws(SystemError) -> Value) throws(SystemError) -> Value {
    try visit(host, asCopy: true, body)
  }

  private func visit<Value>(
    _ namespace: OpenFile, asCopy: Bool = false, _ body: () throws(SystemError) -> Value
  ) throws(SystemError) -> Value {
    try CurrentProcess.join(namespace.descriptor, .mount)
    defer {
      // If this process stayed, it would take the task's files for the host's.
      do { try CurrentProcess.join(host.descriptor, .mount) } catch { exitNow(1) }
    }

    if asCopy {
      try CurrentProcess.unshare(.mount)
      try MountTree.separate(slave: false)
    }
    return try body()
  }

  private func currentTable() throws(SystemError) -> Table {
    let bytes: [UInt8] = try proc.descriptor.open(beneath: "self/mountinfo", resolve: []).readAll()
    let entries: [Entry] = bytes.split(separator: UInt8(ascii: "\n")).compactMap { bytes in
      let line = String(decoding: bytes, as: UTF8.self)
      guard let id = UInt64(line.prefix { $0 != " " }), let info = Proc.mounts(in: line).first else { return nil }
      return Entry(id: id, info: info)
    }
    return Table(entries: entries, root: OpenFile(try FileDescriptor.open("/", [.path, .directory])))
  }
}
