/// Writes a tree as a tar archive.
package struct TarExport {
  /// An import holds the map of a sparse file in memory, so it must fit into `ArchiveStream.tarMemory`.
  static let mostExtents: Int = 250_000

  private var output: ChannelWriter

  package init(to channel: any ByteSink) { output = ChannelWriter(channel) }

  /// - Parameter check: called before each piece of a file, and can end the export.
  package mutating func add(_ tree: FileTree, check: () throws -> Void = {}) async throws {
    var walk: TreeReader = .init(tree)
    while let member = try walk.next() { try await add(member, check: check) }
  }

  package mutating func add(_ snapshot: TreeSnapshot) async throws {
    try await snapshot.forEachMember { try await add($0) }
  }

  /// Marks the archive as whole. An import refuses one without this mark.
  package mutating func finish() async throws {
    try await output.add(bytes: [UInt8](repeating: 0, count: 2 * PaxHeader.blockBytes))
    try await output.flush()
  }

  private mutating func add(_ member: TreeMember, check: () throws -> Void = {}) async throws {
    if member.entry.kind == .other { return }

    let extents = try member.content?.extents(atMost: Self.mostExtents) ?? []
    try await output.add(bytes: PaxHeader(member.entry, extents: extents).bytes)
    guard let content = member.content else { return }

    for extent in extents {
      for piece in FileContent.pieces(of: extent) {
        try check()
        try await output.add(bytes: try content.read(piece))
      }
    }
    try await output.add(bytes: PaxHeader.padding(after: extents.reduce(0) { $0 + $1.count }))
  }
}
