public import Linux

/// An assembled `chroot_env` entry of a running task, whose names can be brought up to date with the host's.
///
/// The links and binds of an assembled directory follow the host's files, but its list of names is that of the task's start. When
/// the host has upgraded Python, a task would have the new /usr/bin/python3 and no /usr/lib/python3.13. So each name that is new,
/// or that now means another directory or link, becomes a link to the entry's `hostPlace`.
///
/// The task may be hostile, and can rename the directories above an entry. So this writes only into the file system that `assemble`
/// has made, and reads names only from a directory that it has found to be the host's. Calls block.
public struct RunningAssembly {
  /// The source of an assembled directory's file system in the mount table.
  static let mountSource: String = "serai-assembled"

  /// A name that is to be removed, made or both.
  private struct Change {
    /// Relative to the entry.
    let directory: String
    let name: String
    let old: Child.Item?
    let link: String?
  }

  /// The entry, as the task was started with it.
  public let entry: ChrootEntry
  private let sandbox: Sandbox
  private let root: OpenFile
  private let namespace: OpenFile
  /// The task's read-only mount of the assembled directory.
  private let top: OpenFile
  private let mounts: [Proc.MountInfo]

  /// Returns nil unless the entry is assembled.
  /// - Parameter mountTable: the text of the task's `mountinfo`.
  init?(_ entry: ChrootEntry, of sandbox: Sandbox, root: OpenFile, namespace: OpenFile, mountTable: String) {
    // The entry may be a file or a link.
    guard let top = try? OpenFile(root.descriptor.open(beneath: "." + entry.target, [.readOnly, .directory])),
      let id = try? top.descriptor.status().mountID,
      let line = mountTable.utf8.split(separator: UInt8(ascii: "\n")).first(where: { $0.starts(with: "\(id) ".utf8) }),
      let mount = Proc.mounts(in: String(Substring(line))).first,
      mount.type == "tmpfs", mount.source == Self.mountSource
    else { return nil }

    self.entry = entry
    self.sandbox = sandbox
    self.root = root
    self.namespace = namespace
    self.top = top
    mounts = Proc.mounts(in: mountTable)
  }

  /// Brings the names up to date. The calling thread may lose its root and working directory, and must end afterwards.
  /// - Parameters:
  ///   - source: the entry's directory on the host, without symbolic links.
  ///   - watch: is given each directory of the host before its names are read.
  public func update(from source: String, watching watch: (String) throws(SystemError) -> Void) throws(SystemError) {
    let changes = try changes(in: "", from: source, watching: watch)
    if changes.isEmpty { return }

    let writable = try writableTop()
    for change in changes {
      let place = try writable.descriptor.open(beneath: "." + change.directory, [.path, .directory])
      do throws(SystemError) {
        if case .link = change.old, let link = change.link {
          // The host may have switched its link atomically, so the name must never be missing.
          let temporary = ".serai-\(UInt64.random(in: 0...UInt64.max))"
          try place.makeSymbolicLink(temporary, to: link)
          try place.rename(temporary, to: change.name)
          continue
        }
        if let old = change.old { try place.remove(change.name, directory: old == .directory) }
        if let link = change.link { try place.makeSymbolicLink(change.name, to: link) }
      } catch {
        // Another caller has made the same change.
        guard [.fileExists, .noSuchFile, .notDirectory].contains(error.errno) else { throw error }
      }
    }
  }

  /// A mount can be cloned only inside its namespace, and a mount point can be removed only outside.
  private func writableTop() throws(SystemError) -> DetachedMount {
    let own = try FileDescriptor.open("/proc/thread-self/ns/mnt")
    try RunningRoot.join(namespace.descriptor)
    let mount = try DetachedMount.clone(top.descriptor, recursive: false)
    try CurrentProcess.join(own, .mount)

    try mount.set([], clearing: [.readOnly])
    return mount
  }

  /// - Parameter directory: relative to the entry, with a leading slash unless it is empty.
  private func changes(
    in directory: String, from source: String, watching watch: (String) throws(SystemError) -> Void
  ) throws(SystemError) -> [Change] {
    let shown = try Child.items(in: try top.descriptor.open(beneath: "." + directory, [.readOnly, .directory]))
    guard let host = openOnHost(directory, in: source) else { return [] }
    try watch(source + directory)
    let current = try Child.items(in: host.descriptor)

    var changes: [Change] = []
    for name in Set(shown.keys).union(current.keys) {
      let path = "\(directory)/\(name)"
      let byName = entry.hostPlace + path
      let verbatim: String? = if case .link(let text) = current[name] { text } else { nil }

      let link: String?
      switch shown[name] {
      case .file: continue
      case .directory where !mounts.contains(where: { $0.target == entry.target + path }):
        changes += try self.changes(in: path, from: source, watching: watch)
        continue
      case .directory:
        guard isOutdatedBind(at: path) else { continue }
        link = byName
      case .link(let text):
        if current[name] != nil && (text == byName || text == verbatim) { continue }
        link = verbatim ?? byName
      case nil:
        // As in `assemble`: programs read the text of a link such as /etc/localtime.
        link = verbatim?.contains("/") == true ? verbatim : byName
      }

      if isOfJob(path, from: source) { continue }
      changes.append(
        Change(directory: directory, name: name, old: shown[name], link: current[name] == nil ? nil : link))
    }
    return changes
  }

  /// Returns nil if the host has removed the directory, if it is covered, or if not every user may list it.
  private func openOnHost(_ directory: String, in source: String) -> OpenFile? {
    let othersList: UInt32 = 0o005
    let place = "." + entry.hostPlace + directory
    guard let file = try? OpenFile(root.descriptor.open(beneath: place, [.readOnly, .directory])),
      let status = try? file.descriptor.status(), status.permissions & othersList == othersList,
      (try? FileStatus.of(source + directory))?.isSameFile(as: status) == true
    else { return nil }
    return file
  }

  /// Whether a path has a bind of a directory that the host has renamed or removed, and no other mount at or below it.
  ///
  /// The mount table tells, so that no mount is touched whose server may not answer.
  private func isOutdatedBind(at path: String) -> Bool {
    let target = entry.target + path
    let inner = mounts.filter { $0.target == target || $0.target.utf8.starts(with: (target + "/").utf8) }
    guard inner.count == 1, let bind = inner.first,
      let holder = Proc.mount(holding: entry.hostPlace + path, among: mounts),
      holder.source == bind.source, holder.type == bind.type
    else { return false }

    let names = (entry.hostPlace + path).pathSegments.dropFirst(holder.target.pathSegments.count)
    return bind.root != Child.path(of: holder.root.pathSegments + names)
  }

  /// Whether a name is not the host's to change: a file or a mount of the job, a private copy, or another entry.
  private func isOfJob(_ path: String, from source: String) -> Bool {
    guard let layout = sandbox.root else { return true }

    let target = entry.target + path
    let targets = sandbox.mounts.map(\.target) + layout.entries.flatMap { [$0.target, $0.hostPlace] }
    if targets.contains(where: { Child.isPath($0, within: target) }) { return true }
    if entry.separateDirectories.contains(source + path) { return true }

    guard let own = try? OpenFile(FileDescriptor.open(layout.taskDirectory, [.path, .directory])) else { return true }
    return (try? own.descriptor.open(beneath: "." + target, [.path, .noFollow]).status()) != nil
  }
}
