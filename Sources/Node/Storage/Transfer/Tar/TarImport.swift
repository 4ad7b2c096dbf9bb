internal import Artifact
internal import Async
internal import Codec
internal import Drivers
internal import FileTrees
internal import Glibc
internal import Images
internal import Isolation
internal import Linux
internal import Workload

/// Fills an empty volume from a tar archive, which may be compressed.
///
/// The archive is unpacked into a directory of the volume, and moved up when it is whole and durable. So a failure deletes
/// nothing but the content of that directory, which stays as the sign that the volume must not be used. So it does after a crash.
package struct TarImport: Sendable {
  package static let stagingName: String = ".serai-import"
  private static let ignoredNames: [String] = [stagingName, "lost+found"]
  private static let namesInRound: Int = 4096

  private let volume: FileTree

  /// - Throws: `.conflict` if the volume is not empty.
  package init(into volume: FileTree) throws {
    self.volume = volume

    let names: [String] = try volume.root.descriptor.entries(limit: Self.ignoredNames.count + 1).map(\.name)
    if let name = names.first(where: { !Self.ignoredNames.contains($0) }) {
      throw ClientError(.conflict, "it is not empty: it has \"\(name)\". Import into a new volume")
    }
  }

  package func run(from channel: any ByteSource) async throws {
    let name: TreePath = .init(Self.stagingName)
    let staging: FileTree = .init(volume: try volume.root.descriptor.ensureDirectory(name, permissions: 0o700))
    try Self.empty(staging)

    let top: ArchiveEntry?
    do {
      try volume.root.descriptor.synchronize()
      top = try await Self.unpack(channel, into: staging)
    } catch {
      try Self.empty(staging)
      throw error
    }

    try moveUp(from: staging, top: top)
  }

  /// Gives up an import that has not finished, so that the volume may be used empty.
  package func abandon() throws {
    try volume.root.removeTree(TreePath(Self.stagingName))
    try volume.root.descriptor.synchronize()
  }

  /// Not inlined, for the same reason as `moveUp`.
  @inline(never) private static func empty(_ staging: FileTree) throws {
    while case let round = try staging.root.descriptor.entries(limit: namesInRound), !round.isEmpty {
      for found in round { try staging.root.removeTree(TreePath(bytes: found.exactName.utf8)) }
    }
  }

  /// It boxes typed errors, which Swift 6.3 cannot optimise within an asynchronous function.
  @inline(never) private func moveUp(from staging: FileTree, top: ArchiveEntry?) throws {
    while case let round = try staging.root.descriptor.entries(limit: Self.namesInRound), !round.isEmpty {
      for found in round {
        try staging.root.call("rename", on: TreePath(bytes: found.exactName.utf8)) {
          renameat($0, $1, volume.root.descriptor.number, $1)
        }
      }
    }

    try volume.root.descriptor.remove(Self.stagingName, directory: true)
    if let top { try volume.makeWriter().makeDirectory(.root, volume.metadata(of: top)) }
    try volume.synchronize()
  }

  /// - Returns: the archive's entry for its root, if it has one.
  private static func unpack(_ channel: any ByteSource, into tree: FileTree) async throws -> ArchiveEntry? {
    let queue: ChunkQueue = .init()
    async let top: ArchiveEntry? = BlockingPool.shared.run {
      defer { queue.fail(ImageError(.refused, "the archive is no longer read")) }
      return try unpack(queue, into: tree)
    }

    do {
      while let bytes = try await channel.read() { try await queue.send(bytes) }
      queue.finish()
    } catch {
      queue.fail(ImageError(.system, "\(error)"))
    }
    return try await top
  }

  private static func unpack(_ queue: ChunkQueue, into tree: FileTree) throws -> ArchiveEntry? {
    let source: () throws -> [UInt8] = try Decompressor.decompressing { try queue.pop() }
    let reader: TarReader = try .init(source)
    var writer: IncomingTree = .init(tree)
    var top: ArchiveEntry?
    var hasMembers = false

    while let member = try reader.next() {
      hasMembers = true
      guard let entry = try ArchiveEntry(member, acls: reader.textACLs) else { continue }
      guard !entry.place.stays(in: TreePath("./" + stagingName)) else {
        throw ClientError(.invalid, "the archive has \(stagingName), so it was made of an unfinished import")
      }

      // The staging directory stays private, so the root's metadata waits for the end.
      if entry.place == .root, entry.kind == .directory {
        top = entry
        continue
      }

      try writer.begin(entry)
      if let content = writer.currentFile { try reader.copy(member, to: content.file.descriptor) }
    }
    guard !reader.lacksEndMark else { throw ClientError(.invalid, "the archive is cut short") }

    // Even the export of an empty volume has its root. This is what `tar` writes when it finds none of its files.
    guard hasMembers else { throw ClientError(.invalid, "the archive has no entries: check the command that made it") }

    // A compressed stream has its checksum at the end.
    while try !source().isEmpty {}
    try writer.commit()
    return top
  }
}

extension ArchiveEntry {
  /// Nil for a device.
  fileprivate init?(_ member: TarEntry, acls: [TarACL]) throws {
    func inTree(_ path: EntryPath) -> TreePath { path.isEmpty ? .root : TreePath.root.appending(path.bytes) }
    self.init(.file, inTree(member.path))

    switch member.kind {
    case .file: size = member.size
    case .directory: kind = .directory
    case .symbolicLink(let text):
      kind = .link
      link = TreePath(bytes: text)
    case .hardLink(let first):
      kind = .hardLink
      link = inTree(try EntryPath(inArchive: first))
    case .node(let type, _):
      guard type == S_IFIFO else { return nil }
      kind = .pipe
    }

    let metadata: FileMetadata = member.metadata
    permissions = Int(metadata.permissions)
    uid = Int(metadata.owner?.uid ?? 0)
    gid = Int(metadata.owner?.gid ?? 0)
    modified = metadata.modifiedNanoseconds ?? 0
    attributes = metadata.attributes.map {
      Attribute(ExtendedAttribute(name: PaxHeader.attributeName(escaped: $0.name), value: $0.value))
    }

    // An ACL that the archive also has as an attribute is exact there, while the text may have names in place of ids.
    for acl in acls where !attributes.contains(where: { $0.name == acl.attributeName }) {
      let attribute = try acl.attribute { name, isGroup in
        try isGroup ? NameService.groupID(name) : NameService.account(name)?.uid
      }
      attributes.append(Attribute(attribute))
    }
  }
}
