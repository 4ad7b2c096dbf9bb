internal import CLoop
internal import CTransfer
internal import FileTrees
internal import Glibc
internal import Linux
internal import Workload

/// Passes entries from elsewhere to a `TreeWriter`, and holds them to the places and the size that the tree may have.
struct IncomingTree {
  private static let writebackBytes: Int64 = 4 << 20

  private let tree: FileTree
  private let writer: TreeWriter
  private let limit: Int64
  private var file: (content: FileContent, entry: ArchiveEntry)?

  /// Of the finished files, without their holes.
  private(set) var storedBytes: Int64 = 0
  private(set) var writtenBytes: Int64 = 0
  private var writtenAtWriteback: Int64 = 0

  /// - Parameter limit: for `storedBytes`.
  init(_ tree: FileTree, limit: Int64 = .max) {
    self.tree = tree
    self.limit = limit
    writer = tree.makeWriter()
  }

  /// The last entry, if that is a file.
  var currentFile: FileContent? { file?.content }

  /// Finishes the last file, and makes or removes what an entry names.
  mutating func begin(_ entry: ArchiveEntry) throws {
    let path: TreePath = try confined(entry.place)
    try finishFile()
    guard entry.kind == .directory || path != .root else { throw ClientError.malformed("its root is no directory") }

    switch entry.kind {
    case .file, .patch:
      guard entry.size >= 0 else { throw ClientError.malformed("\(path) has a negative size") }
      let opened = try entry.kind == .file ? writer.makeFile(path) : writer.reopenFile(path)
      file = (FileContent(file: opened, size: entry.size), entry)

    case .directory: try writer.makeDirectory(path, tree.metadata(of: entry))
    case .link: try writer.makeSymbolicLink(path, to: entry.link.bytes, tree.metadata(of: entry))
    case .pipe: try writer.makePipe(path, tree.metadata(of: entry))
    case .hardLink: try writer.makeHardLink(path, to: try confined(entry.link))
    case .removal: try writer.remove(path)
    default: throw ClientError.malformed("\(path) is of an unknown kind")
    }
  }

  /// Finishes the last file, and gives the file at this path of another tree a name here.
  mutating func share(_ path: TreePath, with other: FileTree) throws {
    try finishFile()
    try writer.makeHardLink(try confined(path), to: path, in: other.root)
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
    try finishFile()
    try writer.finish()
    if !tree.isTemporary { try tree.synchronize() }
  }

  private mutating func finishFile() throws {
    guard let (content, entry) = file.take() else { return }

    try content.file.descriptor.truncate(to: content.size)
    try writer.apply(tree.metadata(of: entry), to: content.file)
    try content.forEachExtent { storedBytes += Int64($0.count) }
    try requireWithinLimit(storedBytes)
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
      .invalid, "the data has more than \(limit >> 20) MiB, and does not fit its ephemeral_disk: raise its size")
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
