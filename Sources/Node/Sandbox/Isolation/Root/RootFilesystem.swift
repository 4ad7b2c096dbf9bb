import Linux

// The root file system: the task directory, the chroot entries as overlays, the job's mounts, the pivot. Every mount is
// made detached, gets its attributes, and is attached to an object held by descriptor.
extension Child {
  /// Binds the task directory and attaches it; from here on `root` names the task's "/".
  mutating func openRoot(_ path: String) throws(SystemError) {
    let directory = try FileDescriptor.open(path, [.path, .directory])
    try checkOwner(of: directory)
    // Not recursive: nothing on the host is mounted below a task directory, and nothing shall come along.
    let mount = try DetachedMount.clone(directory, recursive: false)
    try mount.set([.noSetuid, .noDevices])
    try mapIDs(of: mount)
    try mount.attach(to: directory)
    taskDirectory = OpenFile(directory)
    let root = OpenFile(mount.intoDescriptor())
    self.root = root
    makePlaces(in: root)
    try replaceRunLink()
  }

  /// The task's "/", for steps that come after `rootDirectory`.
  func rootFile() throws(SystemError) -> OpenFile {
    guard let root else { throw SystemError("use root", "/", .badDescriptor, advice: "the plan has no root step") }
    return root
  }

  /// Opens (O_PATH) the place for a mount, making what is missing. Links that lie in the tree are followed inside the
  /// root only where `followLinks`; what is made is made without following any.
  func openTarget(_ path: String, directory: Bool, followLinks: Bool) throws(SystemError) -> FileDescriptor {
    if plan.hasImage && !["/proc", "/sys", "/dev"].contains(path) {
      return try openInImage(path, directory: directory)
    }
    let relative = path.pathSegments.map(String.init)
    let root = try rootFile()
    let flags: OpenFlags = directory ? [.path, .directory] : [.path]
    let target: FileDescriptor
    do throws(SystemError) {
      let path = relative.joined(separator: "/")
      do throws(SystemError) {
        return try root.descriptor.open(beneath: path, flags, resolve: [.inRoot, .noMagicLinks, .noSymlinks])
      } catch {
        guard followLinks && error.errno == .tooManyLinks else { throw error }
      }
      target = try root.descriptor.open(beneath: path, flags, resolve: [.inRoot, .noMagicLinks])
    } catch {
      if error.errno == .noSuchFile { return try makeTarget(path, relative, in: root.descriptor, directory: directory) }
      throw SystemError(
        "open mount point", path, error.errno, advice: "the task directory holds something else there: remove it")
    }
    try Self.refuseRuntimePlaces(path, target, in: root.descriptor)
    return target
  }

  /// A link that a task has left in its directory must not bring a mount of the job's over what the runtime and the
  /// commands that enter rely on.
  private static func refuseRuntimePlaces(
    _ path: String, _ target: borrowing FileDescriptor, in root: borrowing FileDescriptor
  ) throws(SystemError) {
    let names = try FileDescriptor.open("/proc/self/fd", [.path, .directory])
    let place = try names.readSymbolicLink("\(target.number)")
    let top = try names.readSymbolicLink("\(root.number)")
    let inside = place.dropFirst(top == "/" ? 0 : top.count).pathSegments.first
    if let inside, ["proc", "sys", "dev"].contains(inside) {
      throw SystemError(
        "open mount point", path, .permissionDenied, advice: "a link leads to /\(inside), which is the runtime's")
    }
  }

  private func makeTarget(
    _ path: String, _ components: [String], in root: borrowing FileDescriptor, directory: Bool
  ) throws(SystemError) -> FileDescriptor {
    do throws(SystemError) {
      return try asTaskRoot { () throws(SystemError) in
        try Self.makeTarget(components, in: root, directory: directory)
      }
    } catch {
      let isInTheWay = error.errno == .notDirectory || error.errno == .tooManyLinks
      throw SystemError(
        "make mount point", path, error.errno,
        advice: isInTheWay ? "\(error.object) is a link or a file: name the directory itself" : error.advice)
    }
  }

