internal import CHostFiles
public import Linux

/// Makes a running task's root show the host's files as they are now.
///
/// An overlay caches what each name led to, also if that was nothing, and never asks its lower layer again. After a package
/// upgrade a task would see a mix of old and new files. Binds have no such cache, but would let the task lock and watch the
/// host's files and connect to its sockets. So the overlays stay, and are refreshed in two steps:
///
/// 1. The kernel forgets their cached names.
/// 2. It cannot forget a name that is in use, such as a mapped library. If the host has replaced that file, the new one is
///    mounted over the name: a *replacement*. Processes keep the file that they have opened, as they would on the host.
///
/// A refresh keeps no state and can be repeated at any time.
public struct RootRefresh {
  /// An overlay of the task together with the host's directory that it shows.
  private struct View {
    let mount: TaskMounts.Entry
    let entry: ChrootEntry
    let hostDirectory: OpenFile
    let replacements: [TaskMounts.Entry]
    /// The other mount points below it, such as the job's volumes.
    let otherMounts: [String]

    /// A path of the task, relative to the overlay.
    func relative(_ path: String) -> String {
      path.pathSegments.dropFirst(entry.target.pathSegments.count).joined(separator: "/")
    }
  }

  private let sandbox: Sandbox
  private let root: Root
  private let mounts: TaskMounts
  private let cgroups: any CgroupDriver
  private let templates: String

  /// For the task whose first process this is; nil if its root shows none of the host's directories.
  ///
  /// - Parameter templates: see `Templates`.
  public init?(
    _ sandbox: Sandbox, pid: Int32, startTime: UInt64, cgroups: any CgroupDriver, templates: String
  ) throws(SystemError) {
    guard let root = sandbox.root, !sandbox.hostPaths.isEmpty else { return nil }

    self.sandbox = sandbox
    self.root = root
    self.cgroups = cgroups
    self.templates = templates
    mounts = try TaskMounts(pid: pid, startTime: startTime)
  }

  /// Refreshes the root. The calling process must have one thread, and loses its groups and working directory.
  public func run(cgroup: String) throws(SystemError) {
    var table: TaskMounts.Table = try mounts.table()
    for entry in root.entries where try replaceSingleFile(entry, table) { table = try mounts.table() }

    let overlays: [OpenFile] = try mounts.overlays(in: table)
    for overlay in overlays { try Self.forgetNames(of: overlay.descriptor) }

    let views: [View] = table.entries.compactMap { view(of: $0, in: table) }
    var inUse = PathsInUse(by: try cgroups.processes(cgroup))
    for replacement in views.flatMap(\.replacements) { inUse.insert(replacement.info.target) }
    for view in views { try replaceOutdated(among: inUse.all, in: view, table) }

    // Again, for the names that were in use only a moment ago.
    for overlay in overlays { try Self.forgetNames(of: overlay.descriptor) }
  }

  private static func forgetNames(of overlay: borrowing FileDescriptor) throws(SystemError) {
    let result: Int32 = serai_forget_names(overlay.number)
    if result < 0 { throw SystemError("reconfigure", "an overlay", Errno(rawValue: -result)) }
  }

  /// Mounts the host's current file over an entry that is a single file. Returns whether that was needed.
  private func replaceSingleFile(_ entry: ChrootEntry, _ table: TaskMounts.Table) throws(SystemError) -> Bool {
    guard let onHost = try? FileStatus.of(entry.source, followLink: false), onHost.kind == .regular,
      let name = entry.source.pathSegments.last, root.entries.last(where: { $0.target == entry.target }) == entry
    else { return false }

    // The task has a copy of a file that is a mount point.
    guard try FileStatus.of(Files.parent(of: entry.source)).mountID == onHost.mountID else { return false }

    let versions: [TaskMounts.Entry] = table.entries.filter { $0.isHostOverlay && $0.info.target == entry.target }
    // None is visible if a mount of the job covers them.
    guard let visible = versions.lazy.compactMap({ table.open($0) }).first else { return false }
    let inTask: FileStatus = try visible.descriptor.status()
    guard inTask.kind == .regular, !inTask.shows(onHost) || hasOutdatedMode(visible) else { return false }

    let builder: Child = try builder()
    let current: OpenFile = try mounts.inCopyOfHost { () throws(SystemError) in
      let folder = try FileDescriptor.open(Files.parent(of: entry.source), [.path, .directory])
      return OpenFile(try builder.fileOfOverlay(entry, in: folder, name: String(name)).intoDescriptor())
    }

    // The first version stays, because the task must never see the empty file beneath it.
    if versions.count > 1 { try mounts.detach(visible) }
    if let place = table.open(entry.target) { try mounts.attach(current, to: place) }
    return true
  }

