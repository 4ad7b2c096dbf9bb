internal import Isolation
internal import Linux

/// Decides how a task sees each directory of the host. Calls block.
///
/// An overlay keeps a task from the host's locks and takes its writes. But it caches names, so on live files it mixes old and new
/// ones after a package upgrade. A directory therefore gets the first of these forms that fits:
///
/// 1. An overlay on a snapshot: /etc, which is small, and with `copy_large_chroot` every directory.
/// 2. A read-only bind, if the task could not write there anyway. It sees upgrades as a process of the host does.
/// 3. An overlay on the live files.
///
/// In the last two, snapshots cover the Java runtimes, because a JVM opens parts of its runtime long after its start.
struct RootLayout {
  /// A snapshot that the task should get.
  struct Need {
    /// The index of the entry.
    let entry: Int
    /// The key in the entry's `snapshots`.
    let name: String
    let source: SnapshotSource
    /// Otherwise the task starts without a snapshot that is not ready.
    var isAwaited: Bool = true
    /// A directory that must be an overlay for the snapshot to stay in place.
    var anchor: String?
  }

  /// The resolver's directories are here because /etc/resolv.conf may be a link into them.
  private static let configurationDirectories: [String] = ["/etc", "/run/resolvconf", "/run/systemd/resolve"]
  /// A task that held a lock in one of them would stop the host's upgrades.
  private static let packageDatabases: [String] = [
    "/lib/apk/db", "/usr/lib/apk/db", "/usr/lib/sysimage", "/usr/share/rpm", "/var/cache/apt", "/var/cache/debconf",
    "/var/cache/dnf", "/var/lib/apt", "/var/lib/dnf", "/var/lib/dpkg", "/var/lib/pacman", "/var/lib/rpm",
  ]
  /// They hold much more than Java, even where they have a `bin/java` or a runtime directly in them.
  static let generalDirectories: Set<String> = ["/", "/usr", "/usr/lib", "/usr/lib64", "/usr/local", "/usr/share"]

  private(set) var sandbox: Sandbox
  private let root: Root
  private let user: RootUser
  private let host: HostView
  /// The index of each entry that is a directory, and its path on the host without symbolic links.
  private let directories: [(index: Int, path: String)]

  init(of sandbox: Sandbox, root: Root, on host: HostView) {
    self.sandbox = sandbox
    self.root = root
    self.host = host
    user = RootUser(of: sandbox, root: root)
    directories = root.entries.enumerated().filter(\.element.source.isDirectory).map { ($0, $1.source.realPath) }
  }

  /// Chooses each entry's form, and returns the snapshots that those of the first form need.
  mutating func chooseForms(copiesEverything: Bool, isStrict: Bool, survey: WriteSurvey) -> [Need] {
    var needs: [Need] = []

    for (index, path) in directories {
      let entry = root.entries[index]
      var hidden = host.hiddenPaths(below: path)
      let isConfiguration = entry.target == "/etc" || Self.configurationDirectories.contains(where: path.isWithin)

      if copiesEverything || isConfiguration {
        // A mount below /etc may be there to keep its files off the disk.
        let copied = [path] + (copiesEverything ? host.mountPoints(below: path) : [])
        needs += copied.filter(host.mounts.isChangeableDirectory).map { directory in
          let source =
            isConfiguration
            ? SnapshotSource(directory, .configuration, reader: user.reader, on: host)
            : SnapshotSource(directory, .directory, on: host)
          return Need(entry: index, name: directory == path ? entry.source : directory, source: source)
        }
      } else if !isStrict && canBind(entry, at: path, survey: survey) {
        sandbox.root?.entries[index].bind = user.bindIDs
        hidden += Self.packageDatabases.filter { $0.lies(below: path) && $0.isDirectory && $0.realPath == $0 }
      }

      let targets = hidden.compactMap { $0.path(below: path) }.map { "\(entry.target)/\($0)" }
      sandbox.root?.entries[index].hiddenTargets = targets
    }

    if sandbox.root?.entries.contains(where: { $0.bind != nil }) == true { sandbox.deniedUserIDs += user.otherUserIDs }
    return needs
  }

  private func canBind(_ entry: ChrootEntry, at path: String, survey: WriteSurvey) -> Bool {
    guard sandbox.userNamespace != nil, let reader = user.reader else { return false }
    if Self.packageDatabases.contains(where: path.isWithin) { return false }
    if entry.hasJobFiles(in: root.taskDirectory) { return false }

    // A mount needs a mount point, and on a bind it would vanish when the host replaces that.
    if sandbox.mounts.contains(where: { $0.target.lies(below: entry.target) }) { return false }
    if sandbox.cannotWrite(in: entry) { return true }

    // A bind would hide what the task wrote before a restart. At a first start the layer does not exist.
    let written = try? FileDescriptor.open(root.upperLayer(at: entry.target), [.readOnly, .directory]).entries(limit: 1)
    if written?.isEmpty == false { return false }

    let holdsOtherEntry = root.entries.contains { $0.target.lies(below: entry.target) }
    return user.isFixed && !holdsOtherEntry && !survey.mayWrite(reader, in: path)
  }

  /// Returns the snapshots of the Java runtimes that the task would otherwise see live.
  /// - Parameter ownRuntime: the runtime of a `java` task.
  mutating func placeRuntimes(_ homes: [String], ownRuntime: String?) -> [Need] {
    var needs: [Need] = []
    let entries = sandbox.root?.entries ?? []

    for (index, path) in directories {
      let entry = entries[index]
      guard entry.snapshots[entry.source] == nil else { continue }

      for home in homes {
        guard let relative = home.path(below: path), let source = SnapshotSource(runtime: home, on: host) else {
          continue
        }
        if relative.isEmpty {
          needs.append(Need(entry: index, name: entry.source, source: source, isAwaited: home == ownRuntime))
          continue
        }

        // What the task has written into the runtime before a restart stays visible, in whichever layer it is.
        if Files.exists("\(root.upperLayer(at: entry.target))/\(relative)") { continue }
        if Files.exists(root.upperLayer(at: "\(entry.target)/\(relative)")) {
          sandbox.root?.entries[index].overlaidDirectories.append(home)
        }

        // When the host removes a directory, the kernel detaches what is mounted on it, but not through an overlay.
        let parent = Files.parent(of: home)
        let isAnchored = entry.bind != nil && (home == ownRuntime || !Self.generalDirectories.contains(parent))
        var need = Need(entry: index, name: home, source: source, isAwaited: home == ownRuntime)
        if isAnchored { need.anchor = parent == path ? entry.source : parent }
        needs.append(need)
      }
    }
    return needs
  }

  /// Shows a snapshot in the place of its directory.
  mutating func meet(_ need: Need, with snapshot: StoredSnapshot) {
    sandbox.root?.entries[need.entry].snapshots[need.name] = snapshot.files
    if need.source.kind == .configuration { uncoverOmissions(of: need) }
    guard let anchor = need.anchor else { return }

    if anchor == root.entries[need.entry].source {
      sandbox.root?.entries[need.entry].bind = nil
    } else {
      sandbox.root?.entries[need.entry].overlaidDirectories.append(anchor)
    }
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

/// The host's mounts, and where the agent's own directories and files lie among them.
struct HostView {
  let mounts: MountTable
  /// Every path to one of them, without symbolic links.
  let agentDirectories: [String]

  /// Blocks.
  init(agentDirectories: [String]) {
    mounts = MountTable()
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
