internal import Linux

/// What is in a directory of a Java runtime, from the metadata of its files. Blocks.
struct RuntimeListing {
  /// A JDK has about 500 files and 1 GiB at most. A directory with far more holds other things too.
  private static let mostFiles: Int = 20_000
  private static let mostBytes: UInt64 = 4 << 30
  private static let mostLevels: Int = 32
  /// FNV-1a. `Hasher` would give the next agent other values.
  private static let hashBasis: UInt64 = 0xcbf2_9ce4_8422_2325
  private static let hashPrime: UInt64 = 0x100_0000_01b3

  /// Changes when any file does.
  private(set) var fingerprint: UInt64 = hashBasis
  /// The targets of its absolute symbolic links.
  private(set) var linkTargets: [String] = []
  private var files: Int = 0
  private var bytes: UInt64 = 0

  init(of path: String) throws(SystemError) {
    let directory = try FileDescriptor.open(path, [.readOnly, .directory])
    add(name: path, try directory.status())
    try addEntries(of: directory, level: 0)
  }

  private mutating func addEntries(of directory: borrowing FileDescriptor, level: Int) throws(SystemError) {
    for entry in try directory.entries().sorted(by: { $0.name < $1.name }) {
      let status: FileStatus = try directory.status(of: entry.exactName)
      add(name: entry.name, status)
      guard files <= Self.mostFiles, bytes <= Self.mostBytes, level <= Self.mostLevels else {
        throw SystemError("list", entry.name, .invalidArgument, advice: "the directory is too large for a Java runtime")
      }

      if status.kind == .directory {
        try addEntries(of: try directory.open(beneath: entry.exactName, [.readOnly, .directory]), level: level + 1)
      } else if status.kind == .symbolicLink {
        let target: String = try directory.readExactLink(entry.exactName).description
        if target.isAbsolutePath { linkTargets.append(target) }
      }
    }
  }

  private mutating func add(name: String, _ status: FileStatus) {
    files += 1
    bytes += min(status.size, Self.mostBytes)

    // Without the change time, which a snapshot's hard links alter.
    let content: String = "\(name) \(status.inode) \(status.size) \(status.modifiedNanoseconds)"
    let access: String = "\(status.uid) \(status.gid) \(status.permissions)"
    for byte in "\(content) \(access)\n".utf8 { fingerprint = (fingerprint ^ UInt64(byte)) &* Self.hashPrime }
  }
}
