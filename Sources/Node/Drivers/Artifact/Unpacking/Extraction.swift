internal import Linux

/// One entry of an archive, a repository or a bucket.
struct TreeEntry {
  enum Kind {
    case file, directory, other
    case symbolicLink([UInt8])
    /// The same file as an earlier entry.
    case hardLink(EntryPath)
  }

  var path: EntryPath
  var kind: Kind
  var permissions: UInt32
  /// When it was last changed; nil for the time at which it is written.
  var modifiedNanoseconds: Int64?
}

/// Picks the wanted entries of a tree and passes them to the destination, within the node's limits.
struct Extraction {
  /// Takes the next bytes of a file.
  typealias Sink = ([UInt8]) throws(ArtifactError) -> Void

  private let directory: ArtifactDirectory
  private let context: FetchContext
  /// The part of the tree that is wanted.
  private let root: EntryPath
  /// With `mode = "file"`, the name that the tree's only file gets.
  private let onlyFile: EntryPath?
  private let maximumEntries: Int
  private var entryCount: Int = 0
  private var bytesLeft: Int64

  init(
    into directory: ArtifactDirectory, root: EntryPath, onlyFile: EntryPath?, maximumEntries: Int,
    _ context: FetchContext
  ) {
    self.directory = directory
    self.context = context
    self.root = root
    self.onlyFile = onlyFile
    self.maximumEntries = maximumEntries
    bytesLeft = context.limits.unpackedBytes
  }

  /// Writes an entry if it is wanted.
  /// - Parameter content: called for a wanted file, to pass its bytes to the sink.
  /// - Throws: `.refused` for an entry over the limits or one that leads out of the tree.
  mutating func add(_ entry: TreeEntry, content: (Sink) throws(ArtifactError) -> Void) throws(ArtifactError) {
    try context.checkCancellation()
    guard let path = try destination(of: entry) else { return }
    entryCount += 1
    guard entryCount <= maximumEntries else {
      throw context.refusal("it has more than \(maximumEntries) entries: raise decompression_file_count_limit")
    }
    switch entry.kind {
    case .directory: try directory.makeDirectory(path, as: entry, context.what)
    case .file: try write(path, as: entry, content)
    case .symbolicLink(let target):
      guard Self.isAcceptable(link: entry.path, to: target) else {
        throw context.refusal(
          "its link \"\(entry.path)\" leads out of it, to \"\(String(decoding: target, as: UTF8.self))\"")
      }
      try directory.makeLink(path, to: target, context.what)
    case .hardLink(let target):
      guard !target.leavesRoot, let source = target.relative(to: root), !source.isEmpty else {
        throw context.refusal("its entry \"\(entry.path)\" is a hard link to \"\(target)\", which was not asked for")
      }
      let original = try directory.openFile(source, context.what)
      try write(path, as: entry) { [context] sink throws(ArtifactError) in try context.read(original, into: sink) }
    case .other: throw context.refusal("its entry \"\(entry.path)\" is neither a file, a directory nor a link")
    }
  }

  /// Call after the last entry.
  func finish() throws(ArtifactError) {
    try directory.finishTree(context.what)
    if onlyFile != nil, entryCount == 0 { throw context.refusal("mode = \"file\" asks for one file and it has none") }
  }

  /// Whether a link is made. An absolute one is, because the task resolves it in its own root; a relative one must stay in
  /// the tree.
  static func isAcceptable(link path: EntryPath, to target: [UInt8]) -> Bool {
    guard let first = target.first else { return false }
    if first == UInt8(ascii: "/") { return true }
    var depth = path.components.count - 1
    for component in EntryPath(bytes: target).components {
      depth += component == EntryPath.parent ? -1 : 1
      if depth < 0 { return false }
    }
    return true
  }

  /// Where an entry goes; nil for one that is not wanted.
  private func destination(of entry: TreeEntry) throws(ArtifactError) -> EntryPath? {
    guard !entry.path.leavesRoot else { throw context.refusal("its entry \"\(entry.path)\" leads out of it") }
    guard let path = entry.path.relative(to: root), !entry.path.isEmpty else { return nil }
    if case .directory = entry.kind { return path.isEmpty || onlyFile != nil ? nil : path }
    // Where the part behind // names a file, that file keeps its name.
    guard let onlyFile else { return path.isEmpty ? entry.path.name : path }
    guard case .file = entry.kind, entryCount == 0 else {
      if entryCount > 0 { directory.remove(onlyFile) }
      throw context.refusal(
        "mode = \"file\" asks for one file and it has more: pick one with //, or set options.archive = false")
    }
    return onlyFile
  }

  private mutating func write(
    _ path: EntryPath, as entry: TreeEntry, _ content: (Sink) throws(ArtifactError) -> Void
  ) throws(ArtifactError) {
    let file = try directory.makeFile(path, context.what)
    let context = context
    var left = bytesLeft
    do throws(ArtifactError) {
      try content { bytes throws(ArtifactError) in
        left -= Int64(bytes.count)
        guard left >= 0 else { throw context.tooLarge(context.limits.unpackedBytes, isUnpacked: true) }
        try context.append(bytes, to: file)
      }
    } catch {
      directory.remove(path)
      throw error
    }
    bytesLeft = left
    try directory.finish(file, as: entry, context.what)
  }
}
