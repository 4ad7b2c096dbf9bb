import Linux

/// The host's ids that the bind of a `chroot_env` entry maps into a task.
///
/// A read-only mount does not stop a task from connecting to a socket or writing to a FIFO. But the kernel refuses both, and
/// ignores capabilities, on a file whose owner or group is unmapped. So a bind maps as few ids as it can.
public struct BindIDs: Sendable, Hashable {
  /// The only owner that is mapped. Nil maps every owner, which is safe only for a task that cannot become another user.
  public var onlyOwner: UInt32?
  /// The groups that are mapped, each named once.
  public var groups: [UInt32]

  /// The ids of a bind.
  public init(onlyOwner: UInt32?, groups: [UInt32]) {
    self.onlyOwner = onlyOwner
    self.groups = groups
  }
}

// Directories of the host that a task sees through read-only binds, and those that it must not see.
extension Child {
  /// Binds an entry. False if it needs an overlay instead.
  mutating func addBind(_ entry: ChrootEntry) throws(SystemError) -> Bool {
    guard let mount = makeBind(of: entry) else { return false }

    let target = try openTarget(entry.target, directory: true, followLinks: false)
    try DetachedMount.attach(mountOf: mount.descriptor, to: target)
    return true
  }

  /// Returns a detached bind, without the mounts below it. Nil if the entry asks for none or its ids cannot be mapped.
  mutating func makeBind(of entry: ChrootEntry) -> OpenFile? {
    guard let wanted = entry.bind, let namespace = bindNamespace(for: wanted) else { return nil }

    do throws(SystemError) {
      let source = try FileDescriptor.open(entry.shownDirectory, [.path, .directory, .noFollow])
      let mount = try DetachedMount.clone(source, recursive: false)
      try mount.mapIDs(as: namespace.descriptor)
      // A copy may lie in a data directory that is mounted noexec. Overlays do not inherit that flag either.
      try mount.set([.readOnly, .noSetuid, .noDevices], clearing: [.noExecute])
      return OpenFile(mount.intoDescriptor())
    } catch {
      // The overlay that takes its place reports what is wrong with the directory.
      return nil
    }
  }

  /// Returns a user namespace with only these of the task's ids. No process ever enters it.
  mutating func bindNamespace(for wanted: BindIDs) -> OpenFile? {
    if let known = bindNamespaces[wanted] { return known }
    guard let ids, let proc else { return nil }

    func extents(of list: [UInt32]) -> [UserNamespace.Extent] {
      list.compactMap { id in ids.hostID(id).map { UserNamespace.Extent(id: id, hostID: $0, count: 1) } }
    }
    let owners = wanted.onlyOwner.map { extents(of: [$0]) } ?? ids.extents
    let groups = extents(of: wanted.groups)

    // The kernel refuses the map of a user who is in hundreds of groups.
    bindNamespaces[wanted] = try? OpenFile(
      UserNamespaceHelper(owner: ids.firstID).open(map: owners.text, groups: groups.text, proc: proc.descriptor))
    // A spare does this once, when it has made everything.
    if !isAhead { countProcessesAfresh() }
    return bindNamespaces[wanted]
  }

  /// Covers an entry's hidden directories and files with empty ones.
  func hideDirectories(of entry: ChrootEntry, reader: String) throws(SystemError) {
    for path in entry.hiddenTargets {
      do throws(SystemError) {
        let target = try openBelowEntry(path, reader: reader)
        try newCover(isDirectory: target.status().kind == .directory).attach(to: target)
      } catch {
        // The task cannot get there either.
        guard error.errno == .permissionDenied || error.errno == .noSuchFile else { throw error }
      }
    }
  }

  /// Opens a place in the task's root that lies in a directory of the host.
  func openBelowEntry(_ path: String, reader: String) throws(SystemError) -> FileDescriptor {
    let root = try rootFile()
    let open = { () throws(SystemError) in
      try root.descriptor.open(beneath: path, [.path], resolve: [.inRoot, .noMagicLinks, .noSymlinks])
    }

    do throws(SystemError) { return try open() } catch {
      guard error.errno == .permissionDenied else { throw error }
    }
    // On a bind even the host's root has no rights over a directory with an unmapped group, while its owner does.
    return try asReader(reader, open)
  }
}
