internal import Glibc
public import Linux

/// The state of a host directory when its snapshot was made: a stamp for each directory and each copied file.
///
/// A symbolic link needs none, because replacing it changes its directory. Calls block.
public struct SnapshotManifest: Sendable {
  private static let stampBytes: Int = 8
  /// The records: a stamp, and a relative path that ends with a zero.
  public private(set) var bytes: [UInt8]

  /// From the `bytes` of an earlier one.
  public init(bytes: [UInt8] = []) {
    self.bytes = bytes
  }

  mutating func append(_ path: ExactPath, _ status: FileStatus) {
    withUnsafeBytes(of: Self.stamp(inode: status.inode, changed: status.changedNanoseconds)) { bytes += $0 }
    path.withPath { bytes += UnsafeRawBufferPointer(start: $0, count: strlen($0) + 1) }
  }

  /// Returns the relative paths of all its directories if `source` is still in that state, and otherwise nil.
  public func directories(ifItDescribes source: OpenFile) -> [ExactPath]? {
    var directories: [ExactPath] = []

    let isUnchanged = allSatisfy { path, stamp in
      var status: stat = .init()
      guard fstatat(source.descriptor.number, path, &status, AT_SYMLINK_NOFOLLOW) == 0 else { return false }
      if status.st_mode & S_IFMT == S_IFDIR {
        directories.append(ExactPath(bytes: Array(UnsafeRawBufferPointer(start: path, count: strlen(path)))))
      }

      let changed: Int = status.st_ctim.tv_sec &* 1_000_000_000 &+ status.st_ctim.tv_nsec
      return stamp == Self.stamp(inode: UInt64(status.st_ino), changed: Int64(changed))
    }
    return isUnchanged ? directories : nil
  }

  private static func stamp(inode: UInt64, changed: Int64) -> UInt64 {
    inode.byteSwapped ^ UInt64(bitPattern: changed)
  }

  /// False also if the bytes are no manifest.
  private func allSatisfy(_ test: (_ path: UnsafePointer<CChar>, _ stamp: UInt64) -> Bool) -> Bool {
    guard bytes.last == 0 else { return false }

    return bytes.withUnsafeBytes { buffer in
      guard var record = buffer.baseAddress else { return false }
      let end: UnsafeRawPointer = record + buffer.count

      while end - record > Self.stampBytes {
        let path: UnsafePointer<CChar> = (record + Self.stampBytes).assumingMemoryBound(to: CChar.self)
        guard test(path, record.loadUnaligned(as: UInt64.self)) else { return false }
        record = UnsafeRawPointer(path + strlen(path) + 1)
      }
      return record == end
    }
  }
}
