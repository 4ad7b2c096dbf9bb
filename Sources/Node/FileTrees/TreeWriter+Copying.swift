internal import CHostFiles
internal import Glibc
package import Linux

extension TreeWriter {
  private static let hole: [UInt8] = Array(repeating: 0, count: 128 << 10)

  /// Copies what is in a directory, with metadata, hard links and holes, over what an interrupted copy has left.
  /// - Parameter includingTop: whether `target` itself gets the metadata of `source`.
  package static func copy(
    _ source: borrowing FileDescriptor, to target: borrowing FileDescriptor, includingTop: Bool = true
  ) throws(SystemError) {
    let original = OpenFile(try source.open(beneath: ".", .directory))
    let top = OpenFile(try target.open(beneath: ".", .directory))

    var rules = Rules()
    rules.isShared = true
    // Not every file system takes every attribute.
    rules.excusesAttribute = { _ in true }
    rules.removesOtherAttributes = true
    try TreeWriter(root: top, rules: rules).copyEntries(of: original)

    // The top was there before, and keeps what the operator has set on it.
    rules.removesOtherAttributes = false
    if includingTop { try TreeWriter(root: top, rules: rules).makeDirectory(.root, try FileMetadata(of: original)) }
  }

  /// Creates a copy of an open regular file, with its metadata, by reflink where possible.
  @discardableResult
  package func copyFile(_ source: OpenFile, to path: TreePath) throws(SystemError) -> OpenFile {
    let copy = try makeFile(path)
    if !serai_reflink(source.descriptor.number, copy.descriptor.number) { try copyBytes(of: source, to: copy) }

    try apply(try FileMetadata(of: source), to: copy)
    return copy
  }

  /// Long runs of zeros become holes.
  private func copyBytes(of source: OpenFile, to copy: OpenFile) throws(SystemError) {
    var size: Int64 = 0
    var isHole = false

    while case let bytes = try source.descriptor.read(upTo: Self.hole.count, at: size), !bytes.isEmpty {
      isHole = bytes.count == Self.hole.count && memcmp(bytes, Self.hole, bytes.count) == 0
      if !isHole { try copy.descriptor.writeAll(bytes, at: size) }
      size += Int64(bytes.count)
    }

    if isHole { try copy.descriptor.truncate(to: size) }
  }

  private func copyEntries(of source: OpenFile) throws(SystemError) {
    var walk = TreeWalk(source)
    var links = HardLinks()

    while let entry = try walk.next() {
      let path = entry.path
      if path == .root { continue }
      // A file system without hard links gets another copy.
      if let first = try links.earlierPath(of: entry), (try? makeHardLink(path, to: first)) != nil { continue }

      switch entry.status.kind {
      case .directory: try makeDirectory(path, try FileMetadata(of: try entry.handle.open(.root, .directory)))
      case .regular: try copyFile(try source.open(path, .nonBlocking), to: path)
      case .fifo: try makePipe(path, try FileMetadata(of: try source.open(path, .nonBlocking)))
      case .symbolicLink:
        try makeSymbolicLink(path, to: try entry.handle.descriptor.readExactLink("").utf8, FileMetadata(entry.status))
      // Devices cannot be opened in a volume, and a socket is of no use without its server.
      default: break
      }
    }
    try finish()
  }
}
