internal import CLoop
internal import Glibc
internal import Isolation
internal import Linux
internal import Model

/// Makes the file that holds an `ImageDisk`. Blocks.
enum DiskImage {
  private static let formatter: String? = program("mkfs.ext4")

  /// Finds a program of e2fsprogs.
  static func program(_ name: String) -> String? {
    ["/usr/sbin", "/sbin", "/usr/bin", "/usr/local/sbin"].map { "\($0)/\(name)" }.first { Files.exists($0) }
  }

  /// Why this host can make or mount none; nil if it can.
  static let problem: String? = {
    if SystemContainer.isHost { return "an unprivileged container cannot mount loop devices" }
    if formatter == nil { return "mkfs.ext4 is missing: install e2fsprogs and restart the agent" }
    do throws(SystemError) { _ = try FileDescriptor.open(LoopDevice.controlPath, .readWrite) } catch {
      return "there are no loop devices: \(error)"
    }
    return nil
  }()

  /// Makes a sparse file. It gets its name when it is complete, so a crash leaves nothing that would be mounted.
  static func create(at path: String, _ geometry: DiskGeometry) throws(SystemError) {
    guard problem == nil else { throw SystemError("create", path, .notSupported, advice: problem ?? "") }

    let unfinished: String = path + ".new"
    try Files.removeTree(unfinished)
    let folder: FileDescriptor = try .open(Files.parent(of: path), [.readOnly, .directory])

    do throws(SystemError) {
      let file: FileDescriptor = try .open(unfinished, [.readWrite, .create, .exclusive], permissions: 0o600)
      try file.truncate(to: Int64(geometry.imageBytes))

      if let blank = BlankImage.find(geometry) {
        try blank.write(to: file)
      } else {
        try format(unfinished, geometry)
        try BlankImage.keep(file, as: geometry)
      }
      try Files.rename(unfinished, to: path)
    } catch {
      try? Files.remove(unfinished)
      throw error
    }

    // What a task syncs into the file is durable only if the file's name is.
    try folder.synchronize()
  }

  /// Gives an image all its blocks.
  static func reserve(_ image: borrowing FileDescriptor, at path: String) throws(SystemError) {
    let status: FileStatus = try image.status()
    // An fallocate(2) that fails has filled the disk for a moment, and the writes of others with it.
    try DiskSpace.require(status.unallocatedBytes, beside: image, path: path)

    // ZFS and NFS cannot reserve blocks: there the limit holds, but the space is not set aside.
    let result: Int32 = serai_allocate(image.number, 0, Int64(clamping: status.size))
    if result != -EOPNOTSUPP { try checkLoopCall(result, "fallocate", path) }
  }

  private static func format(_ path: String, _ geometry: DiskGeometry) throws(SystemError) {
    let rootPercent: Double = Double(DiskGeometry.rootBytes) * 100 / Double(geometry.imageBytes)
    let options: [[String]] = [
      ["-q", "-F", "-T", "default"],
      ["-b", "\(DiskGeometry.blockBytes)", "-I", "\(DiskGeometry.inodeBytes)", "-N", "\(geometry.inodes)"],
      ["-m", "\(rootPercent)", "-J", "size=\(geometry.journalMiB)"],
      // With meta_bg, growing the file system moves none of its blocks.
      ["-O", "^resize_inode,meta_bg"],
      // A new file reads as zeros, so nothing needs to be wiped.
      ["-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1"],
    ]
    try run("mkfs.ext4", Array(options.joined()), on: path)
  }

  /// Runs a program of e2fsprogs.
  static func run(_ name: String, _ options: [String], on path: String, highestStatus: Int = 0) throws(SystemError) {
    guard let program = program(name) else { throw SystemError(name, path, .noSuchFile, advice: "install e2fsprogs") }
    let request = SpawnRequest(path: program, arguments: [program] + options + [path], environment: ["LC_ALL=C"])

    let result: ProgramResult = try request.run(timeout: .seconds(3600))
    guard let status = result.status.exitCode, status <= highestStatus else {
      let reason: String = String(decoding: result.errors, as: UTF8.self).split(separator: "\n").joined(separator: "; ")
      throw SystemError(name, path, .invalidArgument, advice: reason)
    }
  }
}

extension FileStatus {
  /// The size of a file's holes.
  fileprivate var unallocatedBytes: UInt64 { size - min(size, blocks * 512) }
}
