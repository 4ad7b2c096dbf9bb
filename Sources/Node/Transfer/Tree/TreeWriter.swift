internal import CLoop
internal import CTransfer
internal import Glibc
internal import Linux
internal import Workload

/// Puts entries from elsewhere into a tree that nothing else changes. It follows no link and leaves the tree by no path.
struct TreeWriter {
  private static let writebackBytes: Int64 = 4 << 20

  private let tree: FileTree
  private let limit: Int64
  private var file: (content: FileContent, entry: ArchiveEntry)?
  /// The directories above the last entry. Each gets its mode and time when everything in it is there.
  private var directories: [ArchiveEntry] = []

  /// Of the finished files, without their holes.
  private(set) var storedBytes: Int64 = 0
  private(set) var writtenBytes: Int64 = 0
  private var writtenAtWriteback: Int64 = 0

  /// - Parameter limit: for `storedBytes`.
  init(_ tree: FileTree, limit: Int64 = .max) {
    self.tree = tree
    self.limit = limit
  }

  /// The last entry, if that is a file.
  var currentFile: FileContent? { file?.content }

  /// Finishes the last file, and makes or removes what an entry names.
  mutating func begin(_ entry: ArchiveEntry) throws {
    let path: TreePath = try confined(entry.place)
    try finish(upTo: path)

    let folder: OpenFile = try directory(at: path.parent)
    let name: TreePath = path.name
    let present: FileStatus.Kind? = (try? folder.descriptor.status(of: name))?.kind
    let isKept: Bool = entry.kind == .directory ? present == .directory : entry.kind == .patch && present == .regular
    guard isKept || path != .root else { throw ClientError.malformed("its root is no directory") }
    if present != nil, !isKept { try folder.removeTree(name) }

    switch entry.kind {
    case .directory:
      try folder.descriptor.ensureDirectory(name, permissions: 0o700).setPermissions(0o700)
      directories.append(entry)

    case .file, .patch:
      guard entry.size >= 0 else { throw ClientError.malformed("\(path) has a negative size") }
      let opened: OpenFile = try folder.open(
        name, entry.kind == .file ? [.readWrite, .create, .exclusive] : .readWrite)
      file = (FileContent(file: opened, size: entry.size), entry)

    case .link:
      try folder.descriptor.makeSymbolicLink(name, to: entry.link)
      try tree.applyMetadata(of: entry)

    case .pipe:
      try folder.call("mkfifo", on: name) { mkfifoat($0, $1, 0o600) }
      try tree.applyMetadata(of: entry)

    case .hardLink:
      let first: TreePath = try confined(entry.link)
      try tree.root.open(first.parent, .directory).call("link", on: first.name) { source, old in
        name.withPath { linkat(source, old, folder.descriptor.number, $0, 0) }
      }

    case .removal: break
    default: throw ClientError.malformed("\(path) is of an unknown kind")
    }
  }

  mutating func write(_ bytes: [UInt8], at offset: Int64) throws {
    let content: FileContent = try currentFile(holding: Int64(bytes.count), at: offset)
    writtenBytes += Int64(bytes.count)
    try requireWithinLimit(writtenBytes)
    try content.file.descriptor.writeAll(bytes, at: offset)

    // The disk then works during the transfer, and not only in `commit`, which also reports its errors.
    guard writtenBytes - writtenAtWriteback >= Self.writebackBytes else { return }
    writtenAtWriteback = writtenBytes
    _ = serai_start_writeback(content.file.descriptor.number)
  }

  func punchHole(of length: Int64, at offset: Int64) throws {
    let content: FileContent = try currentFile(holding: length, at: offset)
    let result: Int32 = serai_deallocate(content.file.descriptor.number, offset, length)
    guard result == -Errno.notSupported.rawValue else {
      try checked(result, "fallocate")
      return
    }

    for piece in FileContent.pieces(of: offset..<offset + length) where try !content.read(piece).isAllZeros {
      try content.file.descriptor.writeAll([UInt8](repeating: 0, count: piece.count), at: piece.lowerBound)
    }
  }

  /// Finishes everything, and makes it durable.
  mutating func commit() throws {
    try finish(upTo: nil)
    try tree.synchronize()
  }

  private mutating func finish(upTo next: TreePath?) throws {
    if let (content, entry) = file.take() {
      try content.file.descriptor.truncate(to: content.size)
      try tree.applyMetadata(of: entry)
      try content.forEachExtent { storedBytes += Int64($0.count) }
      try requireWithinLimit(storedBytes)
    }

    while let last = directories.last, next?.isBelow(last.place) != true {
      try tree.applyMetadata(of: directories.removeLast())
    }
  }

  /// A task's directory is no entry, and an archive need not list its directories.
  private func directory(at path: TreePath) throws(SystemError) -> OpenFile {
    do throws(SystemError) {
      return try tree.root.open(path, .directory)
    } catch {
      guard error.errno == .noSuchFile, path != .root else { throw error }
    }
    return OpenFile(try directory(at: path.parent).descriptor.ensureDirectory(path.name))
  }

  private func confined(_ path: TreePath) throws(ClientError) -> TreePath {
    guard tree.places.contains(where: path.stays) else { throw .malformed("an entry leads out of it: \(path)") }
    return path
  }

  private func currentFile(holding length: Int64, at offset: Int64) throws(ClientError) -> FileContent {
    guard let content = currentFile, offset >= 0, length >= 0, length <= content.size - offset else {
      throw .malformed("a file is longer than it was announced")
    }
    return content
  }

  private func requireWithinLimit(_ bytes: Int64) throws(ClientError) {
    guard bytes > limit else { return }
    throw ClientError(
      .invalid, "the data has more than the \(limit >> 20) MiB that ephemeral_disk allows: raise its size")
  }
}

extension ClientError {
  static func malformed(_ problem: String) -> ClientError { ClientError(.invalid, "the data is malformed: \(problem)") }
}

extension [UInt8] {
  /// Each byte equals the one before it, and the first is zero.
  var isAllZeros: Bool {
    withUnsafeBytes { bytes in
      guard let start = bytes.baseAddress, let first = bytes.first else { return true }
      return first == 0 && memcmp(start, start + 1, bytes.count - 1) == 0
    }
  }
}
