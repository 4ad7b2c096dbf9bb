internal import Codec
internal import FileTrees
internal import Linux

/// A name in a tree, with the content if it is a file.
struct TreeMember {
  var entry: ArchiveEntry
  var content: FileContent?
  /// Of a file, from before anything else of it was read.
  var stamp: FileStamp?
}

/// Turns the files of a tree into entries, in the order of their paths. Tasks may change the tree meanwhile.
struct TreeReader {
  private let copiedKinds: [FileStatus.Kind?]
  private var walk: TreeWalk
  private var hardLinks: HardLinks = .init()

  init(_ tree: FileTree) {
    copiedKinds = [.regular, .directory, .symbolicLink] + (tree.isVolume ? [.fifo] : [])
    walk = TreeWalk(tree.root, places: tree.places)
  }

  /// It boxes typed errors, which Swift 6.3 cannot optimise within an asynchronous caller.
  @inline(never) mutating func next() throws -> TreeMember? {
    try Task.checkCancellation()
    guard let found = try walk.next() else { return nil }
    let handle = found.handle
    let status = found.status
    defer { withExtendedLifetime(handle) {} }

    var entry: ArchiveEntry = .init(.other, found.path)
    guard copiedKinds.contains(status.kind) else { return TreeMember(entry: entry) }

    entry.permissions = Int(status.permissions)
    entry.uid = Int(status.uid)
    entry.gid = Int(status.gid)
    entry.modified = min(max(status.modifiedNanoseconds, -OutsideNumbers.largest), OutsideNumbers.largest)

    if let first = try hardLinks.earlierPath(of: found) {
      entry.kind = .hardLink
      entry.link = first
      return TreeMember(entry: entry)
    }

    switch status.kind {
    case .regular:
      // By its name it could be a device by now.
      let file: OpenFile = .init(try .open(handle.procPath, .nonBlocking))
      entry.kind = .file
      entry.size = Int64(clamping: status.size)
      entry.attributes = try Self.attributes(of: file)
      return TreeMember(entry: entry, content: FileContent(file: file, size: entry.size), stamp: FileStamp(status))

    case .directory, .fifo:
      entry.kind = status.kind == .fifo ? .pipe : .directory
      entry.attributes = try Self.attributes(of: handle)

    case .symbolicLink:
      entry.kind = .link
      entry.link = TreePath(bytes: try handle.descriptor.readExactLink("").utf8)

    default: break
    }
    return TreeMember(entry: entry)
  }

  private static func attributes(of file: OpenFile) throws -> [ArchiveEntry.Attribute] {
    try ExtendedAttribute.all(of: file).map { ArchiveEntry.Attribute($0) }
  }
}