  private static func makeTarget(
    _ components: [String], in root: borrowing FileDescriptor, directory: Bool
  ) throws(SystemError) -> FileDescriptor {
    var place = try root.open(beneath: ".", [.readOnly, .directory])
    for component in components.dropLast() {
      place = try place.ensureDirectory(component)
    }
    guard let last = components.last else { return place }
    if directory {
      _ = try place.ensureDirectory(last)
      return try place.open(beneath: last, [.path, .directory])
    }
    do {
      _ = try place.open(beneath: last, [.writeOnly, .create, .exclusive], permissions: 0o644)
    } catch {
      if error.errno != .fileExists { throw error }
    }
    return try place.open(beneath: last, [.path])
  }

  func addEntry(_ entry: ChrootEntry, layers: String, readOnly: Bool, reader: String) throws(SystemError) {
    if linkedPlaces.contains(entry.target) { return }
    if let text = try Files.readLink(entry.source) {
      return try asTaskRoot { () throws(SystemError) in try addLink(entry, text) }
    }
    let status: FileStatus
    do {
      status = try FileStatus.of(entry.source, followLink: false)
    } catch {
      // Not every host has /lib32 or /run/resolvconf.
      if error.errno == .noSuchFile || error.errno == .notDirectory { return }
      throw error
    }
    switch status.kind {
    case .directory:
      let target = try openTarget(entry.target, directory: true, followLinks: false)
      let own = try ownFiles(entry, at: target)
      if readOnly && !needsUpperLayer(for: own) {
        let source = try FileDescriptor.open(entry.shownDirectory, [.path, .directory])
        try readOnlyOverlay(entry, source, reader: reader, below: own).attach(to: target)
      } else {
        try overlay(entry, status, layers: layers, reader: reader, below: own).attach(to: target)
      }
    case .regular: try addFile(entry, status)
    default:
      throw SystemError(
        "lay in", entry.source, .invalidArgument, advice: "it is neither a directory, a file nor a link")
    }
  }

  /// Whether the host's directory has a mount point for each of the task's mounts below it.
  func hasPlacesForMounts(_ entry: ChrootEntry) -> Bool {
    plan.steps.allSatisfy { step in
      guard case .mount(let mount) = step, mount.target.hasPrefix(entry.target + "/") else { return true }
      let place: String = entry.shownDirectory + mount.target.dropFirst(entry.target.count)
      return (try? FileStatus.of(place, followLink: false)) != nil
    }
  }

  /// Whether an overlay that could do without an upper layer gets one, so that the task can write beside the job's files in
  /// it. Not with the host's ids: there an overlay with an upper layer reads the host's directory as root.
  func needsUpperLayer(for own: OpenFile?) -> Bool {
    own != nil && userNamespace != nil && !plan.steps.contains(.readOnlyRoot)
  }

  /// Attaches a mount where it goes away with the old root. Before Linux 6.15 only an attached mount can be cloned or be a
  /// layer, and dropping each by itself would cost a grace period of the kernel's.
  func stage(_ mount: borrowing DetachedMount) throws(SystemError) {
    // The mounts lie on top of each other, and nothing can be mounted on a directory that the host has removed. That may
    // happen while a spare child waits, so what it makes ahead has a stack of its own.
    let stack: String = isAhead ? "\(Templates.ready)/\(Templates.stage)" : Templates.stage
    try mount.attach(to: try FileDescriptor.open("\(resources.templates)/\(stack)", [.path, .directory]))
  }

  private func addLink(_ entry: ChrootEntry, _ text: String) throws(SystemError) {
    let components = entry.target.pathSegments.map(String.init)
    guard let name = components.last else { return }
    var place = try rootFile().descriptor.open(beneath: ".", [.readOnly, .directory])
    for component in components.dropLast() { place = try place.ensureDirectory(component) }
    do {
      try place.makeSymbolicLink(name, to: text)
    } catch {
      guard error.errno == .fileExists else { throw error }
      let there = try place.status(of: name)
      if there.kind == .symbolicLink, try place.readSymbolicLink(name) == text { return }
      do throws(SystemError) { try place.remove(name, directory: there.kind == .directory) } catch {
        throw SystemError(
          "lay in", entry.target, error.errno,
          advice: "it is a link to \(text), and the job has put something there: name that")
      }
      try place.makeSymbolicLink(name, to: text)
    }
  }

