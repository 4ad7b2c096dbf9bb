internal import Glibc
internal import Linux
internal import Model

/// Grows the ext4 file system of an `ImageDisk` that is not mounted. Calls block.
///
/// The kernel could grow it while it is mounted, but only for an agent with CAP_SYS_RESOURCE. resize2fs(8) has no journal, so it is
/// used only where it appends block groups and moves nothing. A crash can then leave wrong counts and bitmaps, which e2fsck(8)
/// rebuilds. A mark beside the image says how far the growth is, and every mount finishes it first.
struct ImageGrowth {
  /// The fields of ext4's superblock that decide about a growth.
  private struct Superblock {
    private static let offset: Int64 = 1024
    private static let length: Int = 1024

    let inodesPerGroup: UInt64
    let isClean: Bool
    let hasMetaGroups: Bool

    init(of image: borrowing FileDescriptor) throws(SystemError) {
      let bytes = try image.read(upTo: Self.length, at: Self.offset)
      func number(at offset: Int, length: Int) -> UInt64 {
        bytes.dropFirst(offset).prefix(length).reversed().reduce(0) { $0 << 8 | UInt64($1) }
      }

      let state = number(at: 0x3A, length: 2)
      let incompatibleFeatures = number(at: 0x60, length: 4)
      let cleanlyUnmounted: UInt64 = 1
      let needsRecovery: UInt64 = 0x4
      let metaGroups: UInt64 = 0x10

      inodesPerGroup = min(number(at: 0x28, length: 4), ImageGrowth.groupBytes / DiskGeometry.blockBytes)
      isClean = state == cleanlyUnmounted && incompatibleFeatures & needsRecovery == 0
      hasMetaGroups = incompatibleFeatures & metaGroups != 0
    }
  }

  /// One block of bits maps the blocks of a group.
  private static let groupBytes: UInt64 = 8 * DiskGeometry.blockBytes * DiskGeometry.blockBytes
  /// What one block of group descriptors covers. An image without meta_bg would move blocks to get a second one.
  private static let mostBytesWithoutMetaGroups: UInt64 = 64 * groupBytes
  /// New groups get as many inodes as the old ones. Only a tiny disk has fewer than this, and it is quickly copied.
  private static let leastInodesPerGroup: UInt64 = groupBytes / (32 << 10)
  private static let releaseNanoseconds: Int64 = 3_000_000_000
  private static let pollMicroseconds: UInt32 = 10_000

  let image: String

  private var plannedMark: String { image + "-to-grow" }
  private var begunMark: String { image + "-growing" }

  /// Lengthens the file, for the next mount to do the rest.
  /// - Returns: false if the file system cannot grow safely. Then nothing has changed.
  func begin(toHold geometry: DiskGeometry) throws(SystemError) -> Bool {
    let file = try FileDescriptor.open(image, [.readWrite, .noFollow])
    let hasPrograms = ["e2fsck", "resize2fs", "tune2fs"].allSatisfy { DiskImage.program($0) != nil }
    guard hasPrograms, try Self.waitUntilReleased(file) else { return false }

    let superblock = try Superblock(of: file)
    let status = try file.status()
    let bytes = max(Self.bytes(toHold: geometry, superblock), status.size)
    guard superblock.isClean, superblock.inodesPerGroup >= Self.leastInodesPerGroup else { return false }
    guard superblock.hasMetaGroups || bytes <= Self.mostBytesWithoutMetaGroups else { return false }
    try DiskSpace.require(bytes - min(bytes, status.blocks * 512), beside: file, path: image)

    _ = try FileDescriptor.open(plannedMark, [.writeOnly, .create], permissions: 0o600)
    try file.truncate(to: Int64(bytes))
    try DiskImage.reserve(file, at: image)
    try file.synchronize()
    return true
  }

  /// Does nothing unless a growth has begun. The programs open the device exclusively, so a program that has outlived its agent
  /// meets neither a second one nor a mount.
  func finish(on device: LoopDevice) throws(SystemError) {
    if Files.exists(begunMark) {
      let errorsCorrected = 1
      try DiskImage.run("e2fsck", ["-f", "-y"], on: device.path, highestStatus: errorsCorrected)
    } else if Files.exists(plannedMark) {
      try Files.rename(plannedMark, to: begunMark)
      try synchronizeMarks()
    } else {
      return
    }

    // resize2fs would scale root's part with the rest.
    try DiskImage.run("resize2fs", ["-f"], on: device.path)
    try DiskImage.run("tune2fs", ["-r", "\(DiskGeometry.rootBytes / DiskGeometry.blockBytes)"], on: device.path)
    try Files.remove(begunMark)
    try synchronizeMarks()
  }

  private func synchronizeMarks() throws(SystemError) {
    try FileDescriptor.open(Files.parent(of: image), [.readOnly, .directory]).synchronize()
  }

  /// The inode tables may take more than those of a new disk.
  private static func bytes(toHold geometry: DiskGeometry, _ superblock: Superblock) -> UInt64 {
    let withoutTables = geometry.imageBytes - geometry.inodes * DiskGeometry.inodeBytes
    let tableBytes = superblock.inodesPerGroup * DiskGeometry.inodeBytes
    let groups = withoutTables / (groupBytes - tableBytes) + 1

    let blocks = (withoutTables + groups * tableBytes) / DiskGeometry.blockBytes
    return max(blocks * DiskGeometry.blockBytes, geometry.imageBytes)
  }

  /// Returns false if an open file or another mount namespace keeps the file system in use.
  private static func waitUntilReleased(_ file: borrowing FileDescriptor) throws(SystemError) -> Bool {
    let deadline = Clock.monotonicNanoseconds + releaseNanoseconds
    while try LoopDevice.find(backedBy: file) != nil {
      if Clock.monotonicNanoseconds > deadline { return false }

      // The kernel frees a device a moment after its last use, and announces nothing.
      usleep(pollMicroseconds)
    }
    return true
  }
}
