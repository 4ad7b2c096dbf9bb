internal import Isolation
internal import Linux

/// Decides how a task sees each directory of the host. Calls block.
///
/// A directory is a read-only bind, through which the task sees upgrades as a process of the host does. Snapshots cover what the
/// job wants to write in, and the runtime of a `java` task, because a JVM opens parts of it long after its start.
///
/// A bind shares the host's locks, and needs ids of the task's own. Where that rules it out, the directory is an overlay: on a
/// snapshot for /etc, and with `copy_large_chroot` for every directory, and otherwise on the live files.
struct RootLayout {
  /// A snapshot that the task should get.
  struct Need {
    /// The index of the entry.
    let entry: Int
    /// The key in the entry's `snapshots`.
    let name: String
    let source: SnapshotSource
  }

  /// What a task asks of its root.
  struct Request {
    var isStrict: Bool = false
    /// The paths of `writable_dirs`.
    var writable: [String] = []
    /// The paths of its templates.
    var rendered: [String] = []
    /// The Java runtime that it keeps.
    var runtime: String?
    /// See `JavaRuntime.configuration`.
    var runtimeConfiguration: String?
  }

  /// A task that held a lock in one of them would stop the host's upgrades.
  private static let packageDatabases: [String] = [
    "/lib/apk/db", "/usr/lib/apk/db", "/usr/lib/sysimage", "/usr/share/rpm", "/var/cache/apt", "/var/cache/debconf",
    "/var/cache/dnf", "/var/lib/apt", "/var/lib/dnf", "/var/lib/dpkg", "/var/lib/pacman", "/var/lib/rpm",
  ]
  /// They hold much more than Java, even where they have a `bin/java` or a runtime directly in them.
  private static let generalDirectories: Set<String> = [
    "/", "/usr", "/usr/lib", "/usr/lib64", "/usr/local", "/usr/share",
  ]

  private(set) var sandbox: Sandbox
  /// What users are told.
  private(set) var notes: [String] = []
  private(set) var needs: [Need] = []
  private let root: Root
  private let user: RootUser
  private let host: HostView
  /// The index of each entry that is a directory, and its path on the host without symbolic links.
  private let directories: [(index: Int, path: String)]

  /// - Parameter canMap: whether the file system of a directory can map ids.
  init(
    of sandbox: Sandbox, root: Root, for request: Request, on host: HostView, copiesEverything: Bool = false,
    canMap: (String) -> Bool = { _ in true }
  ) {
    self.sandbox = sandbox
    self.root = root
    self.host = host
    user = RootUser(of: sandbox, root: root)
    directories = root.entries.enumerated().filter(\.element.source.isDirectory).map { ($0, $1.source.realPath) }

    for target in request.writable { makeWritable(target) }
    let mayBind = sandbox.userNamespace != nil && !request.isStrict && !copiesEverything

    for (index, path) in directories {
      let entry = root.entries[index]
      let isConfiguration = entry.target == "/etc" || path.isWithin("/etc")
      var hidden = host.hiddenPaths(below: path)

      // Without mapped ids the child would make an overlay on the live files, which change too often in /etc.
      if mayBind && canBind(index, at: path) && (!isConfiguration || canMap(path)) {
        self.sandbox.root?.entries[index].bind = user.bindIDs
        for file in hidden { copyDirectory(around: file, in: index, at: path) }
        if let directory = request.runtimeConfiguration, directory.isWithin(path) {
          need(directory, .configuration, reader: user.reader, in: index, at: path)
        }
        hidden += Self.packageDatabases.filter { $0.lies(below: path) && $0.isDirectory && $0.realPath == $0 }
      } else if copiesEverything || isConfiguration {
        // A mount below /etc may be there to keep its files off the disk.
        for directory in [path] + (copiesEverything ? host.mountPoints(below: path) : []) {
          let kind: SnapshotSource.Kind = isConfiguration ? .configuration : .directory
          let reader: Account? = isConfiguration ? user.reader : nil
          need(directory, kind, reader: reader, in: index, at: path)
        }
      }

      if let home = request.runtime, home.isWithin(path), !Self.generalDirectories.contains(home),
        !needs.contains(where: { $0.entry == index && $0.name == entry.source })
      {
        need(home, .runtime, reader: nil, in: index, at: path)
      }

      hidden += host.silentMounts.filter { $0.lies(below: path) }
      let targets = hidden.compactMap { $0.path(below: path) }.map { "\(entry.target)/\($0)" }
      self.sandbox.root?.entries[index].hiddenTargets = targets
      self.sandbox.root?.entries[index].renderedTargets = request.rendered.filter { $0.lies(below: entry.target) }
    }

    let hasBind = self.sandbox.root?.entries.contains { $0.bind != nil } == true
    if hasBind { self.sandbox.deniedUserIDs += user.otherUserIDs }
  }

  private func canBind(_ index: Int, at path: String) -> Bool {
    guard let entry = sandbox.root?.entries[index], !entry.writableDirectories.contains(entry.source) else {
      return false
    }
    if Self.packageDatabases.contains(where: path.isWithin) { return false }

    // A bind would hide what the task wrote into an overlay before a restart. At a first start the layer does not exist.
    let written = try? FileDescriptor.open(root.upperLayer(at: entry.target), [.readOnly, .directory]).entries(limit: 1)
    return written?.isEmpty != false
  }