  /// A file of an overlay of its directory, of which the task is shown nothing else: the file alone could only be bound, and
  /// its inode would be the host's, on which a task can hold locks and watch who opens it.
  private func addFile(_ entry: ChrootEntry, _ status: FileStatus) throws(SystemError) {
    let target = try openTarget(entry.target, directory: false, followLinks: false)
    let folder = Files.parent(of: entry.source)
    if try FileStatus.of(folder).mountID != status.mountID {
      return try snapshot(of: try FileDescriptor.open(entry.source, [.path]), entry, reader: nil).attach(to: target)
    }
    let name = String(entry.source.pathSegments.last ?? "")
    // As root: a file that the node names by itself is meant, also where its directory is closed.
    try fileOfOverlay(entry, in: try FileDescriptor.open(folder, [.path, .directory]), name: name).attach(to: target)
  }

  /// A read-only mount of one file, taken from an overlay of its directory that is read as root.
  func fileOfOverlay(
    _ entry: ChrootEntry, in folder: borrowing FileDescriptor, name: String
  ) throws(SystemError) -> DetachedMount {
    let directory = try readOnlyOverlay(entry, folder, reader: nil)
    try stage(directory)
    let file = try directory.descriptor.open(beneath: name, [.path], resolve: [.beneath, .noSymlinks])
    let mount = try DetachedMount.clone(file, recursive: false)
    try mount.set([.readOnly, .noSetuid, .noDevices])
    return mount
  }

  /// The host's directory below, the task's own layer above: the task may write, and the host never sees it.
  private func overlay(
    _ entry: ChrootEntry, _ status: FileStatus, layers: String, reader: String, below own: OpenFile?
  ) throws(SystemError) -> DetachedMount {
    let layerName = Self.layerName(of: entry.target)
    do {
      let lower = try FileDescriptor.open(entry.shownDirectory, [.path, .directory])
      let layer = "\(layers)/\(layerName)"
      let place = try Self.ensureLayer(layer, like: status)
      return try overlay(entry, lower: lower, layer: place, reader: reader, below: own)
    } catch {
      throw SystemError(error.operation, "\(entry.source) at \(entry.target)", error.errno, advice: error.object)
    }
  }

  /// What the job has put where a directory of the host's is laid in: a template or an artifact. It lies above the host's files.
  /// nil for nothing.
  func ownFiles(_ entry: ChrootEntry, at target: borrowing FileDescriptor) throws(SystemError) -> OpenFile? {
    if newPlaces.contains(entry.target) { return nil }
    // Below another directory of the host's the place is that one's.
    guard try target.status().mountID == rootFile().descriptor.status().mountID else { return nil }
    let place = try target.open(beneath: ".", [.readOnly, .directory])
    return try place.entries(limit: 1).isEmpty ? nil : OpenFile(place)
  }

  /// The directory of an overlay's upper layer, which the merged directory takes its mode and owner from.
  static func ensureLayer(_ path: String, like status: FileStatus) throws(SystemError) -> FileDescriptor {
    do {
      let there = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
      _ = try there.status(of: "work")
      return there
    } catch {
      if error.errno != .noSuchFile { throw error }
    }
    try Files.makeDirectories(path, permissions: 0o700)
    let place = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    let upper = try place.ensureDirectory("upper", permissions: status.permissions)
    let made = try upper.status()
    // Most of the host's directories are as a new one is.
    if (made.uid, made.gid, made.permissions) != (status.uid, status.gid, status.permissions) {
      try upper.setOwner(uid: status.uid, gid: status.gid)
      try upper.setPermissions(status.permissions)
    }
    try place.makeDirectory("work", permissions: 0o700)
    return place
  }

