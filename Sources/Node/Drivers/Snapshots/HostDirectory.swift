internal import Isolation
internal import Linux

/// A directory that a task's root shows, as far as it is on one mount. It decides where and how its snapshots are made. Blocks.
struct HostDirectory {
  private static let storeOnMount: String = ".serai-snapshots"
  /// They keep new names in order across a power cut.
  private static let diskTypes: Set<String> = ["btrfs", "ext3", "ext4", "xfs", "zfs"]
  /// Only this kernel changes them, so it can report every change.
  private static let localTypes: Set<String> = diskTypes.union(["ext2", "f2fs", "overlay", "ramfs", "tmpfs"])
  private static let imageTypes: Set<String> = ["erofs", "iso9660", "squashfs"]
  /// Larger copies can hold a start up for minutes. See `isCopiedAtAnySize`.
  private static let mostCopiedBytes: UInt64 = 4 << 30
  private static let mostCopiedFiles: Int = 20_000

  /// Without symbolic links.
  let path: String
  private let mount: Proc.MountInfo
  private let innerMounts: [String]
  private let mounts: [Proc.MountInfo]

  /// An entry's directory and the mounts below it, by the names under which the supervisor opens them.
  static func all(of entry: ChrootEntry, among mounts: [Proc.MountInfo]) -> [String: HostDirectory] {
    guard isDirectory(entry.source), let top = HostDirectory(entry.source.realPath, among: mounts) else { return [:] }

    var found: [String: HostDirectory] = [entry.source: top]
    for path in top.innerMounts {
      // Looking at an automount point would mount it.
      guard let inner = HostDirectory(path, among: mounts), inner.canChange, isDirectory(path) else { continue }
      found[path] = inner
    }
    return found.filter(\.value.canChange)
  }

  private init?(_ path: String, among mounts: [Proc.MountInfo]) {
    // Of several mounts on one path the last is visible.
    let above: [Proc.MountInfo] = mounts.reversed().filter { $0.target == path || Self.lies(path, below: $0.target) }
    guard let mount = above.max(by: { $0.target.utf8.count < $1.target.utf8.count }) else { return nil }

    self.path = path
    self.mount = mount
    self.mounts = mounts
    innerMounts = mounts.map(\.target).filter { Self.lies($0, below: path) }
  }

  private static func lies(_ path: String, below directory: String) -> Bool {
    path.utf8.count > directory.utf8.count && path.utf8.starts(with: directory.utf8)
      && path.path(below: directory) != nil
  }

  private static func isDirectory(_ path: String) -> Bool {
    (try? FileStatus.of(path, followLink: false).kind) == .directory
  }

  private var canChange: Bool { !Self.imageTypes.contains(mount.type) && !Mount.kernelFileSystems.contains(mount.type) }

  var isWatchable: Bool { Self.localTypes.contains(mount.type) }

  var mountPoint: String { mount.target }

  /// In a system container, nobody stands for an owner outside of it, whose files its root may neither link nor change.
  private var isForeign: Bool { SystemContainer.isHost && (try? FileStatus.of(path).uid) == 65534 }

  /// By default, a start waits for a large copy wherever an upgrade could reach the task otherwise.
  func isCopiedAtAnySize(_ places: HostSnapshots.Places) -> Bool {
    let isReadOnlyDisk: Bool =
      Self.diskTypes.contains(mount.type) && ways.allSatisfy { $0.mount.options.contains("ro") }
    return places.copiesLargeDirectories ?? !(isReadOnlyDisk || isForeign)
  }

  /// A hard link on an overlay would copy the file, and one on a network file system would be every node's.
  private var allowsLinks: Bool { isWatchable && mount.type != "overlay" }

  /// A mount through which the directory can be reached.
  private struct Way {
    let mount: Proc.MountInfo
    /// The directory's path on that mount. Other mounts may cover it.
    let path: String

    var store: String { (mount.target == "/" ? "/" : mount.target + "/") + HostDirectory.storeOnMount }

    func holds(_ other: String) -> Bool {
      guard let own = try? FileStatus.of(mount.target), let there = try? FileStatus.of(Files.nearestExisting(other))
      else { return false }
      return own.mountID == there.mountID
    }
  }

  /// Its own mount, and then the other mounts of its disk. Those serve for a bind, such as a read-only /usr.
  private var ways: [Way] {
    let own: Way = .init(mount: mount, path: path)
    guard Self.diskTypes.contains(mount.type), let inner = path.path(below: mount.target) else { return [own] }

    let others: [Proc.MountInfo] = mounts.filter { $0.source == mount.source && $0.type == mount.type && $0 != mount }
    return [own]
      + others.compactMap { other in
        guard let relative = "\(mount.root)/\(inner)".path(below: other.root) else { return nil }
        return Way(mount: other, path: "/" + "\(other.target)/\(relative)".pathSegments.joined(separator: "/"))
      }
  }

