internal import FileTrees
internal import Linux

extension FetchContext {
  /// Visits all that is below a directory, parents first, without following links.
  func walk(_ directory: OpenFile, visit: (TreeEntry, FileStatus) throws(ArtifactError) -> Void) throws(ArtifactError) {
    var walk = TreeWalk(directory)

    while let found = try system({ () throws(SystemError) in try walk.next() }) {
      if found.path == .root { continue }

      var entry = TreeEntry(
        path: EntryPath(bytes: found.path.bytes), kind: .other, permissions: found.status.permissions & 0o777)
      switch found.status.kind {
      case .regular: entry.kind = .file
      case .directory: entry.kind = .directory
      case .symbolicLink:
        let target = try system { () throws(SystemError) in try found.handle.descriptor.readExactLink("") }
        entry.kind = .symbolicLink(target.utf8)
      default: break
      }
      try visit(entry, found.status)
    }
  }

  /// Opens a file that a walk of this directory has found.
  func open(_ entry: TreeEntry, in directory: OpenFile) throws(ArtifactError) -> OpenFile {
    try system { () throws(SystemError) in try directory.open(entry.path.inTree, .nonBlocking) }
  }
}