  /// A copy of the host's mount with the task's ids; with the host's, which the task sees as "nobody", where the file
  /// system cannot map them (an overlay, a network file system).
  private func lower(_ entry: ChrootEntry, _ object: borrowing FileDescriptor, recursive: Bool) throws(SystemError)
    -> DetachedMount
  {
    let mount = try DetachedMount.clone(object, recursive: recursive)
    do {
      try mapIDs(of: mount)
    } catch {
      guard error.errno == .invalidArgument || error.errno == .notPermitted else { throw error }
      let what = "\(entry.source): its file system cannot map ids; its files belong to \"nobody\" in the task"
      send(Report(isFailure: false, step: .chrootEntry, errno: error.errno, object: what))
    }
    return mount
  }

  /// The overlay. Where this file system cannot be a layer: with `orBind` a read-only bind, which is reported; else an error.
  func overlay(
    _ entry: ChrootEntry, lower object: borrowing FileDescriptor, layer place: borrowing FileDescriptor, reader: String,
    below own: OpenFile? = nil, orBind: Bool = true
  ) throws(SystemError) -> DetachedMount {
    do throws(SystemError) {
      if userNamespace == nil {
        let upper = try place.open(beneath: "upper", [.path, .directory])
        let work = try place.open(beneath: "work", [.path, .directory])
        do throws(SystemError) { return try Self.overlay(lower: object, own, upper: upper, work: work) } catch {
          guard error.errno == .tooManyLinks else { throw error }
        }
        let separate = try separateLayer(of: object, reader: nil)
        return try Self.overlay(lower: separate.descriptor, own, upper: upper, work: work)
      }
      do throws(SystemError) {
        return try mappedOverlay(entry, object, layer: place, reader: reader, below: own)
      } catch {
        guard error.errno == .invalidArgument else { throw error }
      }
      return try unmappedOverlay(entry, object, layer: place, reader: reader, hasOwnFiles: own != nil)
    } catch {
      guard orBind else { throw error }
      return try readOnlyInstead(entry, object, error)
    }
  }

  private func mappedOverlay(
    _ entry: ChrootEntry, _ object: borrowing FileDescriptor, layer: borrowing FileDescriptor, reader: String,
    below own: OpenFile?
  ) throws(SystemError) -> DetachedMount {
    let bottom = try lower(entry, object, recursive: false)
    let top = try DetachedMount.clone(layer, recursive: false)
    try mapIDs(of: top)
    try stage(bottom)
    try stage(top)
    // Where the file system cannot map ids its files are not the task's root's.
    guard try bottom.descriptor.status().uid >= firstID else {
      return try overlay(bottom: bottom.descriptor, own, top: top)
    }
    let readable = try separateLayer(of: bottom.descriptor, reader: reader)
    return try overlay(bottom: readable.descriptor, own, top: top)
  }

  func overlay(
    bottom: borrowing FileDescriptor, _ own: OpenFile?, top: borrowing DetachedMount
  ) throws(SystemError) -> DetachedMount {
    let upper = try top.descriptor.open(beneath: "upper", [.path, .directory])
    let work = try top.descriptor.open(beneath: "work", [.path, .directory])
    // As the task's root: whoever mounts an overlay is whom it writes its upper layer as.
    return try asTaskRoot { () throws(SystemError) in
      try Self.overlay(lower: bottom, own, upper: upper, work: work)
    }
  }

  /// An overlay without an upper layer: the same files as in the host's directory, but inodes of the overlay's own. On the
  /// host's inodes a task could hold locks that programs of the host wait for, and watch (inotify) who opens what.
  ///
  /// - Parameters:
  ///   - reader: the user of the host as whom it looks into the directory; nil: root.
  ///   - orBind: whether a read-only bind is made where no overlay is possible.
  func readOnlyOverlay(
    _ entry: ChrootEntry, _ object: borrowing FileDescriptor, reader: String?, below own: OpenFile? = nil,
    orBind: Bool = true
  ) throws(SystemError) -> DetachedMount {
    do throws(SystemError) {
      if userNamespace == nil { return try readOnlyOverlay(lower: object, below: own, reader: reader) }
      let bottom = try lower(entry, object, recursive: false)
      try stage(bottom)
      do throws(SystemError) {
        return try readOnlyOverlay(lower: bottom.descriptor, below: own, reader: reader)
      } catch {
        guard error.errno == .invalidArgument else { throw error }
      }
      return try unmappedOverlay(entry, object, reader: reader, hasOwnFiles: own != nil)
    } catch {
      guard orBind else { throw error }
      return try readOnlyInstead(entry, object, error)
    }
  }

