internal import FileTrees
internal import Glibc
public import Linux

/// Fills an empty directory with what a directory of the host holds at one moment. Blocks.
///
/// The host may change it meanwhile. So each pass redoes the directories that have changed since the one before, until a pass
/// finds none.
public final class SnapshotBuilder {
  /// How a snapshot is made. Paths are relative, and begin with "./".
  public struct Rules: Sendable {
    /// Files and directories that this user cannot read stay empty. Nil copies them all.
    public var reader: Account?
    /// Asked before each file. True ends the work with `cancelled`.
    public var isCancelled: @Sendable () -> Bool = { false }
    /// Directories and files that stay empty.
    public var omitted: [String] = []
    /// The limit for all copies together.
    public var mostCopiedBytes: UInt64 = .max
    /// The limit for the number of names.
    public var mostCopiedFiles: Int = SnapshotBuilder.mostFiles

    /// Copies everything.
    public init() {}
  }

  /// A directory as it was last read.
  private final class Directory {
    let path: String
    let exactPath: [UInt8]
    var status: FileStatus?
    var isOmitted: Bool = false
    var attributes: [String: [UInt8]] = [:]
    var copies: [(name: ExactPath, status: FileStatus, size: UInt64)] = []
    var children: [(name: ExactPath, directory: Directory)] = []

    init(_ exactPath: [UInt8]) {
      self.exactPath = exactPath
      path = String(decoding: exactPath, as: UTF8.self)
    }

    func path(of name: ExactPath) -> [UInt8] { exactPath + [UInt8(ascii: "/")] + name.utf8 }
  }

  /// The error after `Rules.isCancelled`.
  public static let cancelled: SystemError = .init("snapshot", "", .interrupted, advice: "the agent is stopping")

  private static let mostFiles: Int = 2_000_000
  private static let blockBytes: UInt64 = 4096
  private static let mostLevels: Int = 128
  /// A directory that never rests is taken as the last pass leaves it.
  private static let mostPasses: Int = 20
  /// Before Linux 6.13, all changes within a tick of the kernel's clock get the same time.
  private static let tickNanoseconds: Int64 = 11_000_000
  private static let securityLabel: String = "security.selinux"
  /// What a name gives that the host has just removed, or given to another kind of file.
  private static let signsOfChange: [Errno] = [.noSuchFile, .notDirectory, .tooManyLinks, .isDirectory]

  private let rules: Rules
  private let mountID: UInt64
  private var files: Int = 0
  private var countedBytes: UInt64 = 0
  private var copiedBytes: UInt64 = 0
  private var hasChanged: Bool = false
  private var manifest: SnapshotManifest = .init()

  private init(_ rules: Rules, mountID: UInt64) {
    self.rules = rules
    self.mountID = mountID
  }

  /// Makes the snapshot. Mount points in `source` become empty directories and files.
  public static func fill(_ target: OpenFile, from source: OpenFile, by rules: Rules) throws(SystemError)
    -> SnapshotManifest
  {
    let builder: SnapshotBuilder = .init(rules, mountID: try source.descriptor.status().mountID)
    let top: Directory = .init(Array(".".utf8))
    let dot: ExactPath = .init(".")
    try builder.count(dot, in: source.descriptor, at: top.path, level: 0)

    // Removes the ACLs that it may have inherited from the store. Not every file system has them.
    try? target.descriptor.setExtendedAttribute("system.posix_acl_default", to: [])
    try? target.descriptor.setExtendedAttribute("system.posix_acl_access", to: [])

    for _ in 0..<mostPasses {
      builder.hasChanged = false
      try builder.update(top, named: dot, from: source.descriptor, to: target.descriptor, level: 0)
      if !builder.hasChanged { break }
    }

    try builder.finish(top, named: dot, in: target.descriptor)
    return builder.manifest
  }

  /// Refuses a file or a directory that is too large, before anything is written.
  private func count(_ name: ExactPath, in parent: borrowing FileDescriptor, at path: String, level: Int)
    throws(SystemError)
  {
    // The host may have removed it. The copying reports every other error.
    guard let status = try? parent.status(of: name), !isOmitted(path, status) else { return }

    let isCopied = isReadable(name, in: parent, status)
    countedBytes = try adding(isCopied ? status.size : 0, to: countedBytes)

    guard status.kind == .directory, isCopied, level < Self.mostLevels,
      let directory = try? OpenFile(parent.open(beneath: name, [.readOnly, .directory]))
    else { return }

    let limit = rules.mostCopiedFiles
    let entries = try directory.descriptor.entries(limit: limit + 1)
    files += entries.count
    if files > limit { throw Self.exceeding("\(limit) files to copy") }

    for entry in entries where entry.kind != .symbolicLink {
      try count(entry.exactName, in: directory.descriptor, at: "\(path)/\(entry.name)", level: level + 1)
    }
  }

