internal import Isolation
internal import Linux

/// Files and links for the top layer of a task's root: a container's writable layer, or the directory of another task.
struct RootAdditions {
  enum Content {
    case file([UInt8])
    case link(String)
  }

  private let view: RootView
  /// Where mounts go. They hide what is below them, and would follow a link.
  private let covered: Set<String>
  /// By paths without links.
  private var items: [String: Content] = [:]

  init(to view: RootView, mounts: [Mount]) {
    self.view = view
    covered = Set(mounts.compactMap { view.place(of: $0.target)?.path })
  }

  /// Takes the place of a file or link. Nothing is added where the root has a directory, or no way to the path.
  mutating func add(_ content: Content, at path: String) {
    guard let place = view.place(of: path), place.status?.kind != .directory, !place.path.isOfRuntime,
      !covered.contains(place.path)
    else { return }
    items[place.path] = content
  }

  /// Whether a mount hides a path.
  func isCovered(_ path: String) -> Bool {
    view.resolve(path).map { entry in covered.contains { entry.path.path(below: $0) != nil } } ?? true
  }

  /// Follows no link below `directory`. Blocks.
  func write(into directory: String) throws(SystemError) {
    for (path, content) in items.sorted(by: { $0.key < $1.key }) {
      let names: [String] = path.pathSegments.map(String.init)
      guard let name = names.last else { continue }
      var parent = try FileDescriptor.open(directory, [.readOnly, .directory, .noFollow])
      for (index, next) in names.dropLast().enumerated() {
        let isNew: Bool = (try? parent.status(of: next)) == nil
        parent = try parent.ensureDirectory(next)
        guard isNew else { continue }
        // An overlay shows the owner and mode of the topmost directory.
        let lower: FileStatus? = view.resolve("/" + names[...index].joined(separator: "/"))?.status
        try parent.setOwner(uid: lower?.uid ?? 0, gid: lower?.gid ?? 0)
        try parent.setPermissions(lower?.permissions ?? 0o755)
      }
      try? parent.remove(name)
      switch content {
      case .link(let text): try parent.makeSymbolicLink(name, to: text)
      case .file(let bytes):
        let file = try parent.open(beneath: name, [.writeOnly, .create, .exclusive])
        try file.writeAll(bytes)
        try file.setPermissions(0o644)
      }
    }
  }
}