  /// The kernel wants at least two layers where none can be written to. Without files of the job's, the second is an empty
  /// directory. It lies at the bottom, where its owner does not show, so it needs no mount with the task's ids.
  func readOnlyOverlay(
    lower: borrowing FileDescriptor, below own: OpenFile?, reader: String?
  ) throws(SystemError) -> DetachedMount {
    if let own {
      do throws(SystemError) { return try readOnlyOverlay(top: own.descriptor, bottom: lower, reader: reader) } catch {
        guard error.errno == .tooManyLinks else { throw error }
      }
      let separate = try separateLayer(of: lower, reader: reader)
      return try readOnlyOverlay(top: own.descriptor, bottom: separate.descriptor, reader: reader)
    }

    do throws(SystemError) {
      let empty = try FileDescriptor.open("\(resources.templates)/\(Templates.base)", [.path, .directory])
      return try readOnlyOverlay(top: lower, bottom: empty, reader: reader)
    } catch {
      guard error.errno == .tooManyLinks else { throw error }
    }

    // The empty layer is in the agent's directory, which lies inside this one. The kernel refuses layers that overlap.
    let empty = try DetachedMount.create(type: "tmpfs", options: [("mode", "755")], attributes: [])
    try stage(empty)
    return try readOnlyOverlay(top: lower, bottom: empty.descriptor, reader: reader)
  }

  /// Returns a layer that shows the host's directory as the reader sees it. The kernel refuses layers that overlap with ELOOP,
  /// as /var and the job's files in /var/lib/serai do, but it does not look through an overlay.
  private func separateLayer(of lower: borrowing FileDescriptor, reader: String?) throws(SystemError) -> DetachedMount {
    let layer = try readOnlyOverlay(lower: lower, below: nil, reader: reader)
    try stage(layer)
    return layer
  }

  private func readOnlyOverlay(
    top: borrowing FileDescriptor, bottom: borrowing FileDescriptor, reader: String?
  ) throws(SystemError) -> DetachedMount {
    let layers = "/proc/self/fd/\(top.number):/proc/self/fd/\(bottom.number)"
    return try asReader(reader) { () throws(SystemError) in
      try DetachedMount.create(
        type: "overlay", options: [("source", "overlay"), ("lowerdir", layers)],
        attributes: [.readOnly, .noSetuid, .noDevices])
    }
  }

  static func overlay(
    lower: borrowing FileDescriptor, _ own: OpenFile?, upper: borrowing FileDescriptor, work: borrowing FileDescriptor
  ) throws(SystemError) -> DetachedMount {
    // Descriptor paths: no separator to escape, nothing to swap, and no host path in the task's mountinfo.
    let layers = (own.map { "/proc/self/fd/\($0.descriptor.number):" } ?? "") + "/proc/self/fd/\(lower.number)"
    let flags: [(String, String?)] = SystemContainer.overlayFlags.map { ($0, nil) }
    return try DetachedMount.create(
      type: "overlay",
      options: flags + [
        ("source", "overlay"), ("lowerdir", layers),
        ("upperdir", "/proc/self/fd/\(upper.number)"), ("workdir", "/proc/self/fd/\(work.number)"),
      ], attributes: [.noSetuid, .noDevices])
  }

  private func readOnlyInstead(_ entry: ChrootEntry, _ object: borrowing FileDescriptor, _ error: SystemError)
    throws(SystemError) -> DetachedMount
  {
    send(
      Report(
        isFailure: false, step: .chrootEntry, errno: error.errno,
        object: "\(entry.source): no overlay is possible here (\(error.operation)); it is read-only in the task"))
    return try readOnly(entry, object)
  }

