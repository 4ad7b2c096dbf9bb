internal import Codec
internal import Workload

/// The other end of a `TreeSender`.
package enum TreeReceiver {
  package struct Totals: Sendable {
    /// Of all files, without their holes. An incremental pass leaves out those that the sender did not have to read.
    package let storedBytes: Int64
    /// What the receiver lacked of that.
    package let copiedBytes: Int64
    /// The pass relied on the receipt of the one before.
    package fileprivate(set) var isIncremental: Bool = false
    /// For the next pass; nil if the sender does not remember this one.
    package fileprivate(set) var receipt: Receipt?
  }

  /// Says that a tree holds durably what a pass has sent, for as long as its survey stays the same.
  package struct Receipt: Sendable {
    fileprivate let pass: Int64
    fileprivate let survey: FileTree.Survey
  }

  /// Makes `tree` an exact and durable copy. After a failure, what has arrived stays for the next call.
  /// - Parameters:
  ///   - limit: for `storedBytes`.
  ///   - receipt: of the last pass.
  package static func receive(
    _ tree: FileTree, over channel: any ByteChannel, limit: Int64 = .max, after receipt: Receipt? = nil
  ) async throws -> Totals {
    var input: EntryReader = .init(channel)
    guard let hello = try await input.next(if: { $0.kind == .hello }) else {
      throw ClientError.malformed("it does not begin with the key of its checksums")
    }

    let key: [UInt8] = hello.content.bytes
    let isUnchanged: Bool = try receipt?.pass == hello.lastPass && receipt?.survey == tree.survey()

    var totals: Totals = try await withThrowingTaskGroup(of: Totals?.self) { [input] group in
      group.addTask {
        try await answer(about: tree, key: key, isUnchanged: isUnchanged, over: channel)
        return nil
      }
      group.addTask { try await write(tree, from: input, key: key, limit: limit) }

      // The failure of either ends the other.
      defer { group.cancelAll() }
      for try await case let totals? in group { return totals }
      throw CancellationError()
    }

    totals.isIncremental = isUnchanged
    if hello.pass != 0 { totals.receipt = Receipt(pass: hello.pass, survey: try tree.survey()) }
    return totals
  }

  private static func write(_ tree: FileTree, from input: EntryReader, key: [UInt8], limit: Int64) async throws
    -> Totals
  {
    let checksums: BlockChecksums = try .init(key: key)
    var input: EntryReader = input
    var writer: IncomingTree = .init(tree, limit: limit)

    while let entry = try await input.next() { try apply(entry, to: &writer, checksums) }
    return try commit(&writer)
  }

  /// This and `apply` box typed errors, which Swift 6.3 cannot optimise within an asynchronous function.
  @inline(never) private static func commit(_ writer: inout IncomingTree) throws -> Totals {
    try writer.commit()
    return Totals(storedBytes: writer.storedBytes, copiedBytes: writer.writtenBytes)
  }

  @inline(never) private static func apply(
    _ entry: ArchiveEntry, to writer: inout IncomingTree, _ checksums: BlockChecksums
  ) throws {
    switch entry.kind {
    case .data:
      guard try checksums.of(entry.content.bytes) == entry.checksums.bytes else {
        throw ClientError(.system, "the data was damaged on its way")
      }
      try writer.write(entry.content.bytes, at: entry.offset)

    case .hole: try writer.punchHole(of: entry.size, at: entry.offset)
    default: try writer.begin(entry)
    }
  }

  /// Tells the sender what is here already.
  private static func answer(about tree: FileTree, key: [UInt8], isUnchanged: Bool, over channel: any ByteChannel)
    async throws
  {
    var output: ChannelWriter = .init(channel)
    for place in tree.places { try await output.add(ArchiveEntry(.hello, place)) }

    if isUnchanged {
      try await output.add(ArchiveEntry(.unchanged))
    } else {
      try await list(tree, key: key, to: &output)
    }

    try await output.add(ArchiveEntry(.end))
    try await output.flush()
  }

  private static func list(_ tree: FileTree, key: [UInt8], to output: inout ChannelWriter) async throws {
    let checksums: BlockChecksums = try .init(key: key)
    var walk: TreeReader = .init(tree)

    while let member = try walk.next() {
      try await output.add(ArchiveEntry(member.entry.kind ?? .other, member.entry.place))
      guard let content = member.content else { continue }

      try await content.forEachPiece { piece in
        try await output.add(ArchiveEntry(checksums: try checksums.of(try content.read(piece)), at: piece.lowerBound))
      }
    }
  }
}