  private func adding(_ size: UInt64, to total: UInt64) throws(SystemError) -> UInt64 {
    let space: UInt64 = Self.space(for: size)
    guard space <= rules.mostCopiedBytes - total else {
      throw Self.exceeding("\(rules.mostCopiedBytes >> 20) MiB to copy")
    }
    return total + space
  }

  /// In whole blocks. An empty file counts as one, for its inode.
  private static func space(for size: UInt64) -> UInt64 { (size / blockBytes + 1) * blockBytes }

  private static func exceeding(_ limit: String) -> SystemError {
    SystemError("snapshot", "", Errno(rawValue: EFBIG), advice: "it has more than \(limit)")
  }

  private func isOmitted(_ path: String, _ status: FileStatus) -> Bool {
    status.mountID != mountID || rules.omitted.contains(path)
  }

  private func isReadable(_ name: ExactPath, in directory: borrowing FileDescriptor, _ status: FileStatus) -> Bool {
    guard let reader = rules.reader else { return true }
    return reader.mayHave([.read, .execute], to: name, in: directory, status: status)
  }

  /// One pass over a directory and all below it.
  private func update(
    _ directory: Directory, named name: ExactPath, from sourceParent: borrowing FileDescriptor,
    to targetParent: borrowing FileDescriptor, level: Int
  ) throws(SystemError) {
    guard level < Self.mostLevels else { throw Self.exceeding("\(Self.mostLevels) levels") }

    let target: FileDescriptor = try targetParent.ensureDirectory(name, permissions: 0o700)
    if directory.isOmitted { return }

    let source: FileDescriptor = try sourceParent.open(beneath: name, [.readOnly, .directory])
    if !isCurrent(directory, source) { try read(directory, from: source, to: target) }

    for child in directory.children {
      do throws(SystemError) {
        try update(child.directory, named: child.name, from: source, to: target, level: level + 1)
      } catch {
        try tolerateChange(error)
      }
    }
  }

  private func tolerateChange(_ error: SystemError) throws(SystemError) {
    guard Self.signsOfChange.contains(error.errno) else { throw error }
    hasChanged = true
  }

  private func isCurrent(_ directory: Directory, _ source: borrowing FileDescriptor) -> Bool {
    guard let known = directory.status else { return false }

    for copy in directory.copies where (try? source.status(of: copy.name)) != copy.status { return false }
    return (try? source.status()) == known
  }

  /// Replaces the files of one directory. Its subdirectories keep what they have, unless the host has removed them.
  private func read(
    _ directory: Directory, from source: borrowing FileDescriptor, to target: borrowing FileDescriptor
  ) throws(SystemError) {
    hasChanged = true
    var earlier: [ExactPath: Directory] = [:]
    if directory.status != nil {
      for child in directory.children { earlier[child.name] = child.directory }
      for entry in try target.entries() where earlier[entry.exactName] == nil { try target.remove(entry.exactName) }
      for copy in directory.copies { copiedBytes -= Self.space(for: copy.size) }
    }

    let ownStatus = try Self.settledStatus(of: source)
    directory.status = ownStatus
    directory.attributes = Self.attributes(of: source)
    directory.copies = []

    let entries: [DirectoryEntry] = try isReadable(ExactPath("."), in: source, ownStatus) ? source.entries() : []
    var others: [(name: ExactPath, status: FileStatus)] = []
    directory.children = []
    for entry in entries {
      let name: ExactPath = entry.exactName
      do throws(SystemError) {
        let status: FileStatus = try source.status(of: name)
        if status.kind == .directory {
          add(earlier.removeValue(forKey: name), named: name, status, to: directory)
        } else {
          others.append((name, status))
        }
      } catch {
        try tolerateChange(error)
      }
    }

    // First, because a file may have taken the name.
    for name in earlier.keys { try Files.removeTree("/proc/self/fd/\(target.number)/\(name.description)") }

    if others.isEmpty { return }
    let writer = try Self.writer(in: target)
    for file in others {
      do throws(SystemError) {
        try addFile(file.name, file.status, of: directory, from: source, with: writer)
      } catch {
        try tolerateChange(error)
      }
    }
  }