  /// Hard links cannot leave a mount or a subvolume.
  private func canLink(to store: String, by way: Way) -> Bool {
    let device: UInt64? = try? FileStatus.of(Files.nearestExisting(store)).device
    return way.holds(store) && !way.mount.options.contains("ro") && device == (try? FileStatus.of(path).device)
  }

  /// The directory for its snapshots: if possible, one to which its files can be linked.
  func store(_ places: HostSnapshots.Places) -> String {
    let isSystem: Bool = ChrootEntry.defaults.contains { path.path(below: $0.source) != nil }
    guard Self.diskTypes.contains(mount.type) else {
      // The agents of a host whose root is an overlay share one copy of it.
      let isShared: Bool =
        isSystem && mount.type == "overlay" && canLink(to: places.shared, by: Way(mount: mount, path: path))
      return isShared && Self.isRootsAlone(Files.parent(of: places.shared)) ? places.shared : places.own
    }

    for way in ways {
      if !isSystem && canLink(to: places.own, by: way) { return places.own }

      // The top of a bind is somebody's ordinary directory.
      let isWhole: Bool = way.mount.root == "/" || mount.type == "btrfs"
      let candidates: [String] = [places.shared] + (isWhole ? [way.store] : [])
      if let found = candidates.first(where: { canLink(to: $0, by: way) && Self.isRootsAlone(Files.parent(of: $0)) }) {
        return found
      }
    }
    return places.own
  }

  /// Whoever else can write to a store's parent could put their own files in the place of the host's.
  private static func isRootsAlone(_ directory: String) -> Bool {
    guard let status = try? FileStatus.of(Files.nearestExisting(directory)) else { return false }
    return status.uid == 0 && status.permissions & 0o022 == 0
  }

  /// The directory, opened for making and checking snapshots.
  struct Opened {
    let directory: OpenFile
    /// The store, through the same mount where it is on that one.
    let store: OpenFile
    let rules: SnapshotBuilder.Rules
    /// Equal for snapshots that differ only in their time.
    let key: String
    /// Keeps the copy of the mount in being.
    fileprivate let mount: OpenFile?
  }

  func open(store: String, _ places: HostSnapshots.Places) throws(SystemError) -> Opened {
    try Files.makeDirectories(store, permissions: 0o700)

    // A copy of the mount has no mounts below, so one snapshot serves whatever is mounted there. System containers refuse it.
    let own: Way = .init(mount: mount, path: path)
    let wanted: Way = ways.first { canLink(to: store, by: $0) } ?? own
    let bare: OpenFile? =
      innerMounts.isEmpty && wanted.mount == mount
      ? nil : try? OpenFile(DetachedMount.clone(path: wanted.mount.target, recursive: false).intoDescriptor())
    let way: Way = bare == nil ? own : wanted

    func open(_ path: String, in bare: OpenFile?) throws(SystemError) -> OpenFile {
      guard let bare, let relative = path.path(below: way.mount.target) else {
        return OpenFile(try FileDescriptor.open(path, [.readOnly, .directory]))
      }
      return OpenFile(try bare.descriptor.open(beneath: "./" + relative, [.readOnly, .directory]))
    }

    let directory: OpenFile = try open(way.path, in: bare)
    let place: OpenFile = try open(store.realPath, in: way.holds(store) ? bare : nil)
    guard try directory.descriptor.status().inode == FileStatus.of(path).inode else {
      throw SystemError("snapshot", path, .busy, advice: "it is not the directory \(way.path) of its disk")
    }

    let mayLink: Bool = allowsLinks && !isForeign && canLink(to: store, by: way)
    var rules: SnapshotBuilder.Rules = rules(mayLink: mayLink, by: way, places)

    rules.mostCopiedBytes = try place.descriptor.fileSystem().availableBytes / 4
    if !isCopiedAtAnySize(places) {
      rules.mostCopiedBytes = min(rules.mostCopiedBytes, Self.mostCopiedBytes)
      rules.mostCopiedFiles = Self.mostCopiedFiles
    }

    let identity: [String] = [path, way.path] + rules.omitted + (bare == nil ? innerMounts : [])
    let key: String = .init(AttemptID.fnv1a(identity.joined(separator: "\0").utf8), radix: 16)
    return Opened(directory: directory, store: place, rules: rules, key: key, mount: bare)
  }

  private func rules(mayLink: Bool, by way: Way, _ places: HostSnapshots.Places) -> SnapshotBuilder.Rules {
    func relative(_ paths: [String]) -> [String] {
      paths.filter { $0 != path && $0 != way.path }.compactMap { $0.path(below: path) ?? $0.path(below: way.path) }.map
      { "./" + $0 }
    }

    var rules: SnapshotBuilder.Rules = .init()
    // cron and logrotate ignore a configuration that has a second link.
    rules.linksFiles = mayLink && path != "/" && path.path(below: "/etc") == nil
    // Operators append to it, and expect running programs to notice.
    rules.linkedFiles = mayLink ? relative(["/etc/hosts"]) : []
    rules.omitted = relative(([places.own, places.shared, way.store] + places.omitted).map(\.realPath))
    return rules
  }
}
