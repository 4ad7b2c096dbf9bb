internal import CTransfer
internal import Codec
internal import Linux
internal import Model

/// A tree as it was at one moment, made of reflinks.
///
/// It is two files without names, one with the entries and one with all contents, so nothing is left of it whatever dies.
package struct TreeSnapshot {
  /// A reflink begins at a block, and no file system has larger ones.
  private static let alignment: Int64 = 16 << 20

  private let entries: OpenFile
  private let contents: OpenFile

  /// Whether the file system of the tree's root has reflinks.
  package static func isPossible(of tree: FileTree) -> Bool {
    do throws(SystemError) {
      let source = try tree.root.scratchFile()
      let target = try tree.root.scratchFile()
      defer { withExtendedLifetime((source, target)) {} }

      try source.descriptor.truncate(to: alignment)
      return serai_clone_file(source.descriptor.number, target.descriptor.number, 0) >= 0
    } catch {
      return false
    }
  }

  /// - Throws: where the file system has no reflinks, or the tree lies on several.
  package init(of tree: FileTree) throws {
    entries = try tree.root.scratchFile()
    contents = try tree.root.scratchFile()

    var end: Int64 = 0
    var walk: TreeReader = .init(tree)
    while var member = try walk.next() {
      if let content = member.content, content.size > 0 {
        try checked(serai_clone_file(content.file.descriptor.number, contents.descriptor.number, end), "reflink")
        member.entry.offset = end
        // After an overflow the kernel refuses the next one.
        end &+= (content.size / Self.alignment + 1) &* Self.alignment
      }
      try entries.descriptor.writeAll(ClientRPC.frame(member.entry))
    }
  }

  func forEachMember(_ body: (TreeMember) async throws -> Void) async throws {
    let list: FileContent = .init(file: entries, size: Int64(clamping: try entries.descriptor.status().size))
    var frames: ClientRPC.FrameReader = .init()

    for piece in FileContent.pieces(of: 0..<list.size) {
      frames.append(try list.read(piece))
      while let bytes = try frames.next() {
        let entry: ArchiveEntry = try Binary.decode(ArchiveEntry.self, from: bytes)
        try await body(
          TreeMember(entry: entry, content: FileContent(file: contents, size: entry.size, base: entry.offset)))
      }
    }
  }
}
