internal import CHostFiles
internal import Glibc
public import Linux

/// The state of a host directory when its snapshot was made: a stamp for each directory and each copied file.
///
/// A hard link needs none. It is the host's file, until its name is given to another and so changes the directory. Calls block.
public struct SnapshotManifest: Sendable {
  private static let stampBytes: Int = 8
  /// The records: a stamp, 1 for a directory or else 0, and a relative path that ends with a zero.
  public private(set) var bytes: [UInt8]

  /// From the `bytes` of an earlier one.
  public init(bytes: [UInt8] = []) {
    self.bytes = bytes
  }

  mutating func append(_ path: ExactPath, _ status: FileStatus) {
    withUnsafeBytes(of: Self.stamp(inode: status.inode, changed: status.changedNanoseconds)) { bytes += $0 }
    bytes.append(status.kind == .directory ? 1 : 0)
    path.withPath { bytes += UnsafeRawBufferPointer(start: $0, count: strlen($0) + 1) }
  }

  /// Whether the directory is still in that state.
  public func describes(_ source: OpenFile) -> Bool {
    allSatisfy { path, stamp, _ in
      var status: stat = .init()
      guard fstatat(source.descriptor.number, path, &status, AT_SYMLINK_NOFOLLOW) == 0 else { return false }

      let changed: Int = status.st_ctim.tv_sec &* 1_000_000_000 &+ status.st_ctim.tv_nsec
      return stamp == Self.stamp(inode: UInt64(status.st_ino), changed: Int64(changed))
    }
  }

  /// Whether the copied files hold what their originals do. A power cut can have emptied them.
  public func hasIntactCopies(in snapshot: OpenFile, of source: OpenFile) -> Bool {
    allSatisfy { path, _, isDirectory in
      if isDirectory { return true }

      let name: ExactPath = .init(bytes: UnsafeRawBufferPointer(start: path, count: strlen(path)))
      return (try? Self.haveSameContent(name, snapshot, source)) == true
    }
  }

  /// Watches all that has a stamp; nil where the kernel refuses.
  public func watch(_ source: OpenFile) -> Watch? {
    let number: Int32 = serai_changes_open()
    if number < 0 { return nil }

    let watch: Watch = .init(group: OpenFile(FileDescriptor(adopting: number)))
    let isComplete: Bool = allSatisfy { path, _, isDirectory in
      serai_changes_add(number, source.descriptor.number, path, isDirectory) == 0
    }
    return isComplete ? watch : nil
  }

  /// Answers in two calls what `describes` needs thousands for. Unlike inotify, it takes nothing from root's quota of watches.
  public struct Watch: Sendable {
    fileprivate let group: OpenFile

    /// Whether `path` is still the watched directory, and nothing in it has changed. The kernel queues an event before the call
    /// that causes it returns, so there is no lag.
    public func isUnchanged(at path: String) -> Bool {
      guard serai_changes_include(group.descriptor.number, path) else { return false }
      return (try? Linux.poll(group.descriptor, .readable, timeoutMilliseconds: 0))?.isEmpty == true
    }
  }

  private static func stamp(inode: UInt64, changed: Int64) -> UInt64 {
    inode.byteSwapped ^ UInt64(bitPattern: changed)
  }

  private static func haveSameContent(_ path: ExactPath, _ one: OpenFile, _ other: OpenFile) throws(SystemError) -> Bool
  {
    let first: FileDescriptor = try one.descriptor.open(beneath: path, [.readOnly, .nonBlocking])
    let second: FileDescriptor = try other.descriptor.open(beneath: path, [.readOnly, .nonBlocking])

    while true {
      let expected: [UInt8] = try first.read(upTo: 1 << 16)
      let found: [UInt8] = try second.read(upTo: 1 << 16)
      guard expected.count == found.count, memcmp(expected, found, found.count) == 0 else { return false }
      if found.isEmpty { return true }
    }
  }

  /// False also if the bytes are no manifest.
  private func allSatisfy(_ test: (_ path: UnsafePointer<CChar>, _ stamp: UInt64, _ isDirectory: Bool) -> Bool) -> Bool
  {
    guard bytes.last == 0 else { return false }

    return bytes.withUnsafeBytes { buffer in
      guard var record = buffer.baseAddress else { return false }
      let end: UnsafeRawPointer = record + buffer.count

      while end - record > Self.stampBytes + 1 {
        let isDirectory: Bool = record.load(fromByteOffset: Self.stampBytes, as: UInt8.self) == 1
        let path: UnsafePointer<CChar> = (record + Self.stampBytes + 1).assumingMemoryBound(to: CChar.self)
        guard test(path, record.loadUnaligned(as: UInt64.self), isDirectory) else { return false }
        record = UnsafeRawPointer(path + strlen(path) + 1)
      }
      return record == end
    }
  }
}