  private func view(of mount: TaskMounts.Entry, in table: TaskMounts.Table) -> View? {
    let target: String = mount.info.target
    guard mount.isHostOverlay, mount.info.root == "/", table.open(mount) != nil,
      let entry = root.entries.last(where: { Child.isPath(target, within: $0.target) })
    else { return nil }

    // The overlay shows the entry itself, or a mount of the host below it.
    let below: [String] = target.pathSegments.dropFirst(entry.target.pathSegments.count).map(String.init)
    let source: String = ([entry.source] + below).joined(separator: "/")

    // If the host has another directory there now, the task keeps all of the old one.
    guard let directory = try? OpenFile(FileDescriptor.open(source, [.path, .directory])),
      (try? HostOverlay.label(of: directory.descriptor)) == mount.info.source
    else { return nil }

    func isReplacement(_ other: TaskMounts.Entry) -> Bool {
      other.info.source == mount.info.source && other.info.target == target + other.info.root
    }
    let inner = table.entries.filter { $0.info.target != target && Child.isPath($0.info.target, within: target) }
    return View(
      mount: mount, entry: ChrootEntry(source, target), hostDirectory: directory,
      replacements: inner.filter(isReplacement), otherMounts: inner.filter { !isReplacement($0) }.map(\.info.target))
  }

  private func replaceOutdated(among inUse: Set<String>, in view: View, _ table: TaskMounts.Table) throws(SystemError) {
    var outdated: [String] = []

    // Sorted, so that a directory comes before its files, which its replacement brings along.
    for path in inUse.filter({ $0.utf8.starts(with: (view.entry.target + "/").utf8) }).sorted() {
      let isIncluded: Bool = outdated.contains { Child.isPath(path, within: $0) }
      let overlapsMount: Bool = view.otherMounts.contains {
        Child.isPath(path, within: $0) || Child.isPath($0, within: path)
      }
      if !isIncluded && !overlapsMount && isOutdated(path, in: view, table) { outdated.append(path) }
    }
    if outdated.isEmpty { return }

    let current: [String: OpenFile] = try currentMounts(of: outdated, in: view)
    for path in outdated {
      // Stacked replacements would keep every earlier version on the host's disk.
      for earlier in view.replacements where earlier.info.target == path {
        if let mount = table.open(earlier) { try mounts.detach(mount) }
      }

      guard let mount = current[path], let place = open(path, in: view, table) else { continue }
      let isDirectory: Bool = try mount.descriptor.status().kind == .directory
      let wasDirectory: Bool = try place.descriptor.status().kind == .directory
      // The kernel mounts only directories on directories.
      if isDirectory == wasDirectory { try mounts.attach(mount, to: place) }
    }
  }

  /// Opens a path of the task if it leads into this view.
  private func open(_ path: String, in view: View, _ table: TaskMounts.Table) -> OpenFile? {
    guard let file = table.open(path), let id = try? file.descriptor.status().mountID else { return nil }
    return id == view.mount.id || view.replacements.contains { $0.id == id } ? file : nil
  }

