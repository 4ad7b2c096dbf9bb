package import Linux

/// This host's side of copying a file or a directory as a tar stream. Its calls block.
package struct TreeCopy: Sendable {
  private let context: FetchContext
  private let warn: @Sendable (String) -> Void

  /// - Parameters:
  ///   - what: how messages name what is copied.
  ///   - warn: told of each entry that is left out.
  package init(of what: String, warn: @escaping @Sendable (String) -> Void) {
    var limits: ArtifactLimits = ArtifactLimits()
    limits.unpackedBytes = .max
    context = FetchContext(what: what, limits: limits, isInsecure: false, isCancelled: { false })
    self.warn = warn
  }

  /// Writes an archive of an open file or directory. Links in it stay links.
  /// - Parameter name: what it is called in the archive; empty for a directory's entries alone.
  package func pack(_ source: OpenFile, as name: EntryPath, to stream: OpenFile) throws(ArtifactError) {
    let writer: ArchiveWriter = try ArchiveWriter(stream, context)
    let status: FileStatus = try context.system { () throws(SystemError) in try source.descriptor.status() }
    if !name.isEmpty { try writer.add(name, status) }
    if status.kind == .directory {
      try context.walk(source) { entry, status throws(ArtifactError) in
        let path = EntryPath(components: name.components + entry.path.components)
        switch entry.kind {
        case .directory: try writer.add(path, status)
        case .symbolicLink(let target): try writer.add(path, status, linkTo: ExactPath(bytes: target))
        case .file:
          let file = try context.open(entry, in: source)
          try writer.add(path, status)
          try context.read(file, into: writer.write)
        case .other, .hardLink: warn("Left out \"\(path)\": it is neither a file, a directory nor a link")
        }
      }
    } else {
      try context.read(source, into: writer.write)
    }
    try writer.finish()
  }

  /// Unpacks an archive that nobody vouches for. Nothing but `name` in `folder` is written, and no link is followed.
  /// - Parameters:
  ///   - root: what was asked for, as the archive calls it. An entry elsewhere is an error.
  ///   - name: what `root` is called here; empty to put its entries into `folder`.
  package func unpack(_ stream: OpenFile, root: EntryPath, as name: EntryPath, in folder: String) throws(ArtifactError)
  {
    func renamed(_ path: EntryPath) throws(ArtifactError) -> EntryPath {
      guard !path.leavesRoot, let rest = path.relative(to: root) else {
        throw context.refusal("its archive names \"\(path)\", which was not asked for")
      }
      return EntryPath(components: name.components + rest.components)
    }
    // The dot lets the user's own folder be a link.
    let directory = try ArtifactDirectory(EntryPath(""), in: folder + "/.", owner: nil, marksPrograms: false)
    var writer = Extraction(into: directory, root: EntryPath(""), onlyFile: nil, maximumEntries: .max, context)
    let reader: ArchiveReader = try ArchiveReader(stream, context)
    let partial: [UInt8] = Array(".serai-\(UInt32.random(in: 0 ... .max)).part".utf8)
    while var entry = try reader.next() {
      let inside: EntryPath = entry.path.relative(to: root) ?? entry.path
      entry.path = try renamed(entry.path)
      // The task does not decide who else may write on this host.
      entry.permissions &= 0o755
      switch entry.kind {
      case .hardLink(let target): entry.kind = .hardLink(try renamed(target))
      case .symbolicLink where inside.isEmpty:
        throw context.refusal("it is a link: name what it points to, or end a directory's path with \"/.\"")
      case .symbolicLink(let target) where !Self.staysInside(link: inside, to: target):
        warn("Left out \"\(entry.path)\": it is a link that leads out of what is copied")
        continue
      case .other:
        warn("Left out \"\(entry.path)\": it is neither a file, a directory nor a link")
        continue
      default: break
      }
      // A file takes the place of another only when it is whole.
      let path: EntryPath = entry.path
      if case .file = entry.kind, directory.has(path) {
        entry.path = EntryPath(components: path.directory.components + [partial])
      }
      try writer.add(entry) { sink throws(ArtifactError) in try reader.read(into: sink) }
      if entry.path != path { try directory.replace(path, bySibling: entry.path, context.what) }
    }
    try writer.finish()
    // The sender pads the archive behind its last entry.
    try context.read(stream) { _ in }
  }

  /// ".." is allowed only at the start: behind a name, which may be another link, it can lead anywhere.
  private static func staysInside(link path: EntryPath, to target: [UInt8]) -> Bool {
    target.first != UInt8(ascii: "/") && Extraction.isAcceptable(link: path, to: target)
      && !EntryPath(bytes: target).components.drop { $0 == EntryPath.parent }.contains(EntryPath.parent)
  }
}
