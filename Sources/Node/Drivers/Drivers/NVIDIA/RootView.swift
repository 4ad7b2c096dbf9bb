internal import Isolation
internal import Linux

/// A task's root as it will be, read from its layers before anything is mounted. Calls block.
///
/// Links are followed here, one name at a time and inside the root. The kernel is never asked to follow one.
final class RootView {
  /// What is at a path.
  struct Entry {
    /// In the task, without links.
    let path: String
    /// Nil if nothing is there.
    var status: FileStatus?
    fileprivate var layer: Layer?
    /// The layers that can have something below it.
    fileprivate var below: [Layer] = []
  }

  fileprivate struct Layer {
    /// On the host.
    let source: String
    /// In the task.
    var target: String = "/"
    /// Where the layer begins below `source`. No link is followed on the way there.
    var start: String = ""
    /// A bind shows what its source leads to, and an entry of `chroot_env` the link itself.
    var followsSource: Bool = false

    /// With O_PATH. Nil if the layer does not have it.
    func open(_ path: String) -> OpenFile? {
      guard let below = path.path(below: target) else { return nil }

      let relative: String = [start, below].filter { !$0.isEmpty }.joined(separator: "/")
      if relative.isEmpty {
        return try? OpenFile(FileDescriptor.open(source, followsSource ? [.path] : [.path, .noFollow]))
      }
      return try? OpenFile(
        FileDescriptor.open(source, [.path, .directory])
          .open(beneath: relative, [.path, .noFollow], resolve: [.beneath, .noSymlinks]))
    }
  }

  private static let mostLinks: Int = 40

  private let top: Entry
  private var known: [String: Entry] = [:]
  /// How many more names are looked up. An image's links can make each path a long way.
  private var budget: Int = 50_000

  /// - Parameter mounts: the binds among them lie above the root.
  init(of root: Root, mounts: [Mount] = []) {
    var layers: [Layer] = root.image?.layers.reversed().map { Layer(source: $0) } ?? []
    if root.image == nil {
      // The job's files lie above the host's directories, and below its links and single files.
      let entries: [Layer] = root.resolvedEntries.map { Layer(source: $0.source, target: $0.target) }
        .sorted { $0.target.utf8.count > $1.target.utf8.count }
      func isDirectory(_ layer: Layer) -> Bool {
        (try? FileStatus.of(layer.source, followLink: false).kind) == .directory
      }
      layers = entries.filter { !isDirectory($0) } + [Layer(source: root.taskDirectory)] + entries.filter(isDirectory)
    }
    top = Entry(path: "/", below: mounts.reversed().compactMap(Self.layer) + layers)
  }

  private static func layer(of mount: Mount) -> Layer? {
    guard case .bind(let source) = mount.source else { return nil }

    let trusted: String = mount.trustedPrefix ?? source
    guard let start = source.path(below: trusted) else { return nil }
    return Layer(source: trusted, target: mount.target, start: start, followsSource: true)
  }

  /// What a path leads to; nil for a loop of links, a way through a file, or one that is too long.
  func resolve(_ path: String) -> Entry? {
    var pending: [Substring] = path.pathSegments.reversed()
    var way: [Entry] = []
    var links: Int = 0
    while let name = pending.popLast() {
      if name == ".." { _ = way.popLast() }
      if name == "." || name == ".." { continue }
      budget -= 1
      guard budget > 0, (way.last ?? top).path.utf8.count + name.utf8.count < 1024 else { return nil }
      let entry: Entry = child(name, of: way.last ?? top)
      guard entry.status?.kind == .symbolicLink else {
        if let kind = entry.status?.kind, kind != .directory, !pending.isEmpty { return nil }
        way.append(entry)
        continue
      }
      links += 1
      guard links <= Self.mostLinks, let link = entry.layer?.open(entry.path),
        let text = try? link.descriptor.readSymbolicLink("")
      else { return nil }
      if text.isAbsolutePath { way = [] }
      pending += text.pathSegments.reversed()
      guard pending.count <= 256 else { return nil }
    }
    return way.last ?? top
  }