  /// Asks for a snapshot of a directory at or below `path`, which is that of an entry.
  private mutating func need(
    _ directory: String, _ kind: SnapshotSource.Kind, reader: Account?, in index: Int, at path: String
  ) {
    let name = directory == path ? root.entries[index].source : directory
    if needs.contains(where: { $0.entry == index && $0.name == name }) { return }

    // Copying looks at the mount points, too.
    if host.silentMounts.contains(where: { $0.isWithin(directory) || directory.isWithin($0) }) {
      return notes.append("No snapshot of \(name) is made while a mount there does not answer")
    }
    guard host.mounts.isChangeableDirectory(directory) else { return }
    needs.append(Need(entry: index, name: name, source: SnapshotSource(directory, kind, reader: reader, on: host)))
  }

  /// The cover of an agent's file goes away when the host replaces the file. If the task could then read it, it gets the
  /// directory as a snapshot.
  private mutating func copyDirectory(around file: String, in index: Int, at path: String) {
    let parent = Files.parent(of: file)
    guard let status = try? FileStatus.of(file), status.kind == .regular, let name = file.pathSegments.last,
      let directory = try? OpenFile(FileDescriptor.open(parent, [.path, .directory])),
      user.reader?.mayHave(.read, to: ExactPath(String(name)), in: directory.descriptor, status: status) == true
    else { return }

    need(parent, .configuration, reader: user.reader, in: index, at: path)
    notes.append("The task does not see changes in \(parent), because the agent's \(name) there is open to its user")
  }

  /// Gives the task a private copy of the directory at one of its paths.
  private mutating func makeWritable(_ target: String) {
    let holder = root.entries.holder(of: target)
    let source = holder?.hostPath(of: target)
    if let source, host.silentMounts.contains(where: source.isWithin) { return }

    guard let real = source?.realPath, real.isDirectory else {
      guard holder?.source.isDirectory != false, source.map({ Files.exists($0) }) != true else {
        return notes.append("writable_dirs: \(target) is a file, or lies behind a link and does not exist")
      }
      do { try root.makeOwnDirectory(target) } catch { notes.append("writable_dirs: \(error)") }
      return
    }

    // A link may lead to another entry, as /lib does, or to what the task must not see.
    let shown = directories.filter { real.isWithin($0.path) }
    guard let (index, path) = shown.first(where: { root.entries[$0.index] == holder }) ?? shown.last,
      !host.hiddenPaths(below: path).contains(where: real.isWithin)
    else { return notes.append("writable_dirs: \(target) is no directory that this node shows to tasks") }

    sandbox.root?.entries[index].writableDirectories.append(real == path ? root.entries[index].source : real)
    need(real, .directory, reader: user.reader, in: index, at: path)
  }

  /// Shows a snapshot in the place of its directory.
  mutating func meet(_ need: Need, with snapshot: StoredSnapshot) {
    sandbox.root?.entries[need.entry].snapshots[need.name] = snapshot.files
    if need.source.kind == .configuration { uncoverOmissions(of: need) }
  }

  /// What a snapshot leaves out needs no cover. That saves mounts, and lets a job put files of its own at those paths.
  private mutating func uncoverOmissions(of need: Need) {
    let entry = root.entries[need.entry]
    guard need.name == entry.source else { return }

    // The host's mounts are laid over the snapshot.
    let directory = need.source.path
    let mountPoints = host.mounts.mountPoints(below: directory)
    let omitted = host.hiddenPaths(below: directory).filter { path in
      !mountPoints.contains { $0.isWithin(path) || path.isWithin($0) }
    }

    let targets = omitted.compactMap { $0.path(below: directory) }.map { "\(entry.target)/\($0)" }
    sandbox.root?.entries[need.entry].hiddenTargets.removeAll(where: targets.contains)
  }
}

extension Root {
  /// Makes a directory for the task's user in the task's directory, unless it is there. No link is followed.
  fileprivate func makeOwnDirectory(_ target: String) throws(SystemError) {
    var place = try FileDescriptor.open(taskDirectory, [.readOnly, .directory])
    let user = try place.status()
    if (try? place.open(beneath: "." + target, [.path]).status()) != nil { return }

    for name in target.pathSegments { place = try place.ensureDirectory(String(name)) }
    try place.setOwner(uid: user.uid, gid: user.gid)
  }
}

/// The host's mounts, and where the agent's own directories and files lie among them.
struct HostView {
  let mounts: MountTable
  /// Every path to one of them, without symbolic links.
  let agentDirectories: [String]
  /// The mount points that do not answer.
  let silentMounts: [String]

  /// Blocks.
  init(agentDirectories: [String], mounts: MountTable = MountTable(), silentMounts: [String] = []) {
    self.mounts = mounts
    self.silentMounts = silentMounts
    self.agentDirectories = agentDirectories.filter { Files.exists($0) }.map(\.realPath).flatMap(mounts.paths)
  }

  /// The agent's paths below a directory, without those that lie in another of them.
  func hiddenPaths(below directory: String) -> [String] {
    let paths = Set(agentDirectories.filter { $0.lies(below: directory) })
    return paths.filter { !paths.contains(where: $0.lies(below:)) }.sorted()
  }

  /// The mount points below a directory, except the agent's own, such as the disks of allocations.
  func mountPoints(below directory: String) -> [String] {
    mounts.mountPoints(below: directory).filter { !agentDirectories.contains(where: $0.isWithin) }
  }
}