  private func isOutdated(_ path: String, in view: View, _ table: TaskMounts.Table) -> Bool {
    func statusOnHost() -> FileStatus? {
      try? view.hostDirectory.descriptor
        .open(beneath: view.relative(path), [.path, .noFollow], resolve: [.beneath, .noSymlinks, .noCrossDevice])
        .status()
    }

    // No mount can hide a name, so a removed file stays for as long as it is in use. A replacement is not such a use.
    let isReplaced: Bool = view.replacements.contains { $0.info.target == path }
    guard let onHost = statusOnHost() else { return isReplaced }
    guard let file = open(path, in: view, table), let inTask = try? file.descriptor.status() else { return false }
    if inTask.shows(onHost) { return isReplaced && hasOutdatedMode(file) }

    // A file that the host is just writing to differs too, although it is the same file.
    return statusOnHost() == onHost && !isTasksOwn(path, in: view)
  }

  /// Whether the job or the task has put something at this path. That takes precedence over the host's file.
  private func isTasksOwn(_ path: String, in view: View) -> Bool {
    func exists(_ path: String, in directory: String) -> Bool {
      (try? FileDescriptor.open(directory, [.path]).open(beneath: path, [.path, .noFollow]).status()) != nil
    }

    let upper: String = "\(root.layersDirectory)/\(Child.layerName(of: view.entry.target))/upper"
    return exists("." + path, in: root.taskDirectory) || exists(view.relative(path), in: upper)
  }

  /// Whether the host has granted the task's user more since this file was mounted, as `tar` does after it has unpacked.
  private func hasOutdatedMode(_ file: OpenFile) -> Bool {
    (try? reader().isWronglyRefused(file, to: sandbox.user ?? "root")) == true
  }

  /// Acts as the task's user.
  private func reader() throws(SystemError) -> Child {
    do throws(SandboxError) {
      var reader = Child(building: try Plan(sandbox), cgroups: cgroups, templates: templates)
      reader.ids = sandbox.userNamespace
      return reader
    } catch {
      throw SystemError("refresh", root.taskDirectory, .invalidArgument, advice: "\(error)")
    }
  }

  /// Makes mounts with the task's ids.
  private func builder() throws(SystemError) -> Child {
    var builder: Child = try reader()
    if let ids = sandbox.userNamespace {
      let helper = try UserNamespaceHelper(owner: ids.firstID)
      builder.userNamespace = OpenFile(try helper.open(map: ids.extents.text, proc: mounts.proc.descriptor))
    }
    return builder
  }

  /// Detached mounts of those paths that the host has. They come from an overlay that is made as at the task's start, so
  /// the task has the same rights over them.
  private func currentMounts(of paths: [String], in view: View) throws(SystemError) -> [String: OpenFile] {
    let builder: Child = try builder()
    return try mounts.inCopyOfHost { () throws(SystemError) in
      let directory = try FileDescriptor.open(view.entry.source, [.path, .directory])
      guard try HostOverlay.label(of: directory) == view.mount.info.source else { return [:] }

      let overlay = try builder.readOnlyOverlay(view.entry, directory, reader: sandbox.user ?? "root", orBind: false)
      try builder.stage(overlay)

      var found: [String: OpenFile] = [:]
      for path in paths {
        guard let file = try? OpenFile(overlay.descriptor.open(beneath: view.relative(path), [.path, .noFollow]))
        else { continue }
        found[path] = OpenFile(try DetachedMount.clone(file.descriptor, recursive: false).intoDescriptor())
      }
      return found
    }
  }
}

extension FileStatus {
  /// Whether this status, seen through an overlay, is that of a file of the host.
  fileprivate func shows(_ host: FileStatus) -> Bool {
    // Overlays number directories themselves, and may put the layer into the high bits of other inode numbers.
    let hasSameInode: Bool = UInt32(truncatingIfNeeded: inode) == UInt32(truncatingIfNeeded: host.inode)
    let hasSameTimes: Bool =
      changedNanoseconds == host.changedNanoseconds && modifiedNanoseconds == host.modifiedNanoseconds
    return kind == host.kind && links == host.links && hasSameTimes && (kind == .directory || hasSameInode)
  }
}

extension Sandbox {
  /// The paths of the host whose changes the task's root follows.
  public var hostPaths: [String] {
    guard let root, root.image == nil else { return [] }
    return root.entries.filter { !$0.isSnapshot }.map(\.source)
  }
}