  private func readOnly(_ entry: ChrootEntry, _ object: borrowing FileDescriptor) throws(SystemError) -> DetachedMount {
    // No overlay limits what the task reads here. With mapped ids its root would own the host root's private files.
    let readsAsNobody = plan.steps.contains { step in
      guard userNamespace != nil, case .chrootEntry(_, _, _, let user) = step, user != "nobody" else { return false }
      return Account.reader(user, known: plan.directoryAccount, among: ids).name == "nobody"
    }

    let mount: DetachedMount
    if readsAsNobody {
      mount = try DetachedMount.clone(object, recursive: false)
    } else {
      // With the mounts below where ids are not mapped: those can be mapped one mount at a time only.
      mount = try lower(entry, object, recursive: userNamespace == nil)
    }
    try mount.set([.readOnly, .noSetuid, .noDevices], recursive: true)
    return mount
  }

  /// A directory name for the layer of a target path: distinct paths have distinct names.
  static func layerName(of target: String) -> String {
    target.pathSegments.map { component in
      component.map { $0 == "%" ? "%25" : String($0) }.joined()
    }.joined(separator: "%2F")
  }

  private static func open(_ source: String, of mount: Mount) throws(SystemError) -> FileDescriptor {
    guard let trusted = mount.trustedPrefix?.pathSegments else { return try FileDescriptor.open(source, [.path]) }
    let rest = source.pathSegments.dropFirst(trusted.count).joined(separator: "/")
    do throws(SystemError) {
      return try FileDescriptor.open("/" + trusted.joined(separator: "/"), [.path, .directory]).open(
        beneath: rest.isEmpty ? "." : rest, [.path], resolve: [.beneath, .noSymlinks, .noMagicLinks])
    } catch {
      guard error.errno == .tooManyLinks else { throw error }
      throw SystemError(
        "bind", source, error.errno,
        advice:
          "there is a symbolic link in it, which a task may have made: below /\(trusted.joined(separator: "/")) none is followed"
      )
    }
  }

  /// Links on the way to a mount are followed where the task alone can have made them. Below another mount of the job (the
  /// allocation's shared directory, a volume) others can: they could have it cover the task's own programs.
  private func followsLinks(to target: String) -> Bool {
    let parts = target.pathSegments
    return !plan.steps.contains { step in
      guard case .mount(let other) = step else { return false }
      let above = other.target.pathSegments
      return above.count < parts.count && parts.starts(with: above)
    }
  }

  /// The place for a mount. A resolver file covers a link itself: what the link points to may be missing in the task's
  /// root, or be replaced on the host, which would detach the mount.
  private func openTarget(of mount: Mount, isDirectory: Bool) throws(SystemError) -> FileDescriptor {
    let coversLink = !isDirectory && mount.isResolverFile
    guard plan.hasOwnRoot else {
      // In the host's own tree nothing is made for a task: the place has to be there.
      return try FileDescriptor.open(
        mount.target, isDirectory ? [.path, .directory] : coversLink ? [.path, .noFollow] : [.path])
    }
    if !isDirectory, LXCFS.paths.contains(mount.target) {
      return try rootFile().descriptor.open(beneath: mount.target, [.path], resolve: [.inRoot, .noSymlinks])
    }
    if coversLink, let place = try? rootFile().descriptor.open(beneath: "." + mount.target, [.path, .noFollow]) {
      return place
    }
    return try openTarget(mount.target, directory: isDirectory, followLinks: followsLinks(to: mount.target))
  }

