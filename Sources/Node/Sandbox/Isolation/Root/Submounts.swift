import Linux

// Mounts of the host below a `chroot_env` entry. Each is laid in separately, as is a directory with its own snapshot or overlay.
extension Child {
  /// The host's mount points that may be laid in, parents before what is below them.
  static func hostMountPoints() throws(SystemError) -> [[UInt8]] {
    var types: [[UInt8]: String] = [:]
    // Of several mounts on one path the last is visible.
    for mount in try Proc.mounts() {
      types[Array(mount.target.utf8)] = mount.type
    }
    return types.filter { !Mount.kernelFileSystems.contains($0.value) }.keys.sorted { $0.lexicographicallyPrecedes($1) }
  }

  /// Lays in the mounts below an entry that is in place. One that cannot be laid in is left out with a note.
  mutating func addSubmounts(of entry: ChrootEntry, layers: String, readOnly: Bool, reader: String) {
    for submount in submounts(of: entry) {
      do throws(SystemError) {
        try addSubmount(submount, layers: layers, readOnly: readOnly, reader: reader)
      } catch {
        // The task's user could not reach it on the host either.
        if error.errno == .permissionDenied || error.errno == .noSuchFile { continue }
        let what = "\(submount.source): this mount is not visible in the task (\(error.operation))"
        send(Report(isFailure: false, step: .chrootEntry, errno: error.errno, object: what))
      }
    }
  }

  private func submounts(of entry: ChrootEntry) -> [ChrootEntry] {
    guard !hostMounts.isEmpty, let real = realSource(of: entry) else { return [] }
    let prefix = Array((real == "/" ? real : real + "/").utf8)
    let separate = entry.separateDirectories.map { Array($0.utf8) }
    let points = (hostMounts + separate).filter { $0.count > prefix.count && $0.starts(with: prefix) }

    return Set(points).sorted { $0.lexicographicallyPrecedes($1) }.compactMap { point in
      let target = entry.target + "/" + String(decoding: point[prefix.count...], as: UTF8.self)
      let hasOwnEntry = plan.steps.contains { step in
        guard case .chrootEntry(let other, _, _, _) = step else { return false }
        return Self.isPath(target, within: other.target) && !Self.isPath(entry.target, within: other.target)
      }
      if hasOwnEntry || entry.hiddenTargets.contains(where: { Self.isPath(target, within: $0) }) { return nil }

      var submount: ChrootEntry = .init(String(decoding: point, as: UTF8.self), target)
      submount.snapshots = entry.snapshots
      submount.bind = entry.bind
      submount.writableDirectories = entry.writableDirectories
      return submount
    }
  }

  /// The mount table names real paths; a directory on the way to the entry may be a link. Nil unless it is a directory.
  private func realSource(of entry: ChrootEntry) -> String? {
    guard !linkedPlaces.contains(entry.target),
      let source = try? OpenFile(FileDescriptor.open(entry.source, [.path, .directory, .noFollow]))
    else { return nil }
    return withExtendedLifetime(source) { try? Files.readLink("/proc/self/fd/\(source.descriptor.number)") }
  }

  /// Where the task sees directories of the host that lie in an entry.
  func targets(of directories: [String], in entry: ChrootEntry) -> [String] {
    guard !directories.isEmpty, let real = realSource(of: entry) else { return [] }
    return directories.map { directory in
      let inner = directory == entry.source ? [] : directory.pathSegments.dropFirst(real.pathSegments.count)
      return Self.path(of: entry.target.pathSegments + inner)
    }
  }

  /// Gives the top of each private copy to the owner of the task's directory. /etc stays root's, because it decides who the
  /// task is at its next start.
  func giveWritableDirectories(of entry: ChrootEntry, reader: String) {
    for target in targets(of: entry.writableDirectories, in: entry) where target != "/etc" {
      do throws(SystemError) {
        let user = try rootFile().descriptor.status()
        if user.uid == hostID(0) { return }

        // Owning it must not open a directory that is closed to the user on the host.
        let directory = try asReader(reader) { () throws(SystemError) in
          try rootFile().descriptor.open(beneath: ".\(target)/.", [.readOnly, .directory])
        }
        try directory.setOwner(uid: user.uid, gid: user.gid)
      } catch {
        let what = "\(target) of writable_dirs could not be given to the task's user (\(error.operation))"
        send(Report(isFailure: false, step: .chrootEntry, errno: error.errno, object: what))
      }
    }
  }

  /// Whether a path is `directory` or lies below it.
  static func isPath(_ path: String, within directory: String) -> Bool {
    let slash = UInt8(ascii: "/")
    return path.utf8.split(separator: slash).starts(with: directory.utf8.split(separator: slash)) {
      $0.elementsEqual($1)
    }
  }

  private mutating func addSubmount(
    _ entry: ChrootEntry, layers: String, readOnly: Bool, reader: String
  ) throws(SystemError) {
    // Through the mount above it, which checks that the reader may get there.
    let target = try openBelowEntry(entry.target, reader: reader)
    let source = try FileDescriptor.open(entry.shownDirectory, [.path, .noFollow])
    let status = try source.status()
    let own = unmappedOwnFiles(entry)
    // A template or an artifact takes precedence over the host's file.
    if let own, try own.descriptor.status().kind != .directory { return }
    guard try target.status().kind == status.kind else { return }
    if status.kind == .regular { return try snapshot(of: source, entry, reader: reader).attach(to: target) }
    guard status.kind == .directory else { return }

    // A copy never changes, so an overlay can add to it. What a live directory lacks is left to `assemble`.
    let isCopy = entry.snapshots[entry.source] != nil
    let needsLayer = entry.writableDirectories.contains(entry.source) || (isCopy && !laterTargets(below: entry).isEmpty)
    if !needsLayer, own == nil || !isCopy, let bind = makeBind(of: entry) {
      return try DetachedMount.attach(mountOf: bind.descriptor, to: target)
    }

    var ownLayer: OpenFile?
    if let own {
      let mount = try DetachedMount.clone(own.descriptor, recursive: false)
      try mapIDs(of: mount)
      try stage(mount)
      ownLayer = OpenFile(mount.intoDescriptor())
    }
    if readOnly && !needsLayer && !needsUpperLayer(for: ownLayer) {
      return try readOnlyOverlay(entry, source, reader: reader, below: ownLayer, orBind: false).attach(to: target)
    }
    let layer = try Self.ensureLayer("\(layers)/\(Self.layerName(of: entry.target))", like: status)
    let mount = try overlay(entry, lower: source, layer: layer, reader: reader, below: ownLayer, orBind: false)
    try mount.attach(to: target)
    writableSubmounts.append(OpenFile(mount.intoDescriptor()))
  }
}

extension ChrootEntry {
  /// The directories of the host that are laid in as mounts of their own, although they are none.
  var separateDirectories: [String] { writableDirectories + snapshots.keys }
}

extension Mount {
  var isResolverFile: Bool { target == "/etc/resolv.conf" || target == "/etc/hosts" }

  /// Kernel interfaces and automount triggers: they hold no files for a task, and some expose the host.
  public static let kernelFileSystems: Set<String> = [
    "autofs", "binfmt_misc", "bpf", "cgroup", "cgroup2", "configfs", "debugfs", "devpts", "devtmpfs", "efivarfs",
    "fusectl", "hugetlbfs", "mqueue", "nfsd", "nsfs", "proc", "pstore", "rpc_pipefs", "securityfs", "selinuxfs",
    "sysfs",
    "tracefs",
  ]
}