  private func add(_ known: Directory?, named name: ExactPath, _ status: FileStatus, to parent: Directory) {
    let child: Directory = known ?? Directory(parent.path(of: name))
    child.isOmitted = isOmitted(child.path, status)
    if child.isOmitted { child.status = status }
    parent.children.append((name, child))
  }

  private static func writer(in directory: borrowing FileDescriptor) throws(SystemError) -> TreeWriter {
    var rules = TreeWriter.Rules()
    // `set` comes afterwards, and knows which attributes are required.
    rules.excusesAttribute = { _ in true }
    return TreeWriter(root: OpenFile(try directory.open(beneath: ".", [.readOnly, .directory])), rules: rules)
  }

  private func addFile(
    _ name: ExactPath, _ status: FileStatus, of directory: Directory, from source: borrowing FileDescriptor,
    with writer: TreeWriter
  ) throws(SystemError) {
    let path = TreePath(bytes: name.utf8)
    if isOmitted("\(directory.path)/\(name)", status) {
      _ = try writer.makeFile(path)
      return
    }

    if rules.isCancelled() { throw Self.cancelled }
    switch status.kind {
    case .regular: break
    case .fifo: return try writer.makePipe(path, FileMetadata(status))
    case .symbolicLink:
      // Most names in /etc are links of root's, and a new link is root's already.
      var metadata = FileMetadata(status)
      if status.uid == 0 && status.gid == 0 { metadata.owner = nil }
      return try writer.makeSymbolicLink(path, to: try source.readExactLink(name).utf8, metadata)
    // A task cannot open a device here, and a socket is of no use without its server.
    default: return
    }

    let original = OpenFile(try source.open(beneath: name, [.readOnly, .nonBlocking, .noControllingTerminal]))
    let current: FileStatus = try Self.settledStatus(of: original.descriptor)
    guard current.kind == .regular else { return }

    let isCopied = isReadable(name, in: source, current)
    let size = isCopied ? current.size : 0
    copiedBytes = try adding(size, to: copiedBytes)
    directory.copies.append((name, current, size))

    let copy: OpenFile
    if isCopied {
      copy = try writer.copyFile(original, to: path)
    } else {
      // The name stays, so that the task gets the same error as on the host.
      copy = try writer.makeFile(path)
      try writer.apply(FileMetadata(current), to: copy)
    }
    try Self.set(Self.attributes(of: original.descriptor), on: copy.descriptor)
  }

  /// A status that every change after this call alters.
  private static func settledStatus(of file: borrowing FileDescriptor) throws(SystemError) -> FileStatus {
    let status: FileStatus = try file.status()
    let age: Int64 = Clock.realtimeNanoseconds &- status.changedNanoseconds

    // A second change in the same tick would leave the status as it is. Nothing announces the next tick, so it is waited out.
    if age >= 0 && age < tickNanoseconds { Clock.sleep(nanoseconds: tickNanoseconds - age) }
    return status
  }

  private static func attributes(of file: borrowing FileDescriptor) -> [String: [UInt8]] {
    var found: [String: [UInt8]] = [:]
    for name in (try? file.extendedAttributeNames()) ?? [] {
      guard name == securityLabel || FileDescriptor.isPortable(attribute: name) else { continue }
      found[name] = try? file.extendedAttribute(name)
    }
    return found
  }

  private static func set(_ attributes: [String: [UInt8]], on file: borrowing FileDescriptor) throws(SystemError) {
    for (name, value) in attributes {
      do throws(SystemError) { try file.setExtendedAttribute(name, to: value) } catch {
        // Without its ACL, a file may be open to a user whom the host keeps out.
        if name == "system.posix_acl_access" { throw error }
      }
    }
  }

  /// Gives the directories their owners, modes and times, and lists them. This comes last, so that no file inherits an ACL.
  private func finish(_ directory: Directory, named name: ExactPath, in parent: borrowing FileDescriptor)
    throws(SystemError)
  {
    guard let status = directory.status else { return }
    if !directory.isOmitted { manifest.append(ExactPath(bytes: directory.exactPath), status) }
    for copy in directory.copies { manifest.append(ExactPath(bytes: directory.path(of: copy.name)), copy.status) }

    let target: FileDescriptor = try parent.open(beneath: name, [.readOnly, .directory])
    for child in directory.children { try finish(child.directory, named: child.name, in: target) }

    try Self.writer(in: target).makeDirectory(.root, FileMetadata(status))
    try Self.set(directory.attributes, on: target)
  }
}