  mutating func addMount(_ mount: Mount) throws(SystemError) {
    // Before the mount point is made, which would then look like a directory of the image.
    let content: OpenFile? = mount.isFilledFromImage ? try directoryOfImage(at: mount.target) : nil
    switch mount.source {
    case .bind(let source):
      let object = try Self.open(source, of: mount)
      let isDirectory = try object.status().kind == .directory
      let target = try openTarget(of: mount, isDirectory: isDirectory)
      var detached = try tree(of: object, for: mount)
      // Data of any other owner was written by a Podman of that user's, and keeps its ids.
      let isRoots: Bool = try object.status().uid == 0 && !mount.isGivenToUser && mount.overlayLayer == nil
      if mount.hasTaskIDs {
        try mapIDs(of: detached, source, recursive: mount.recursive, as: isRoots ? keptNamespace : nil)
      }
      if mount.isGivenToUser && mount.overlayLayer == nil {
        let writable = try DetachedMount.clone(object, recursive: mount.recursive)
        if mount.hasTaskIDs { try mapIDs(of: writable, source, recursive: mount.recursive) }
        volumesOfUser.append((mount.target, OpenFile(writable.intoDescriptor())))
      }
      try fill(detached.descriptor, for: mount, from: content)
      if let layer = mount.overlayLayer {
        detached = try overlay(on: detached, like: try object.status(), layer: layer)
        if mount.isGivenToUser {
          volumesOfUser.append((mount.target, OpenFile(try FileDescriptor.duplicate(of: detached.descriptor.number))))
        }
      }
      try detached.set(attributes(of: mount), recursive: mount.recursive)
      if isPeerOfHost { try attachUnseen(detached, to: target) } else { try detached.attach(to: target) }
    case .rootPath(let source): try bind(rootPath: source, as: mount)
    case .handedOver:
      guard let number = resources.mounts.first else {
        throw SystemError("mount", mount.target, .badDescriptor, advice: "no mount was handed over for it")
      }
      resources.mounts.removeFirst()
      try attach(handedOver: try FileDescriptor.duplicate(of: number), mount, content: content)
    case .temporary(let size, var permissions):
      if mount.hasModeOfTarget, let covered = try? statusInImage(mount.target) { permissions = covered.permissions }
      let target = try openTarget(mount.target, directory: true, followLinks: followsLinks(to: mount.target))
      let limit: [(String, String?)] = size == 0 ? [] : [("size", "\(size)")]
      let options: [(String, String?)] = limit + [("mode", String(permissions, radix: 8))] + taskOwner
      let attributes: MountAttributes = mount.attributes.union([.noSetuid, .noDevices])
      let memory = try DetachedMount.temporary(options, mount.isFilledFromImage ? [] : attributes)
      if mount.isFilledFromImage {
        try fill(memory.descriptor, for: mount, from: content)
        try memory.set(attributes)
      }
      try memory.attach(to: target)
    }
  }

  /// A copy of the host's mounts at a bind's source.
  private func tree(of object: borrowing FileDescriptor, for mount: Mount) throws(SystemError) -> DetachedMount {
    if mount.propagation != .private, let prepared = propagated[mount.target] {
      return DetachedMount(root: try FileDescriptor.duplicate(of: prepared.descriptor.number))
    }
    let copy = try DetachedMount.clone(object, recursive: mount.recursive)
    if !plan.hasOwnRoot { try copy.set(.private, recursive: mount.recursive) }
    return copy
  }

  /// A copy where the kernel can make one of a detached mount (Linux 6.15), so that whoever has handed it over can do so
  /// again; else the mount itself.
  private func attach(handedOver object: borrowing FileDescriptor, _ mount: Mount, content: OpenFile?)
    throws(SystemError)
  {
    let target = try openTarget(mount.target, directory: true, followLinks: followsLinks(to: mount.target))
    let detached: DetachedMount
    do throws(SystemError) {
      detached = try DetachedMount.clone(object, recursive: false)
    } catch {
      if error.errno != .invalidArgument { throw error }
      detached = DetachedMount(root: try FileDescriptor.duplicate(of: object.number))
    }
    if mount.hasTaskIDs { try mapIDs(of: detached, mount.target, recursive: false) }
    try fill(detached.descriptor, for: mount, from: content)
    try detached.set(attributes(of: mount))
    try detached.attach(to: target)
  }

  /// The kernel maps all mounts of a tree or none. Where one below cannot map ids, the top is mapped alone.
  private func mapIDs(
    of mount: borrowing DetachedMount, _ source: String, recursive: Bool, as other: OpenFile? = nil
  ) throws(SystemError) {
    guard let userNamespace = other ?? userNamespace else { return }
    if recursive, (try? mount.mapIDs(as: userNamespace.descriptor, recursive: true)) != nil { return }
    do throws(SystemError) {
      try mount.mapIDs(as: userNamespace.descriptor)
    } catch {
      throw SystemError(
        error.operation, source, error.errno,
        advice: "its file system cannot show the task's own ids: let the task have the host's (userns = \"host\")")
    }
    guard recursive else { return }
    let what =
      "\(source): a file system below it cannot map ids; files of the mounts there belong to \"nobody\" in the task"
    send(Report(isFailure: false, step: .mount, errno: .invalidArgument, object: what))
  }

