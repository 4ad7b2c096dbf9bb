internal import FileTrees
internal import Linux
internal import Locks
internal import Model

/// The blocks that mkfs has written into an image, from before anything was mounted.
///
/// mkfs syncs several times, and takes longer than all the rest of a start. Most disks of a node have one of a few sizes, so
/// later ones get a copy of its few blocks. They then share a UUID, which ext4 allows and by which nothing is mounted.
struct BlankImage: Sendable {
  /// Together they bound the memory. A disk of the default size has about 60 KiB.
  private static let mostKept: Int = 8
  private static let mostBytes: Int = 512 << 10

  /// The oldest first.
  private static let kept: Mutex<[BlankImage]> = .init([])

  private let geometry: DiskGeometry
  private let extents: [(offset: Int64, bytes: [UInt8])]

  static func find(_ geometry: DiskGeometry) -> BlankImage? {
    kept.withLock { images in images.first { $0.geometry == geometry } }
  }

  /// Keeps the content of a file that has just been formatted, unless it is too much.
  static func keep(_ file: borrowing FileDescriptor, as geometry: DiskGeometry) throws(SystemError) {
    var extents: [(offset: Int64, bytes: [UInt8])] = []
    var total: Int = 0
    var offset: Int64 = 0

    while let extent = try file.extent(from: offset) {
      total += extent.count
      if total > mostBytes { return }

      let bytes: [UInt8] = try file.read(upTo: extent.count, at: extent.lowerBound)
      guard bytes.count == extent.count else { return }
      extents.append((extent.lowerBound, bytes))
      offset = extent.upperBound
    }

    let image: BlankImage = .init(geometry: geometry, extents: extents)
    kept.withLock { images in
      images.removeAll { $0.geometry == geometry }
      if images.count == mostKept { images.removeFirst() }
      images.append(image)
    }
  }

  /// Formats a file that has the image's size and no data. The result is synced, as that of mkfs is.
  func write(to file: borrowing FileDescriptor) throws(SystemError) {
    for extent in extents { try file.writeAll(extent.bytes, at: extent.offset) }
    try file.synchronize()
  }
}
