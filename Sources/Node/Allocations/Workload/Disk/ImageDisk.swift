internal import CLoop
internal import Glibc
internal import Linux
internal import Model

/// A directory with a file system of its own, whose size is the limit.
///
/// The file system lies in a preallocated file *beneath* its own mount point:
///
///     <path>/<own>/.disk        the image; hidden while it is mounted
///     <path>/<own>/.limit       in the file system: a symbolic link whose text is the limit in bytes
///     <path>/<own>/.ballast     in the file system: takes the blocks that tasks must not get
///     <path>/<own>/.reserved    in the file system: there once the image has been given all its blocks
///
/// So the directory is the only record. Whoever finds it can mount it again after a reboot, and deleting it leaves nothing.
struct ImageDisk: DiskEnforcement {
  let path: String
  let ownName: String

  private var imagePath: String { "\(path)/\(ownName)/.disk" }
  private var limitPath: String { "\(path)/\(ownName)/.limit" }
  private var ballastPath: String { "\(path)/\(ownName)/.ballast" }
  private var reservedPath: String { "\(path)/\(ownName)/.reserved" }

  private var isMounted: Bool {
    guard let own = try? FileStatus.of(path, followLink: false), let parent = try? FileStatus.of(Files.parent(of: path))
    else { return false }
    return own.device != parent.device && (try? Files.readLink(limitPath)) != nil
  }

  /// Whether it has been created, mounted or not.
  var exists: Bool { (try? FileStatus.of(imagePath, followLink: false).kind) == .regular || isMounted }

  /// Whether it is mounted, and its space has been set aside.
  var isReserved: Bool { Files.exists(reservedPath) }

  func footprint(of geometry: DiskGeometry) -> UInt64 { geometry.imageBytes }

  func ensure(_ geometry: DiskGeometry) throws(SystemError) {
    if !exists {
      // Before anything is made that would have to be removed.
      try DiskSpace.require(geometry.imageBytes, beside: try .open(path, [.readOnly, .directory]), path: path)
    }
    try ensureSparse(geometry)
    if !isReserved { try reserve() }
  }

  func ensureSparse(_ geometry: DiskGeometry) throws(SystemError) {
    if !isMounted { try mount(creating: geometry) }
  }

  private func openImage() throws(SystemError) -> FileDescriptor {
    // A copy of the mount above does not have the disk on it, so the image shows.
    let beneath: DetachedMount = try .clone(path: Files.parent(of: path), recursive: false)
    let name: Substring = path.pathSegments.last ?? ""
    return try beneath.descriptor.open(
      beneath: "\(name)/\(ownName)/.disk", [.readWrite, .noFollow])
  }

  private func reserve() throws(SystemError) {
    try DiskImage.reserve(try openImage(), at: path)

    // The node may have been full while the image was sparse. A task must not start with files that were lost then.
    let root: FileDescriptor = try .open(path, [.readOnly, .directory])
    if try root.entries().contains(where: { $0.name != ownName }) { try root.synchronizeFileSystem() }

    _ = try FileDescriptor.open(reservedPath, [.writeOnly, .create], permissions: 0o600)
  }

  /// Mounts the disk if it exists.
  func restore() throws(SystemError) {
    if exists, !isMounted { try mount(creating: nil) }
  }

  func enlarge(to geometry: DiskGeometry) throws(SystemError) -> Bool {
    let hasHigherLimit = geometry.limitBytes > usage()?.limitBytes ?? 0
    if try openImage().status().size < geometry.imageBytes || hasHigherLimit {
      try unmount()
      let isGrowing = try ImageGrowth(image: imagePath).begin(toHold: geometry)
      try restore()
      guard isGrowing else { return false }
    }

    try FileDescriptor.open(ballastPath, [.writeOnly, .noFollow]).truncate(to: 0)
    try reserve()
    return true
  }

  /// The ballast gets its length here, and its blocks from the next `exempt`.
  func setLimit(_ geometry: DiskGeometry) throws(SystemError) {
    let own = try FileDescriptor.open("\(path)/\(ownName)", [.readOnly, .directory])
    let status = try own.fileSystem()
    let capacity = status.availableBytes + status.totalBytes - status.freeBytes
    let surplus = capacity - min(capacity, geometry.limitBytes + DiskGeometry.slackBytes)

    try FileDescriptor.open(ballastPath, [.writeOnly, .noFollow]).truncate(to: Int64(surplus))
    try own.replaceLink(".limit", to: "\(geometry.limitBytes)")
  }

  func unmount() throws(SystemError) {
    // Lazily: a reader of the logs may still have a file open, and the space is free when it is done.
    if isMounted { try MountTree.detach(path) }
  }

  func remove() throws(SystemError) {
    try unmount()
    try Files.removeTree(path)
  }

