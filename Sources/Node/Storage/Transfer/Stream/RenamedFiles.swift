internal import Codec
internal import FileTrees
internal import Linux

/// The large files that have got another name in their directory since the last pass. PostgreSQL recycles hundreds of megabytes
/// of its log that way when it stops, which would be sent again during the downtime.
///
/// The receiver renames its copies before the pass compares them as usual. So a wrong guess costs time, and no data.
struct RenamedFiles {
  /// The large files of a pass, by their inodes.
  struct Candidates: Sendable {
    private static let fewestBytes: Int64 = 1 << 20
    private static let mostFiles: Int = 16_384

    fileprivate var paths: [UInt64: TreePath] = [:]

    mutating func note(_ member: TreeMember) {
      guard let stamp = member.stamp, member.entry.size >= Self.fewestBytes, paths.count < Self.mostFiles else {
        return
      }
      paths[stamp.inode.value] = member.entry.place
    }
  }

  /// Enough for 4 GiB of files. What is beyond is sent again.
  private static let mostChecksumBytes: Int = 8 << 20

  /// By the old path.
  private var newPaths: [TreePath: TreePath] = [:]

  init(among candidates: Candidates, in tree: FileTree) {
    func inode(at path: TreePath) -> UInt64? { try? tree.root.open(path, .path).descriptor.status().inode }

    let gone: [UInt64: TreePath] = candidates.paths.filter { inode(at: $0.value) != $0.key }
    for directory in Set(gone.values.map(\.parent)) {
      // A directory that is gone has no renamed files.
      try? tree.root.open(directory, .directory).descriptor.visitEntries { entry in
        let path: TreePath = directory.appending(Array(entry.exactName.utf8))
        if let number = inode(at: path), let old = gone[number], old.parent == directory { newPaths[old] = path }
        return true
      }
    }
  }

  var isEmpty: Bool { newPaths.isEmpty }

  /// Writes the listing that the receiver has after the renames.
  /// - Returns: the entries that make them.
  mutating func apply(to listing: ScratchFile, into result: ScratchFile) async throws -> [ArchiveEntry] {
    let pieces: [TreePath: [ArchiveEntry]] = try await survey(listing)
    var arriving: ArraySlice<(key: TreePath, value: TreePath)> = newPaths.sorted { $0.value < $1.value }[...]
    var input: EntryReader = .init(listing.rewound())
    var output: ChannelWriter = .init(result)

    while true {
      let listed: ArchiveEntry? = try await input.next()
      while let (old, new) = arriving.first, listed.map({ new < $0.place }) ?? true {
        arriving.removeFirst()
        for entry in [ArchiveEntry(.file, new)] + pieces[old, default: []] { try await output.add(entry) }
      }
      guard let listed else { break }

      let stays: Bool = newPaths[listed.place] == nil
      if stays { try await output.add(listed) }
      while let piece = try await input.next(if: { $0.kind == .checksums }) {
        if stays { try await output.add(piece) }
      }
    }

    try await output.add(ArchiveEntry(.end))
    try await output.flush()

    return newPaths.flatMap { old, new -> [ArchiveEntry] in
      var link: ArchiveEntry = .init(.hardLink, new)
      link.link = old
      return [link, ArchiveEntry(.removal, old)]
    }
  }

  /// Drops the renames to a name that the receiver has in use.
  /// - Returns: the checksums of the files, by their old paths.
  private mutating func survey(_ listing: ScratchFile) async throws -> [TreePath: [ArchiveEntry]] {
    var free: Set<TreePath> = Set(newPaths.values)
    var pieces: [TreePath: [ArchiveEntry]] = [:]
    var bytes: Int = 0
    var input: EntryReader = .init(listing.rewound())

    while let path = try await input.next()?.place {
      free.remove(path)
      while let piece = try await input.next(if: { $0.kind == .checksums }) {
        guard newPaths[path] != nil, bytes < Self.mostChecksumBytes else { continue }
        pieces[path, default: []].append(piece)
        bytes += piece.checksums.bytes.count
      }
    }

    newPaths = newPaths.filter { free.contains($0.value) }
    return pieces
  }
}
