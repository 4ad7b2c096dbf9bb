internal import Codec
internal import Linux

/// Where plugins have their sockets and mount volumes: `<state directory>/csi`. Its calls block.
///
/// Nothing is mounted in an allocation's directory, so deleting one cannot reach into a volume. Below `volumes` only empty
/// directories are ever removed.
package struct CSIDirectory: Sendable {
  /// The two directories in a plugin's `base`.
  static let stagingName: String = "staging"
  static let targetsName: String = "per-alloc"

  private let root: String

  package init(stateDirectory: String) {
    // The mount table has paths without symbolic links.
    var resolved: String?
    if let directory = try? FileDescriptor.open(stateDirectory, [.readOnly, .directory]) {
      resolved = try? Files.readLink("/proc/self/fd/\(directory.number)")
      _ = consume directory
    }
    root = (resolved ?? stateDirectory) + "/csi"
  }

  private var volumes: String { root + "/volumes" }

  /// The directory of a plugin task's socket. The name is short, since a socket's path has at most 107 bytes.
  func sockets(allocation: Identifier, task: String) -> String {
    "\(root)/\(String(XXHash64.hash(Array("\(allocation)/\(task)".utf8)), radix: 16))"
  }

  /// The directory that the node tasks of a plugin mount volumes below.
  package func base(of plugin: String) -> String { "\(volumes)/\(Self.component(plugin))" }

  /// `text` as one name in a path.
  static func component(_ text: String) -> String {
    let bytes: [UInt8] = text.utf8.enumerated().flatMap { offset, byte -> [UInt8] in
      let isSpecial: Bool = "/%\0".utf8.contains(byte) || (offset == 0 && byte == UInt8(ascii: "."))
      return isSpecial ? Array("%\(byte < 16 ? "0" : "")\(String(byte, radix: 16))".utf8) : [byte]
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The type of the file system that is mounted at `path`; nil if none is. It does not touch that file system, whose
  /// server may be gone.
  func fileSystem(at path: String) throws(SystemError) -> String? { try Proc.mounts().last { $0.target == path }?.type }

  /// The host's own node in /dev of the block device at `path`; nil if that is something else.
  func device(at path: String) throws(SystemError) -> String? {
    let status: FileStatus = try FileStatus.of(path, followLink: false)
    guard status.kind == .blockDevice else { return nil }
    let facts: String = try Files.readText("/sys/dev/block/\(status.deviceMajor):\(status.deviceMinor)/uevent")
    return facts.split(atASCII: "\n").first { $0.hasPrefix("DEVNAME=") }.map {
      "/dev/" + $0.dropFirst("DEVNAME=".count)
    }
  }

  /// Makes `volumes` a shared mount, so that what a plugin mounts there in its own namespace appears on the host.
  func share() throws(SystemError) {
    let parts: [Proc.MountInfo] = try Proc.mounts()
    if !parts.contains(where: { $0.target == volumes }) {
      let copy = try DetachedMount.clone(path: volumes, recursive: true)
      // As a peer of the mount below it, it would show every volume twice.
      try copy.set(MountPropagation.private)
      try copy.attach(to: try FileDescriptor.open(volumes, [.readOnly, .directory]))
    }
    try MountTree.share(volumes)
  }

  /// Undoes `share`, unless something is mounted below.
  func unshare() throws(SystemError) {
    let all: [Proc.MountInfo] = try Proc.mounts()
    guard all.contains(where: { $0.target == volumes }), !all.contains(where: { $0.target.hasPrefix(volumes + "/") })
    else { return }
    try MountTree.detach(volumes)
  }

  /// Removes a plugin's directory, unless it still has mount points. No task of the plugin may be running.
  func pruneBase(of plugin: String) {
    let base: String = base(of: plugin)

    for path in ["\(base)/\(Self.stagingName)", "\(base)/\(Self.targetsName)", base] {
      // It is missing if nothing was ever mounted, and not empty while a volume is.
      try? Files.removeDirectory(path)
    }
  }

  /// Removes what is left of a mount point, and the directories above it that this leaves empty.
  func prune(_ relativePath: String, of plugin: String) {
    var path: String = "\(base(of: plugin))/\(relativePath)"
    // That of a block device is a file.
    if let status = try? FileStatus.of(path, followLink: false), status.kind == .regular, status.size == 0 {
      try? Files.remove(path)
    }
    for _ in relativePath.split(atASCII: "/").dropFirst() {
      guard (try? Files.removeDirectory(path)) != nil else { return }
      path = Files.parent(of: path)
    }
  }
}
