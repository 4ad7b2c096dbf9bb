internal import Linux

/// Visits a directory tree, parents first, without following links.
struct DirectoryWalk {
  /// Gets an entry, its size, and the directory that holds it.
  typealias Visitor = (TreeEntry, UInt64, OpenFile) throws(ArtifactError) -> Void

  let context: FetchContext

  /// Each level keeps a descriptor open.
  private static let maximumDepth: Int = 128

  func run(_ directory: OpenFile, at path: EntryPath = EntryPath(""), visit: Visitor) throws(ArtifactError) {
    guard path.components.count < Self.maximumDepth else {
      throw context.refusal("its directories are nested more than \(Self.maximumDepth) deep")
    }
    // A descriptor of its own, because listing moves the offset.
    let entries = try context.system { () throws(SystemError) in
      try directory.descriptor.open(beneath: ".", [.readOnly, .directory]).entries()
    }
    for name in entries.map(\.exactName) {
      // A running clone renames its temporary files.
      guard let status = try status(of: name, in: directory) else { continue }
      var entry = TreeEntry(
        path: EntryPath(components: path.components + [name.utf8]), kind: .other,
        permissions: status.permissions & 0o777)
      switch status.kind {
      case .regular?: entry.kind = .file
      case .directory?: entry.kind = .directory
      case .symbolicLink?:
        let target = try context.system { () throws(SystemError) in try directory.descriptor.readExactLink(name) }
        entry.kind = .symbolicLink(target.utf8)
      default: break
      }
      try visit(entry, status.size, directory)
      guard status.kind == .directory else { continue }
      let inner = try context.system { () throws(SystemError) in
        OpenFile(try directory.descriptor.open(beneath: name, [.readOnly, .directory]))
      }
      try run(inner, at: entry.path, visit: visit)
    }
  }

  private func status(of name: ExactPath, in directory: OpenFile) throws(ArtifactError) -> FileStatus? {
    do throws(SystemError) {
      return try directory.descriptor.status(of: name)
    } catch {
      guard error.errno == .noSuchFile else { throw ArtifactError(error, context.what) }
      return nil
    }
  }
}
