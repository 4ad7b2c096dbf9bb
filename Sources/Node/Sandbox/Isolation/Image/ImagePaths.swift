import Linux

// Paths in an image. Its symbolic links are resolved here, one name at a time and relative to the task's root. The kernel
// is never asked to follow one, so none can lead a mount or a write outside the root.
extension Child {
  private static let mostLinks: Int = 40

  /// Opens (O_PATH) a mount point, creating what is missing, also behind dangling links.
  func openInImage(_ path: String, directory: Bool) throws(SystemError) -> FileDescriptor {
    let target: FileDescriptor
    if ImageRoot.replaceableInProc.contains(path) {
      target = try rootFile().descriptor.open(beneath: path, [.path], resolve: [.inRoot, .noSymlinks])
    } else {
      target = try resolve(path, creatingFile: !directory)
    }
    guard (try target.status().kind == .directory) == directory else {
      throw SystemError(
        "open mount point", path, directory ? .notDirectory : .isDirectory,
        advice: directory ? "a directory cannot be mounted on a file" : "a file cannot be mounted on a directory")
    }
    return target
  }

  /// The status of what a path leads to in the root.
  func statusInImage(_ path: String) throws(SystemError) -> FileStatus {
    try rootFile().descriptor.open(beneath: path, [.path], resolve: [.inRoot, .noMagicLinks]).status()
  }

  /// Creates a directory unless the path leads somewhere already.
  func ensureInImage(directory path: String) throws(SystemError) {
    do throws(SystemError) {
      _ = try statusInImage(path)
    } catch {
      // Entering the directory reports other errors.
      if error.errno == .noSuchFile { _ = try resolve(path, creatingFile: false) }
    }
  }

  /// Binds a path of the root at another one, or at itself.
  func bind(rootPath source: String, as mount: Mount) throws(SystemError) {
    let object = try resolve(source, creatingFile: false)
    let target = try openInImage(mount.target, directory: try object.status().kind == .directory)
    let copy = try DetachedMount.clone(object, recursive: true)
    try copy.set(attributes(of: mount))
    try copy.attach(to: target)
  }

  /// - Parameter creatingFile: whether a missing last name becomes an empty file instead of a directory.
  private func resolve(_ path: String, creatingFile: Bool) throws(SystemError) -> FileDescriptor {
    let root = try rootFile()
    func refusal(_ errno: Errno, _ advice: String) -> SystemError {
      SystemError("open mount point", path, errno, advice: advice)
    }
    var pending: [Substring] = path.pathSegments.reversed()
    var resolved: [Substring] = ["."]
    var links: Int = 0
    while let next = pending.popLast() {
      if next == ".." && resolved.count > 1 { resolved.removeLast() }
      if next == "." || next == ".." { continue }
      if resolved.count == 1 && next == "proc" { throw refusal(.permissionDenied, "it leads into /proc") }
      let name = String(next)
      let parent = try root.descriptor.open(beneath: resolved.joined(separator: "/"), [.path, .directory])
      guard try ensure(name, in: parent, asFile: creatingFile && pending.isEmpty, for: path) == .symbolicLink else {
        resolved.append(next)
        continue
      }
      // Other tasks can write to volumes and to the shared directory.
      guard try parent.status().mountID == root.descriptor.status().mountID else {
        throw refusal(.tooManyLinks, "\(name) is a symbolic link in another mount: name what it leads to")
      }
      links += 1
      guard links <= Self.mostLinks else { throw refusal(.tooManyLinks, "the image's symbolic links form a loop") }
      let text: String = try parent.readSymbolicLink(name)
      if text.isAbsolutePath { resolved = ["."] }
      pending += text.pathSegments.reversed()
    }
    guard resolved.count > 1 else { throw refusal(.permissionDenied, "it leads to the root itself") }
    return try root.descriptor.open(beneath: resolved.joined(separator: "/"), [.path])
  }

  /// The kind of a directory entry, which is created if it is missing.
  private func ensure(
    _ name: String, in parent: borrowing FileDescriptor, asFile: Bool, for path: String
  ) throws(SystemError) -> FileStatus.Kind? {
    do throws(SystemError) {
      return try parent.status(of: name).kind
    } catch {
      guard error.errno == .noSuchFile else { throw error }
    }
    do throws(SystemError) {
      try asTaskRoot { () throws(SystemError) in
        if asFile {
          _ = try parent.open(beneath: name, [.writeOnly, .create, .exclusive], permissions: 0o644)
        } else {
          try parent.makeDirectory(name)
        }
      }
    } catch {
      // A sibling task may have been quicker.
      guard error.errno == .fileExists else { throw SystemError("make mount point", path, error.errno) }
    }
    return try parent.status(of: name).kind
  }
}
