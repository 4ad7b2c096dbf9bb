import Linux

// Mounts of the host below a `chroot_env` entry. An overlay shows one file system, so each of them is laid in separately.
extension Child {
  /// Kernel interfaces and automount triggers: they hold no files for a task, and some expose the host.
  private static let hiddenFileSystems: Set<String> = [
    "autofs", "binfmt_misc", "bpf", "cgroup", "cgroup2", "configfs", "debugfs", "devpts", "devtmpfs", "efivarfs",
    "fusectl", "hugetlbfs", "mqueue", "nfsd", "nsfs", "proc", "pstore", "rpc_pipefs", "securityfs", "selinuxfs",
    "sysfs",
    "tracefs",
  ]
  /// The largest bind-mounted file that is copied into memory for the task.
  private static let largestCopy: Int = 1 << 20

  /// The host's mount points that may be laid in, parents before what is below them.
  static func hostMountPoints() throws(SystemError) -> [[UInt8]] {
    var types: [[UInt8]: String] = [:]
    // Of several mounts on one path the last is visible.
    for mount in Proc.mounts(in: try Files.readText("/proc/self/mountinfo", limit: 256 << 20)) {
      types[Array(mount.target.utf8)] = mount.type
    }
    return types.filter { !hiddenFileSystems.contains($0.value) }.keys.sorted { $0.lexicographicallyPrecedes($1) }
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
    // The mount table names real paths; a directory on the way to the entry may be a link.
    guard !hostMounts.isEmpty, !linkedPlaces.contains(entry.target),
      let source = try? OpenFile(FileDescriptor.open(entry.source, [.path, .directory, .noFollow])),
      let real = try? Files.readLink("/proc/self/fd/\(source.descriptor.number)")
    else { return [] }
    let prefix = Array((real == "/" ? real : real + "/").utf8)
    return hostMounts.compactMap { point in
      guard point.count > prefix.count, point.starts(with: prefix) else { return nil }
      let target = entry.target + "/" + String(decoding: point[prefix.count...], as: UTF8.self)
      let hasOwnEntry = plan.steps.contains { step in
        guard case .chrootEntry(let other, _, _, _) = step else { return false }
        return Self.isPath(target, within: other.target) && !Self.isPath(entry.target, within: other.target)
      }
      return hasOwnEntry ? nil : ChrootEntry(String(decoding: point, as: UTF8.self), target)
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
    // Through the overlay above it, which checks that the reader may get there.
    let target = try rootFile().descriptor.open(
      beneath: entry.target, [.path], resolve: [.inRoot, .noMagicLinks, .noSymlinks])
    let source = try FileDescriptor.open(entry.source, [.path, .noFollow])
    let status = try source.status()
    let own = unmappedOwnFiles(entry)
    // A template or an artifact takes precedence over the host's file.
    if let own, try own.descriptor.status().kind != .directory { return }
    guard try target.status().kind == status.kind else { return }
    if status.kind == .regular { return try snapshot(of: source, entry, reader: reader).attach(to: target) }
    guard status.kind == .directory else { return }
    var ownLayer: OpenFile?
    if let own {
      let mount = try DetachedMount.clone(own.descriptor, recursive: false)
      try mapIDs(of: mount)
      try stage(mount)
      ownLayer = OpenFile(mount.intoDescriptor())
    }
    if readOnly && !needsUpperLayer(for: ownLayer) {
      return try readOnlyOverlay(entry, source, reader: reader, below: ownLayer, orBind: false).attach(to: target)
    }
    let layer = try Self.ensureLayer("\(layers)/\(Self.layerName(of: entry.target))", like: status)
    let mount = try overlay(entry, lower: source, layer: layer, reader: reader, below: ownLayer, orBind: false)
    try mount.attach(to: target)
    writableSubmounts.append(OpenFile(mount.intoDescriptor()))
  }

  /// A read-only mount with the content of a file that is itself a mount point, which no overlay shows. It is a copy, so
  /// that the task cannot lock or watch the host's inode; a large file is bound, with a note.
  ///
  /// - Parameter reader: the host user who must be able to read it; nil: root.
  func snapshot(
    of source: borrowing FileDescriptor, _ entry: ChrootEntry, reader: String?
  ) throws(SystemError) -> DetachedMount {
    let status = try source.status()
    let bound = try DetachedMount.clone(source, recursive: false)
    // Without the mapping the reader has the rights of any other user.
    try? mapIDs(of: bound)
    let path = "/proc/self/fd/\(bound.descriptor.number)"
    let file = try asReader(reader) { () throws(SystemError) in try FileDescriptor.open(path) }
    guard status.size <= UInt64(Self.largestCopy) else {
      let what = "\(entry.source): this mounted file is larger than 1 MiB; it is bound read-only instead of copied"
      send(Report(isFailure: false, step: .chrootEntry, errno: Errno(rawValue: 0), object: what))
      try bound.set([.readOnly, .noSetuid, .noDevices])
      return bound
    }
    let memory = try DetachedMount.create(type: "tmpfs", attributes: [.noSetuid, .noDevices])
    try stage(memory)
    do {
      // Closed before the mount is made read-only.
      let copy = try memory.descriptor.open(beneath: "copy", [.writeOnly, .create, .exclusive])
      try copy.writeAll(try file.readAll(limit: Self.largestCopy))
      let isMapped = firstID == 0 || max(status.uid, status.gid) < idCount
      if isMapped { try copy.setOwner(uid: hostID(status.uid), gid: hostID(status.gid)) }
      try copy.setPermissions(status.permissions & 0o777)
    }
    let mount = try DetachedMount.clone(try memory.descriptor.open(beneath: "copy", [.path]), recursive: false)
    try mount.set([.readOnly, .noSetuid, .noDevices])
    return mount
  }
}