  /// Copies the bound directories that share mounts with the host while this process' mounts are still the host's peers.
  mutating func takePropagatedMounts() throws(SystemError) {
    for case .mount(let mount) in plan.steps where mount.propagation != .private {
      guard case .bind(let source) = mount.source else { continue }
      let copy = try DetachedMount.clone(try Self.open(source, of: mount), recursive: mount.recursive)
      if mount.propagation == .slave { try copy.set(.slave, recursive: mount.recursive) }
      propagated[mount.target] = OpenFile(copy.intoDescriptor())
    }
  }

  /// The directories that a task writes to stay writable, as mounts of their own; the rest of the root does not.
  func makeRootReadOnly() throws(SystemError) {
    guard let root, let taskDirectory else { return }
    for name in ["alloc", "local", "secrets", "tmp"] {
      let own: FileDescriptor
      do {
        own = try taskDirectory.descriptor.open(beneath: name, [.path, .directory], resolve: [.beneath, .noSymlinks])
      } catch {
        if error.errno == .noSuchFile { continue }
        throw error
      }
      let mount = try DetachedMount.clone(own, recursive: false)
      try mount.set([.noSetuid, .noDevices])
      try mapIDs(of: mount)
      try mount.attach(to: try openTarget("/" + name, directory: true, followLinks: false))
    }
    // The places of the job's mounts can be made only now.
    for case .mount(let mount) in plan.steps {
      let isDirectory: Bool
      if case .bind(let source) = mount.source {
        isDirectory = try Self.open(source, of: mount).status().kind == .directory
      } else {
        isDirectory = true
      }
      _ = try openTarget(of: mount, isDirectory: isDirectory)
    }
    // What of the host has an upper layer has it for those places alone.
    for case .chrootEntry(let entry, _, readOnly: false, _) in plan.steps {
      guard (try? FileStatus.of(entry.source, followLink: false).kind) == .directory else { continue }
      try DetachedMount.set([.readOnly], mountOf: try openTarget(entry.target, directory: true, followLinks: false))
    }
    for mount in writableSubmounts { try DetachedMount.set([.readOnly], mountOf: mount.descriptor) }
    try DetachedMount.set([.readOnly], mountOf: root.descriptor)
  }

  /// Writes a file for the task's user, into the finished root.
  func write(_ file: InitialFile) throws(SystemError) {
    let components = file.path.pathSegments.map(String.init)
    guard let account, let name = components.last else { return }
    let directory = try FileDescriptor.open("/", [.path, .directory]).open(
      beneath: (["."] + components.dropLast()).joined(separator: "/"), [.readOnly, .directory],
      resolve: [.inRoot, .noMagicLinks])
    try asTaskRoot { () throws(SystemError) in
      do throws(SystemError) {
        try directory.remove(name)
      } catch {
        if error.errno != .noSuchFile { throw error }
      }
      let made = try directory.open(
        beneath: name, [.writeOnly, .create, .exclusive, .noFollow], permissions: 0o600)
      try made.writeAll(file.content)
      try made.setOwner(uid: hostID(account.uid), gid: hostID(account.gid))
      try made.setPermissions(file.permissions)
    }
  }

  mutating func pivot() throws(SystemError) {
    assert(!isInRoot, "a child enters its root once")
    // Then helpers have changed the mounts.
    if !MountTree.hasMountSetattr { countProcessesAfresh() }
    let root = try rootFile()
    try CurrentProcess.changeDirectory(root.descriptor)
    try MountTree.pivotToWorkingDirectory()
    if !isBuilder {
      try MountTree.detachOldRoot()
      try CurrentProcess.changeDirectory("/")
    }
    isInRoot = true
    let now = try FileDescriptor.open("/", [.path, .directory]).status()
    let expected = try root.descriptor.status()
    if now.inode != expected.inode || now.device != expected.device {
      throw SystemError("pivot_root", "/", .protocolError, advice: "the root is not the task's directory")
    }
  }
}
