internal import CHostFiles
internal import Linux

/// Tells whether anything below some of the host's directories was created, removed, renamed or given other permissions.
///
/// It uses fanotify(7) on whole file systems: inotify would need a watch for each of the thousands of directories in /usr.
/// It keeps no directory open, which would prevent unmounting it. Calls block.
public final class HostChanges {
  /// A directory as events name it.
  private struct DirectoryID: Hashable {
    var fileSystem: UInt64
    var handle: [UInt8]
  }

  /// The watched directories of one mount.
  private struct WatchedMount: Equatable {
    var fileSystem: UInt64
    var paths: [String] = []
    /// Those of `paths` whose subdirectories count too. The others hold a watched file.
    var trees: [String] = []

    func includes(_ directory: String) -> Bool {
      paths.contains(directory) || trees.contains { Child.isPath(directory, within: $0) }
    }
  }

  /// Offsets in a `fanotify_event_metadata` that is followed by a `fanotify_event_info_fid`.
  private static let fileSystemOffset: Int = 28
  private static let handleOffset: Int = 36
  private static let bytesPerRead: Int = 64 << 10
  private static let mostUnrelated: Int = 4096
  /// They can be changed without this kernel's knowledge.
  private static let remoteTypes: [String] = [
    "9p", "ceph", "cifs", "fuse", "gfs2", "gpfs", "lustre", "nfs", "ocfs2", "smb3", "virtiofs",
  ]
  /// dpkg and rpm write here for each package.
  public static let packageDatabases: [String] = [
    "/var/lib/dpkg/updates", "/var/lib/rpm/rpmdb.sqlite-wal", "/var/lib/rpm/Packages.db",
  ]

  private let databases: [String]
  /// The last change times of the few paths that are polled while events are incomplete.
  private var polled: [String: Int64] = [:]
  private let group: OpenFile?
  /// By mount id.
  private var watched: [UInt64: WatchedMount] = [:]
  /// Directories that are known to lie elsewhere. Most events come from a few of them.
  private var unrelated: Set<DirectoryID> = []

  /// False if the changes of some directory are not reported.
  public private(set) var isComplete: Bool = true

  /// Watches nothing yet.
  public init(packageDatabases: [String] = HostChanges.packageDatabases) {
    databases = packageDatabases
    let number: Int32 = serai_directory_events_open()
    group = number < 0 ? nil : OpenFile(FileDescriptor(adopting: number))
  }

  /// Becomes readable when `takeChanges` has events to look at; nil without fanotify.
  public var descriptor: Int32? { group?.descriptor.number }

  /// Watches these files and directories, and the mounts below them. Links are ignored.
  ///
  /// - Returns: whether that differs from what was watched before.
  @discardableResult
  public func watch(_ sources: Set<String>) -> Bool {
    let before: [UInt64: WatchedMount] = watched
    watched = [:]
    unrelated = []

    let table: [Proc.MountInfo] = ((try? Proc.mounts()) ?? []).filter { !Mount.kernelFileSystems.contains($0.type) }
    isComplete = !table.isEmpty

    for source in sources.sorted() {
      let isFile: Bool = (try? FileStatus.of(source, followLink: false).kind) == .regular
      let directory: String = isFile ? Files.parent(of: source) + "/." : source
      guard let top = try? Self.path(of: FileDescriptor.open(directory, [.path, .directory, .noFollow])) else {
        continue
      }

      add(top, type: table.last { Child.isPath(top, within: $0.target) }?.type ?? "", isTree: !isFile)
      if isFile { continue }
      for mount in table where Child.isPath(mount.target, within: top) { add(mount.target, type: mount.type) }
    }

    for path in sources.union(databases) where polled[path] == nil { polled[path] = Self.changeTime(of: path) }
    return watched != before
  }

  /// Reads a batch of events, and returns whether one of them concerns a watched directory.
  public func takeChanges() -> Bool {
    guard let bytes = try? group?.descriptor.read(upTo: Self.bytesPerRead) else { return false }

    guard let directories = Self.directories(in: bytes)?.subtracting(unrelated), !isWatched(anyOf: directories) else {
      // The change may have moved one of them here.
      unrelated = []
      return true
    }

    if unrelated.count > Self.mostUnrelated { unrelated = [] }
    unrelated.formUnion(directories)
    return false
  }

  /// Whether a package manager has worked, or one of the watched paths itself has changed, since the last call. This is cheap
  /// enough to be asked often where events are incomplete.
  public func pollChanges() -> Bool {
    let before: [String: Int64] = polled
    for path in before.keys { polled[path] = Self.changeTime(of: path) }
    return polled != before
  }

  private static func changeTime(of path: String) -> Int64 { (try? FileStatus.of(path).changedNanoseconds) ?? 0 }

  private func add(_ path: String, type: String, isTree: Bool = true) {
    if Self.remoteTypes.contains(where: { type.hasPrefix($0) }) {
      isComplete = false
      return
    }
    guard let status = try? FileStatus.of(path), status.kind == .directory else { return }

    var fileSystem: UInt64 = 0
    guard let descriptor, serai_directory_events_add(descriptor, path, &fileSystem) >= 0 else {
      isComplete = false
      return
    }
    watched[status.mountID, default: WatchedMount(fileSystem: fileSystem)].paths.append(path)
    if isTree { watched[status.mountID]?.trees.append(path) }
  }

  private func isWatched(anyOf directories: Set<DirectoryID>) -> Bool {
    for mount in watched.values {
      let candidates: Set<DirectoryID> = directories.filter { $0.fileSystem == mount.fileSystem }
      if candidates.isEmpty { continue }

      guard let existing = mount.paths.first(where: Files.exists),
        let anchor = try? OpenFile(FileDescriptor.open(existing, [.readOnly, .directory]))
      else { continue }

      for directory in candidates {
        // A directory that is gone has caused an event in its parent too.
        guard let path = Self.path(of: directory, onMountOf: anchor.descriptor) else { continue }
        if mount.includes(path) { return true }
      }
    }
    return false
  }

  /// The directories that events name; nil if the kernel's queue has overflowed.
  private static func directories(in bytes: [UInt8]) -> Set<DirectoryID>? {
    var found: Set<DirectoryID> = []
    var rest: ArraySlice<UInt8> = bytes[...]

    while rest.count > handleOffset {
      let length = Int(rest.withUnsafeBytes { $0.loadUnaligned(as: UInt32.self) })
      guard length > handleOffset else { return nil }

      let fileSystem = rest.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: fileSystemOffset, as: UInt64.self) }
      found.insert(DirectoryID(fileSystem: fileSystem, handle: Array(rest.prefix(length).dropFirst(handleOffset))))
      rest = rest.dropFirst(length)
    }
    return rest.isEmpty ? found : nil
  }

  private static func path(of directory: DirectoryID, onMountOf anchor: borrowing FileDescriptor) -> String? {
    let number: Int32 = serai_open_handle(anchor.number, directory.handle, directory.handle.count)
    if number < 0 { return nil }
    return try? path(of: FileDescriptor(adopting: number))
  }

  private static func path(of file: borrowing FileDescriptor) throws(SystemError) -> String? {
    try Files.readLink("/proc/self/fd/\(file.number)")
  }
}
