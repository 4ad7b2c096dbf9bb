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

  /// Holes are not read, because a file may have terabytes of them. Long runs of zeros become holes too.
  private func copyBytes(of source: OpenFile, to copy: OpenFile) throws(SystemError) {
    var offset: Int64 = 0

    while let extent = try source.descriptor.extent(from: offset) {
      offset = extent.lowerBound

      while offset < extent.upperBound {
        let wanted = min(Self.hole.count, Int(extent.upperBound - offset))
        let bytes = try source.descriptor.read(upTo: wanted, at: offset)
        if memcmp(bytes, Self.hole, bytes.count) != 0 { try copy.descriptor.writeAll(bytes, at: offset) }

        // Nothing is left to read if the file has been cut meanwhile.
        offset = bytes.isEmpty ? extent.upperBound : offset + Int64(bytes.count)
      }
    }

    try copy.descriptor.truncate(to: Int64(clamping: try source.descriptor.status().size))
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
