internal import Codec
internal import FileTrees
internal import Linux
internal import Transport
internal import Workload

/// Makes the receiver's tree equal to this one, by sending what differs.
///
/// The receiver lists what it has, with checksums, in the order in which the sender walks. The two lists are merged as they
/// stream, so no file costs a round trip. No change is sent before the listing has passed its place, because the receiver lists
/// and writes at the same time.
///
/// A sender with a `SenderMemory` has that listing itself after the first pass. Then the receiver reads nothing, and the sender
/// only the files that may have changed.
package struct TreeSender {
  private let checksums: BlockChecksums
  private var listing: EntryReader
  private var output: ChannelWriter
  /// Writes the listing for the next pass; nil if there will be none.
  private var nextListing: ChannelWriter?
  private var largeFiles: RenamedFiles.Candidates = .init()

  /// Answers a request for a tree.
  /// - Parameters:
  ///   - isLive: tasks may be writing. Otherwise a tree that changes meanwhile fails the transfer.
  ///   - memory: the same for all passes to one receiver. Only a live pass is remembered.
  /// - Throws: `RPCError`, from which the receiver learns whether to repeat.
  package static func send(
    over channel: any ByteChannel, isLive: Bool = false, memory: SenderMemory? = nil,
    opening open: @Sendable () throws -> FileTree
  ) async throws {
    do throws(ClientError) {
      try await transferring {
        try await sendPass(over: channel, isLive: isLive, memory: memory, opening: open)
      }
    } catch {
      let codes: [ClientError.Code: RPCError.Code] = [.notFound: .notFound, .invalid: .invalid]
      throw RPCError(codes[error.code] ?? .unavailable, "the data cannot be read on its node: \(error.message)")
    }
  }

  /// The same inside `transferring`, with its errors as they are.
  static func sendPass(
    over channel: any ByteChannel, isLive: Bool, memory: SenderMemory?,
    opening open: () throws -> FileTree
  ) async throws {
    let tree: FileTree = try open()
    let before: FileTree.Survey? = isLive ? nil : try tree.survey()

    var output: ChannelWriter = try await sendDifferences(of: tree, over: channel, isLive: isLive, memory: memory)
    guard try isLive || open().survey() == before else {
      throw ClientError(.conflict, "it was changed while it was copied")
    }

    try await output.add(ArchiveEntry(.end))
    try await output.flush()
  }

  private static func sendDifferences(
    of tree: FileTree, over channel: any ByteChannel, isLive: Bool, memory: SenderMemory?
  ) async throws -> ChannelWriter {
    let last: SenderMemory.Pass? = memory?.takeLastPass()
    let key: [UInt8] = try last?.key ?? Randomness.bytes(BlockChecksums.keyBytes)
    var pass: SenderMemory.Pass? = isLive ? memory?.beginPass(key: key) : nil
    var sender: TreeSender = .init(
      checksums: try BlockChecksums(key: key), listing: EntryReader(channel), output: ChannelWriter(channel),
      nextListing: pass.map { ChannelWriter($0.listing) })

    var hello: ArchiveEntry = .init(.hello)
    hello.content = Blob(key)
    hello.pass = pass?.id ?? 0
    hello.lastPass = last?.id ?? 0
    try await sender.output.add(hello)
    try await sender.output.flush()

    let shared: FileTree = try await sender.wantedPart(of: tree)
    if try await sender.listing.next(if: { $0.kind == .unchanged }) != nil {
      guard let last else { throw ClientError.malformed("the receiver refers to a pass that was not offered") }
      try await sender.resume(after: last, in: shared, memory: memory)
    }

    try await sender.sendMembers(of: shared)
    pass?.largeFiles = sender.largeFiles
    if await sender.finishNextListing() { memory?.keep(pass) }
    return sender.output
  }

  /// Takes the listing from the last pass, and has the receiver follow the renames since.
  private mutating func resume(after last: SenderMemory.Pass, in tree: FileTree, memory: SenderMemory?) async throws {
    listing = EntryReader(last.listing)

    // On a full disk the renamed files are sent again.
    var renamed: RenamedFiles = .init(among: last.largeFiles, in: tree)
    guard !renamed.isEmpty, let changed = memory?.newListing(),
      let entries = try? await renamed.apply(to: last.listing, into: changed)
    else { return }

    listing = EntryReader(changed)
    for entry in entries { try await output.add(entry) }
  }

  /// The receiver's version of the job may have other tasks.
  private mutating func wantedPart(of tree: FileTree) async throws -> FileTree {
    var wanted: [Bool] = tree.places.map { _ in false }
    while let place = try await listing.next(if: { $0.kind == .hello })?.place {
      if let index = tree.places.firstIndex(of: place) { wanted[index] = true }
    }

    var part: FileTree = tree
    part.places = zip(tree.places, wanted).filter(\.1).map(\.0)
    return part
  }

  private mutating func sendMembers(of tree: FileTree) async throws {
    var walk: TreeReader = .init(tree)
    while true {
      let time: Int64 = Clock.realtimeNanoseconds
      guard let member = try walk.next() else { break }
      if member.entry.kind != .other { try await send(member, seenAfter: time) }
    }
    try await removeListed(before: nil)
  }

  private mutating func send(_ member: TreeMember, seenAfter time: Int64) async throws {
    var entry: ArchiveEntry = member.entry
    let path: TreePath = entry.place
    try await removeListed(before: path)
    largeFiles.note(member)

    let present: ArchiveEntry? = try await listing.next { $0.place == path }
    if let present, present.stamp != nil, present.stamp == member.stamp { return try await skipUnchanged(present) }

    var listed: ArchiveEntry = .init(entry.kind ?? .other, path)
    if nextListing != nil, let file = member.content?.file, member.stamp?.isSettled(file, at: time) == true {
      listed.stamp = member.stamp
    }
    await remember(listed)

    if present?.kind != entry.kind { try await skipListed(below: path) }
    if present?.kind == .file, entry.kind == .file { entry.kind = .patch }

    try await output.add(entry)
    if let content = member.content { try await send(content, isPatch: entry.kind == .patch) }
  }

  private mutating func skipUnchanged(_ file: ArchiveEntry) async throws {
    await remember(file)
    while let piece = try await listing.next(if: { $0.kind == .checksums }) { await remember(piece) }
  }

  /// A full disk is a reason to move a volume, so it must not fail the pass.
  private mutating func remember(_ listed: ArchiveEntry) async {
    do { try await nextListing?.add(listed) } catch { nextListing = nil }
  }

  /// - Returns: whether it is whole.
  private mutating func finishNextListing() async -> Bool {
    await remember(ArchiveEntry(.end))
    do { try await nextListing?.flush() } catch { nextListing = nil }
    return nextListing != nil
  }

  private mutating func send(_ content: FileContent, isPatch: Bool) async throws {
    var end: Int64 = 0
    try await content.forEachPiece { piece in
      let theirs: [UInt8] = try await listedChecksums(of: piece)
      if isPatch { try await sendHole(end..<piece.lowerBound) }
      try await send(try content.read(piece), at: piece.lowerBound, unlessIn: theirs)
      end = piece.upperBound
    }

    _ = try await listedChecksums(of: end..<Int64.max)
    if isPatch { try await sendHole(end..<content.size) }
  }

  private mutating func send(_ bytes: [UInt8], at offset: Int64, unlessIn theirs: [UInt8]) async throws {
    let ours: [UInt8] = try checksums.of(bytes)
    await remember(ArchiveEntry(checksums: ours, at: offset))

    for part in BlockChecksums.differences(ours, theirs, count: bytes.count) {
      let isWhole: Bool = part.count == bytes.count
      var data: ArchiveEntry = .init(.data)
      data.offset = offset + Int64(part.lowerBound)
      data.content = Blob(isWhole ? bytes : Array(bytes[part]))
      data.checksums = Blob(BlockChecksums.select(part, from: ours))
      try await output.add(data)
    }
  }

  private mutating func sendHole(_ range: Range<Int64>) async throws {
    if range.isEmpty { return }

    var hole: ArchiveEntry = .init(.hole)
    hole.offset = range.lowerBound
    hole.size = Int64(range.count)
    try await output.add(hole)
  }

  /// Reads the listing past a piece of the current file.
  private mutating func listedChecksums(of piece: Range<Int64>) async throws -> [UInt8] {
    var found: [UInt8] = []
    while let listed = try await listing.next(if: { $0.kind == .checksums && $0.offset < piece.upperBound }) {
      if listed.offset == piece.lowerBound { found = listed.checksums.bytes }
    }
    return found
  }

  /// - Parameter path: nil for all that is left.
  private mutating func removeListed(before path: TreePath?) async throws {
    while let surplus = try await listing.next(if: { listed in path.map { listed.place < $0 } ?? true }) {
      try await skipListed(below: surplus.place)
      try await output.add(ArchiveEntry(.removal, surplus.place))
    }
  }

  private mutating func skipListed(below path: TreePath) async throws {
    while try await listing.next(if: { $0.kind == .checksums || $0.place.isBelow(path) }) != nil {}
  }
}
