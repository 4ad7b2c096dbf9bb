internal import Codec
internal import FileTrees

/// Writes a tree that nothing changes into an empty directory of the same node.
///
/// A pass patches the receiver's files in place, so a tree that shares files with an earlier backup must never get one. Such a tree
/// is written once, here.
package enum TreeDuplicate {
  /// Whoever reads a tree remembers each file that has several names. A backup shares files with two others.
  private static let mostSharedNameBytes: Int = HardLinks.mostBytes / 3

  /// - Parameters:
  ///   - earlier: a duplicate on the same file system, with which equal files are shared.
  ///   - check: called before each piece that is written, and can end the copy.
  /// - Returns: when the copy is durable.
  package static func write(
    _ source: FileTree, into target: FileTree, sharingWith earlier: FileTree? = nil, check: (Int) throws -> Void
  ) throws {
    var reader = TreeReader(source)
    var writer = IncomingTree(target)
    var earlierReader = earlier.map { TreeReader($0) }
    var candidate = try earlierReader?.next()
    var sharedNameBytes = 0

    while let member = try reader.next() {
      let path = member.entry.place
      if member.entry.kind == .other { continue }
      while let passed = candidate, passed.entry.place < path { candidate = try earlierReader?.next() }

      if let earlier, let candidate, sharedNameBytes < mostSharedNameBytes, try isSameFile(member, candidate) {
        sharedNameBytes += HardLinks.bytesPerFile + path.bytes.count
        try writer.share(path, with: earlier)
        continue
      }

      try writer.begin(member.entry)
      guard let content = member.content else { continue }
      for piece in try pieces(of: content) {
        try Task.checkCancellation()
        try check(piece.count)
        try writer.write(try content.read(piece), at: piece.lowerBound)
      }
    }
    try writer.commit()
  }

  /// A write need not change the size or the time of a file, so the bytes decide.
  private static func isSameFile(_ member: TreeMember, _ other: TreeMember) throws -> Bool {
    guard let ours = member.content, let theirs = other.content,
      Binary.encode(member.entry) == Binary.encode(other.entry)
    else { return false }

    let pieces = try pieces(of: ours)
    guard try pieces == Self.pieces(of: theirs) else { return false }
    return try pieces.allSatisfy { try ours.read($0) == theirs.read($0) }
  }

  private static func pieces(of content: FileContent) throws -> [Range<Int64>] {
    try content.extents(atMost: TarExport.mostExtents).flatMap { FileContent.pieces(of: $0) }
  }
}
