internal import Codec
internal import Glibc
internal import Linux

/// Tells without reading a file that it has not changed since it was read.
///
/// The change time alone does not tell that. It is coarse, it is set when a write begins and not when it ends, and a write through
/// a shared mapping sets it only if the page was write-protected. So a stamp counts only for a file that `isSettled`.
struct FileStamp: Record {
  /// Twice the coarsest change time of those file systems.
  static let settlingNanoseconds: Int64 = 2 * nanosecondsPerSecond

  /// ext4, XFS and Btrfs, where the first write through a new mapping sets the change time. On tmpfs it need not.
  private static let fileSystems: [UInt32] = [0xEF53, 0x5846_5342, 0x9123_683E]
  /// F_SETLEASE and F_SETSIG, which Swift's Glibc lacks.
  private static let setLease: Int32 = 1024
  private static let setSignal: Int32 = 10

  private var device: Bits64 = .init(0)
  private(set) var inode: Bits64 = .init(0)
  private var changed: Bits64 = .init(0)

  init() {}

  init(_ status: FileStatus) {
    device = Bits64(status.device)
    inode = Bits64(status.inode)
    changed = Bits64(UInt64(bitPattern: status.changedNanoseconds))
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Device", &device)
    v.field(2, "Inode", &inode)
    v.field(3, "Changed", &changed)
  }

  /// Whether each change that a read from now on may miss will give the file another stamp.
  /// - Parameter time: of the wall clock, from before the stamp was taken.
  func isSettled(_ file: OpenFile, at time: Int64) -> Bool {
    guard Int64(bitPattern: changed.value) < time - Self.settlingNanoseconds else { return false }
    return Self.hasReliableTimes(file) && Self.hasNoWriter(file)
  }

  static func hasReliableTimes(_ file: OpenFile) -> Bool {
    guard let type = try? file.descriptor.fileSystem().type else { return false }
    return fileSystems.contains(UInt32(truncatingIfNeeded: type))
  }

  /// The kernel grants a read lease only while nobody has the file open for writing. A mapping and a write in flight count.
  private static func hasNoWriter(_ file: OpenFile) -> Bool {
    defer { withExtendedLifetime(file) {} }
    let number: Int32 = file.descriptor.number

    // A task that opens the file during the lease has us signalled. SIGIO would end the agent, and SIGURG is ignored.
    guard fcntl(number, setSignal, SIGURG) == 0, fcntl(number, setLease, F_RDLCK) == 0 else { return false }
    return fcntl(number, setLease, F_UNLCK) == 0
  }
}