  private func mount(creating geometry: DiskGeometry?) throws(SystemError) {
    // The tasks of an allocation are set up at the same time.
    let mountPoint: FileDescriptor = try .open(path, [.readOnly, .directory, .noFollow])
    while flock(mountPoint.number, LOCK_EX) != 0 {
      guard errno == EINTR else { throw SystemError("flock", path, Errno(rawValue: errno)) }
    }
    defer { _ = flock(mountPoint.number, LOCK_UN) }
    if isMounted { return }

    let isNew: Bool = !exists
    if isNew, let geometry {
      try Files.makeDirectories("\(path)/\(ownName)", permissions: 0o700)
      try DiskImage.create(at: imagePath, geometry)
    }

    // Another mount namespace may still have it mounted. Through a second device, that would corrupt it.
    let image: FileDescriptor = try .open(imagePath, [.readWrite, .noFollow])
    let attached: LoopDevice? = isNew ? nil : try LoopDevice.find(backedBy: image)
    let device: LoopDevice =
      if let attached { attached } else { try .attach(image, blockBytes: UInt32(DiskGeometry.blockBytes)) }
    defer { withExtendedLifetime(device) {} }
    if !isNew { try ImageGrowth(image: imagePath).finish(on: device) }

    // Zeroing the inode tables would free blocks of the image.
    let options: [(String, String?)] = [("source", device.path), ("noinit_itable", nil), ("errors", "remount-ro")]
    let mount: DetachedMount = try .create(type: "ext4", options: options, attributes: [])
    if (try? mount.descriptor.status(of: "\(ownName)/.limit")) == nil {
      // Nothing has been written to it, and `ensure` will do the rest.
      guard let geometry else { return }
      try initialize(try mount.descriptor.open(beneath: ".", [.readOnly, .directory]), geometry)
    }
    try mount.attach(to: mountPoint)
  }

  /// Makes the limit exact, whatever mkfs has taken for itself.
  private func initialize(_ root: borrowing FileDescriptor, _ geometry: DiskGeometry) throws(SystemError) {
    try root.setPermissions(0o700)
    if root.has("lost+found") { try root.remove("lost+found", directory: true) }
    let own: FileDescriptor = try root.ensureDirectory(ownName, permissions: 0o700)

    let ballast: FileDescriptor = try own.open(beneath: ".ballast", [.writeOnly, .create, .truncate])
    let available: UInt64 = try root.fileSystem().availableBytes
    let surplus: UInt64 = available - min(available, geometry.limitBytes + DiskGeometry.slackBytes)
    if surplus > 0 { try checkLoopCall(serai_allocate(ballast.number, 0, Int64(surplus)), "fallocate", ballastPath) }

    // A link's text is in its inode, so it is there whole or not at all.
    try own.makeSymbolicLink(".limit", to: "\(geometry.limitBytes)")
  }

  func usage() -> SizedDisk.Usage? {
    guard isMounted, let limit = (try? Files.readLink(limitPath)).flatMap({ UInt64($0) }),
      let status = try? FileDescriptor.open(path, [.readOnly, .directory]).fileSystem()
    else { return nil }

    // ext4 refuses large writes a little before the last block is taken.
    let isFull: Bool = status.availableBytes < DiskGeometry.slackBytes || status.filesFree == 0
    return SizedDisk.Usage(
      limitBytes: limit, usedBytes: limit - min(limit, status.availableBytes), inodes: status.files - status.filesFree,
      isFull: isFull)
  }

  /// What its files take, with logs and ballast; 0 unless it is mounted.
  var takenBytes: UInt64 {
    guard isMounted, let status = try? FileDescriptor.open(path, [.readOnly, .directory]).fileSystem() else { return 0 }
    return status.totalBytes - min(status.totalBytes, status.freeBytes)
  }

  /// The logs share the file system with the other files.
  func keepLogs(in _: borrowing FileDescriptor) {}

  /// ext4 keeps a part for root at all times.
  func openReserve() {}

  func exempt(bytes: UInt64) throws(SystemError) {
    let ballast: FileDescriptor = try .open(ballastPath, [.writeOnly, .noFollow])
    let status: FileStatus = try ballast.status()
    let hole: UInt64 = min(bytes, status.size) / DiskGeometry.blockBytes * DiskGeometry.blockBytes
    let kept: UInt64 = status.size - hole
    let held: UInt64 = status.blocks * 512

    if held > kept + DiskGeometry.slackBytes, hole > 0 {
      try checkLoopCall(serai_deallocate(ballast.number, 0, Int64(hole)), "fallocate", ballastPath)
    } else if held < kept {
      // Root could take its own reserve here, which is for the logs.
      let length: UInt64 = min(kept - held, try ballast.fileSystem().availableBytes)
      if length == 0 { return }
      let start: UInt64 = status.size - held - length
      try checkLoopCall(serai_allocate(ballast.number, Int64(start), Int64(length)), "fallocate", ballastPath)
    }
  }

  func shrink() throws(SystemError) {
    guard isMounted else { return }
    try FileDescriptor.open(ballastPath, [.writeOnly, .noFollow]).truncate(to: 0)

    // Blocks are free only when the journal has the change.
    let root: FileDescriptor = try .open(path, [.readOnly, .directory])
    try root.synchronizeFileSystem()
    let result: Int32 = serai_trim(root.number)
    if result != -EOPNOTSUPP { try checkLoopCall(result, "trim", path) }
  }
}