  /// The same without following a link at the last name.
  func place(of path: String) -> Entry? {
    guard let name = path.pathSegments.last, name != "..", let parent = resolve(Files.parent(of: path)),
      parent.status == nil || parent.status?.kind == .directory
    else { return nil }
    return child(name, of: parent)
  }

  /// The kind of what a path leads to.
  func kind(of path: String) -> FileStatus.Kind? { resolve(path)?.status?.kind }

  /// Whether a path leads to this file of the host.
  func shows(_ hostPath: String, at path: String) -> Bool {
    guard let seen = resolve(path)?.status, seen.kind == .regular, let real = try? FileStatus.of(hostPath) else {
      return false
    }
    return seen.inode == real.inode && seen.device == real.device
  }

  /// Opens a regular file for reading.
  func open(_ path: String) -> OpenFile? {
    guard let entry = resolve(path), let place = entry.layer?.open(entry.path),
      (try? place.descriptor.status().kind) == .regular
    else { return nil }
    return Self.reopen(place)
  }

  /// The bytes of a regular file of at most 16 MiB.
  func read(_ path: String) -> [UInt8]? { try? open(path)?.descriptor.readAll() }

  /// Some hundred names in a directory, sorted. Those of removed files may be among them.
  func names(in path: String) -> [String] {
    guard let entry = resolve(path), entry.status?.kind == .directory else { return [] }
    let all: [DirectoryEntry] = entry.below.flatMap { layer -> [DirectoryEntry] in
      (try? layer.open(entry.path)?.descriptor.open(beneath: ".", [.readOnly, .directory]).entries(limit: 256)) ?? []
    }
    return Array(Set(all.map(\.name)).sorted().prefix(256))
  }

  private func child(_ name: Substring, of parent: Entry) -> Entry {
    var entry = Entry(path: (parent.path == "/" ? "/" : parent.path + "/") + name)
    if let found = known[entry.path] { return found }
    for layer in parent.below {
      guard let file = layer.open(entry.path), let status = try? file.descriptor.status() else {
        if layer.target.path(below: entry.path) != nil { entry.below.append(layer) }
        continue
      }
      let isWhiteout: Bool = status.kind == .characterDevice && status.deviceMajor == 0 && status.deviceMinor == 0
      if entry.status == nil, !isWhiteout { (entry.status, entry.layer) = (status, layer) }
      guard status.kind == .directory else { break }
      entry.below.append(layer)
      let mark: String = SystemContainer.isHost ? "user.overlay.opaque" : "trusted.overlay.opaque"
      if (try? Self.reopen(file)?.descriptor.extendedAttribute(mark)) == Array("y".utf8) { break }
    }
    known[entry.path] = entry
    return entry
  }

  static func reopen(_ place: OpenFile) -> OpenFile? {
    withExtendedLifetime(place) { try? OpenFile(FileDescriptor.open("/proc/self/fd/\(place.descriptor.number)")) }
  }
}

extension Sandbox {
  /// Directories that are links in most roots made of the host's. No mount point is made behind a link.
  private static let linkedDirectories: [String] = ["/bin", "/lib", "/lib32", "/lib64", "/sbin", "/var/run"]

  /// Whether `resolveMountPoints` has anything to do.
  var hasMountsBehindLinks: Bool { root != nil && image == nil && mounts.contains(where: Self.isBehindLink) }

  /// Moves mounts such as /lib/firmware/x to where their path leads.
  mutating func resolveMountPoints(in view: RootView) {
    for (index, mount) in mounts.enumerated() where image == nil && Self.isBehindLink(mount) {
      if let path = view.place(of: mount.target)?.path, !path.isOfRuntime { mounts[index].target = path }
    }
  }

  private static func isBehindLink(_ mount: Mount) -> Bool {
    linkedDirectories.contains { mount.target.path(below: $0)?.isEmpty == false }
  }
}

extension String {
  /// Whether this path in a task lies in one of the kernel's file systems.
  var isOfRuntime: Bool { ["proc", "sys", "dev"].contains(pathSegments.first ?? "dev") }
}
