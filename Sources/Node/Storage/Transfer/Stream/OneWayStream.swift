internal import Codec
internal import FileTrees
internal import Workload

/// The stream of releases up to 0.3: every byte of every file, with holes as zeros and hard links as copies.
enum OneWayStream {
  /// Sends all but the end.
  static func send(_ tree: FileTree, over channel: any ByteChannel) async throws -> ChannelWriter {
    var output: ChannelWriter = .init(channel)
    var walk: TreeReader = .init(tree, findsHardLinks: false)

    while let member = try walk.next() {
      if member.entry.kind == .other { continue }
      try await output.add(member.entry)
      guard let content = member.content else { continue }

      for piece in FileContent.pieces(of: 0..<content.size) {
        var entry: ArchiveEntry = .init(.content)
        entry.content = Blob(try content.read(piece))
        try await output.add(entry)
      }
    }
    return output
  }

  /// It cannot resume, so it begins with empty places. Pieces of zeros become holes.
  static func receive(_ tree: FileTree, from input: inout EntryReader, into writer: inout IncomingTree) async throws {
    for place in tree.places { try writer.begin(ArchiveEntry(.removal, place)) }

    while let entry = try await input.next() {
      try writer.begin(entry)

      var offset: Int64 = 0
      while let bytes = try await input.next(if: { $0.kind == .content })?.content.bytes {
        if !bytes.isAllZeros { try writer.write(bytes, at: offset) }
        offset += Int64(bytes.count)
      }
      guard offset == entry.size else {
        throw ClientError.malformed("\(entry.place) is not as long as it was announced")
      }
    }
  }
}
