internal import Async
internal import Codec
internal import Glibc
internal import Linux
internal import Locks
internal import Log
internal import Raft
internal import Replica
internal import State
internal import Storage
internal import Telemetry

/// A server's log and snapshots: carries out what the replica asks for and tells the core what came of it.
final class ServerDisk: Sendable {
  /// Not the shared pool: the consensus must not wait behind a client's downloads.
  private static let pool: BlockingPool = BlockingPool(named: "server-snapshot", threads: 32)

  /// What was there at the start.
  struct Opened: Sendable {
    let id: Identifier
    let incarnation: Incarnation
    let recovered: RaftCore.Recovered
    /// As of `recovered.snapshot`.
    let state: State
  }

  private let log: LogWriter
  let snapshots: SnapshotStore
  private let logger: Logger

  /// Whether another server's snapshot is taking the place of the log.
  private let isInstalling = Mutex(false)
  let unfinishedUpload: Mutex<SnapshotUpload?> = Mutex(nil)

  /// What an earlier start found out: that this disk is older than what the server had promised. It stays so.
  private let damage: String?

  private init(log: LogWriter, snapshots: SnapshotStore, damage: String?, logger: Logger) {
    self.damage = damage
    self.log = log
    self.snapshots = snapshots
    self.logger = logger
  }

  // MARK: opening

  /// Opens log and snapshots and counts this start, which is on disk when it returns.
  /// - Throws: `ServerError` naming what can't be read and what to do; but for that count nothing on disk is changed.
  static func open(
    _ configuration: ServerConfiguration, logger: Logger
  ) async throws(ServerError) -> (ServerDisk, Opened) {
    do {
      let snapshots = try SnapshotStore(folder: configuration.snapshotsPath)
      // What is left of one that was on its way to or from a client when the agent was killed.
      for name in try FileDescriptor.open(snapshots.folder, [.directory]).entries().map(\.name)
      where name.hasPrefix("export-") || name.hasPrefix("import-") || name == roomName {
        try Files.removeTree("\(snapshots.folder)/\(name)")
      }
      var store = try LogStore(opening: configuration.logPath)
      let peersPath = PeersFile.path(besideLog: configuration.logPath)
      // A term is on disk before any entry of it. Who has lost theirs may go on as a new cluster, when an operator says so.
      var newest = store.last.term
      if try number(named: "identity high", of: store) == nil {
        newest = try max(newest, snapshots.list().first?.position.term ?? 0)
      }
      guard store.hardState.term >= newest || Files.exists(peersPath) else {
        throw ServerError(
          .unavailable,
          "\(configuration.logPath) is new or an old copy: its latest term is \(store.hardState.term), but "
            + "the entries or snapshots beside it are of term \(newest), so this server's votes are lost. "
            + "Restore the right file, or delete <data_dir>/server (the rest may hold volumes) to join the others; if there "
            + "are no others, write \(peersPath)")
      }
      let id = try identity(&store, configured: configuration.id)
      let starts = (try number(named: "starts", of: store) ?? 0) + 1
      try store.save(littleEndian(starts), named: "starts")
      let damage = try store.value(named: "damage").map { String(decoding: $0, as: UTF8.self) }
      let log = try LogWriter(owning: store)
      let disk = ServerDisk(log: log, snapshots: snapshots, damage: damage, logger: logger)
      var (recovered, state) = try await disk.recover()
      recovered.damage = disk.damage
      if let members = try PeersFile.members(peersPath, of: id, known: recovered.newestMembership) {
        (recovered, state) = try await disk.force(members, upon: recovered, state)
        // Left where it is, it would undo at the next start what has become of the members since.
        guard unlink(peersPath) == 0 else {
          throw ServerError(
            .unavailable,
            "applied \(peersPath) but failed to remove it (\(Linux.Errno(rawValue: errno))): remove it, then "
              + "start again"
          )
        }
        logger.warn(
          "recovered the Raft membership from peers.json",
          ["members": "\(members.members.map { MemberAddress($0.address).address })"])
      }
      if recovered.isWithoutMembers, configuration.bootstrapExpect == 1 {
        recovered.beAlone(ServerID(id), address: MemberAddress(configuration.advertisedRPCAddress, id).text)
      }
      var random = SystemRandomNumberGenerator()
      return (
        disk,
        Opened(
          id: id, incarnation: Incarnation(count: starts, bits: random.next()), recovered: recovered, state: state)
      )
    } catch let error as ServerError {
      throw error
    } catch {
      throw ServerError(.unavailable, "failed to open the Raft log: \(error)")
    }
  }

  /// Who this server is. The log remembers, so that a copy of another server's data is not taken for its own.
  private static func identity(_ store: inout LogStore, configured: Identifier) throws -> Identifier {
    if let high = try number(named: "identity high", of: store), let low = try number(named: "identity low", of: store)
    {
      let id = Identifier(high: high, low: low)
      guard configured.isNone || configured == id else {
        throw ServerError(
          .unavailable,
          "\(store.path) belongs to server \(id), but this one is \(configured) (server/node-id): two servers with one log "
            + "would lose writes. Put the right files back, or delete <data_dir>/server (the rest may hold volumes) to rejoin"
        )
      }
      return id
    }
    let id = configured.isNone ? Identifier.random() : configured
    try store.save(littleEndian(id.high), named: "identity high")
    try store.save(littleEndian(id.low), named: "identity low")
    return id
  }

  private static func number(named name: String, of store: borrowing LogStore) throws -> UInt64? {
    guard let bytes = try store.value(named: name), bytes.count == 8 else { return nil }
    return bytes.reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
  }

  private static func littleEndian(_ value: UInt64) -> [UInt8] {
    (0..<8).map { UInt8(truncatingIfNeeded: value >> UInt64($0 * 8)) }
  }

  /// The newest readable snapshot and the log behind it, as they are on disk now.
  private func recover() async throws -> (RaftCore.Recovered, State) {
    let opening = try await log.current()
    let (snapshot, state) = try newestSnapshot()
    let reached = snapshot?.position.index ?? 0
    guard (opening.compacted.term, opening.compacted.index) <= (snapshot?.position.term ?? 0, reached) else {
      throw ServerError(
        .unavailable,
        "the log begins after entry \(opening.compacted.index), but the newest readable snapshot in "
          + "\(snapshots.folder) ends at \(reached): put the missing snapshot back, or restore from a backup")
    }
    var base = Position(opening.compacted)
    var entries = try await readAll(from: opening.compacted.index + 1, through: opening.last.index)
    if let snapshot, base != snapshot.position {
      let ours = entries.first { $0.index == reached }
      if ours?.term != snapshot.position.term {
        // It came from another server, and this one ended before the log was replaced by it.
        try await replaceLog(by: snapshot.position)
        base = snapshot.position
        entries = []
      }
    }
    return (
      RaftCore.Recovered(
        hardState: Raft.HardState(opening.hardState), snapshot: snapshot, base: base, entries: entries),
      state
    )
  }

  /// Makes the members what an operator says they are. Every entry of the log counts as committed, for nobody is left to
  /// ask; they are in a snapshot then, and the log begins behind it.
  private func force(
    _ members: Membership, upon recovered: RaftCore.Recovered, _ old: State
  ) async throws -> (RaftCore.Recovered, State) {
    var state = old
    var position = recovered.snapshot?.position ?? recovered.base
    for entry in recovered.entries where entry.index > position.index {
      try state.replay(entry)
      position = entry.position
    }
    if position == .zero { position = Position(index: 1, term: max(1, recovered.hardState.term)) }
    let order = SnapshotOrder(
      position: position, reader: state.reader, membership: members, membershipIndex: position.index)
    let snapshot = try SnapshotFile.write(order, to: snapshots)
    try await replaceLog(by: position)
    var hardState = recovered.hardState
    hardState.term = max(hardState.term, position.term)
    let forced = RaftCore.Recovered(
      hardState: hardState.inNewCluster, snapshot: snapshot, base: position, damage: recovered.damage)
    try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
      log.write(truncateFrom: nil, [], Storage.HardState(forced.hardState)) { result in
        continuation.resume(with: result.map { _ in }.mapError { $0 })
      }
    }
    return (forced, state)
  }

  private func newestSnapshot() throws -> (Snapshot?, State) {
    for description in try snapshots.list() {
      do {
        let contents = try SnapshotFile.read(description)
        let (size, checksum) = try SnapshotSource(description.path).measure()
        let snapshot = Snapshot(
          position: Position(description.position), membership: contents.membership?.membership ?? .none,
          membershipIndex: contents.membership?.index ?? 0, size: size, checksum: checksum)
        return (snapshot, contents.state)
      } catch {
        logger.error(
          "failed to read a snapshot, trying the previous one", ["path": description.path, "error": "\(error)"])
      }
    }
    return (nil, State())
  }

  private func readAll(from first: UInt64, through last: UInt64) async throws -> [Entry] {
    var entries: [Entry] = []
    var next = first
    while next <= last {
      let records = try await log.entries(from: next, maximumBytes: 8 << 20)
      guard let end = records.last else { break }
      entries += records.map(Entry.init)
      next = end.index + 1
    }
    return entries
  }

  private func replaceLog(by position: Position) async throws {
    try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
      log.install(LogPosition(position)) { continuation.resume(with: $0.mapError { $0 }) }
    }
  }

  // MARK: writing

  /// Makes a write durable; writes that are queued while the disk syncs share a transaction.
  /// - Parameters:
  ///   - epoch: changes when the core has taken note of a write that failed: `LogWriter.write`.
  ///   - send: is given what rests on the write, on the thread that wrote. Whoever waits for that need not wait for this server's
  ///     core, which may have much to apply.
  func write(
    _ write: Output.Write, epoch: Int, runsInline: Bool, send: @escaping @Sendable ([Message]) -> Void,
    completion: @escaping @Sendable (StorageError?) -> Void
  ) {
    let messages = write.messages
    log.write(
      truncateFrom: write.truncateFrom, write.entries.map(LogRecord.init), write.hardState.map(Storage.HardState.init),
      epoch: epoch, runsInline: runsInline
    ) { result in
      if case .failure(let error) = result { return completion(error) }
      if !messages.isEmpty { send(messages) }
      completion(nil)
    }
  }

  /// `LogWriter.canRunInline`.
  var canRunInline: Bool { log.canRunInline }

  /// `LogWriter.runInline`.
  func runInline(_ block: (() -> Void) -> Bool) { log.runInline(block) }

  private static let roomName = "room.tmp"

  /// Looks whether the disk takes something again, and if it does what is on it.
  /// - Returns: nil while it is full, and while a snapshot is taking the place of what is on it.
  func lookForRoom() async -> (RaftCore.Recovered, State)? {
    if isInstalling.withLock({ $0 }) { return nil }
    // A new file, as the database has pages of its own to write over: they show no room for entries.
    let path = "\(snapshots.folder)/\(Self.roomName)"
    let takesFiles: Void? = try? await blocking {
      defer { unlink(path) }
      try FileDescriptor.open(path, [.writeOnly, .create, .truncate]).writeAll([UInt8](repeating: 0x5A, count: 4 << 20))
    }
    guard takesFiles != nil else { return nil }
    do {
      return try await recover()
    } catch {
      logger.error("failed to reread the log after the disk was full", ["error": "\(error)"])
      return nil
    }
  }

  /// `Output.Event.quarantined`: at every later start the server has to be told so.
  func remember(damage reason: String) {
    log.save(Array(reason.utf8), named: "damage") { [logger] result in
      if case .failure(let error) = result {
        logger.error("failed to record the disk fault on disk", ["error": "\(error)"])
      }
    }
  }

  /// `Output.Task.compact`.
  func compact(through position: Position) {
    log.compact(through: position.index) { [logger] result in
      if case .failure(let error) = result { logger.warn("failed to compact the log", ["error": "\(error)"]) }
    }
  }

  /// `Output.Task.readEntries`.
  func readEntries(from index: UInt64, bytes: Int, completion: @escaping @Sendable ([Entry]) -> Void) {
    log.entries(from: index, maximumBytes: bytes) { [logger] result in
      switch result {
      case .success(let records): completion(records.map(Entry.init))
      case .failure(let error):
        logger.warn("failed to read log entries for a follower", ["from": "\(index)", "error": "\(error)"])
        completion([])
      }
    }
  }

  // MARK: snapshots

  /// Writes a snapshot in the background.
  func take(_ order: SnapshotOrder, completion: @escaping @Sendable (Snapshot?) -> Void) {
    Self.pool.submit { [self] in
      do throws(StorageError) {
        let began: Int64 = Metrics.now
        let snapshot = try SnapshotFile.write(order, to: snapshots)
        Metrics.timer("nomad.fsm.persist").record(since: began)
        logger.info("snapshot taken", ["index": "\(snapshot.position.index)", "bytes": "\(snapshot.size)"])
        completion(snapshot)
      } catch {
        logger.error(
          "failed to take a snapshot, keeping the log", ["index": "\(order.position.index)", "error": "\(error)"])
        completion(nil)
      }
    }
  }

  /// `Output.Task.readPiece`.
  func readPiece(
    of snapshot: Snapshot, offset: UInt64, count: UInt64, completion: @escaping @Sendable ([UInt8]?) -> Void
  ) {
    Self.pool.submit { [self] in
      do throws(StorageError) {
        completion(
          try snapshots.piece(of: LogPosition(snapshot.position), offset: offset, count: Int(clamping: count)))
      } catch {
        logger.warn("failed to read a snapshot for a follower", ["error": "\(error)"])
        completion(nil)
      }
    }
  }

  /// `Output.Task.writePiece`.
  func writePiece(_ piece: SnapshotPiece, completion: @escaping @Sendable (Bool) -> Void) {
    Self.pool.submit { [self] in
      do throws(StorageError) {
        try snapshots.store(piece.bytes, at: piece.offset)
        completion(true)
      } catch {
        logger.error("failed to store a snapshot chunk from the leader", ["error": "\(error)"])
        completion(false)
      }
    }
  }

  /// `Output.Task.install`.
  func install(_ snapshot: Snapshot, completion: @escaping @Sendable (State?) -> Void) {
    isInstalling.withLock { $0 = true }
    let completion: @Sendable (State?) -> Void = { [self] state in
      completion(state)
      isInstalling.withLock { $0 = false }
    }
    Self.pool.submit { [self] in
      do {
        let description = try snapshots.adopt(at: LogPosition(snapshot.position), checksum: snapshot.checksum)
        let contents = try SnapshotFile.read(description)
        log.install(LogPosition(snapshot.position)) { [logger] result in
          if case .failure(let error) = result {
            logger.error("failed to replace the log with a snapshot", ["error": "\(error)"])
            completion(nil)
          } else {
            logger.info("installed a snapshot from another server", ["index": "\(snapshot.position.index)"])
            completion(contents.state)
          }
        }
      } catch {
        logger.error("failed to install a snapshot from the leader", ["error": "\(error)"])
        completion(nil)
      }
    }
  }

  /// A new name beside the snapshots.
  func path(for purpose: String) -> String {
    return "\(snapshots.folder)/\(purpose)-\(Identifier.random())"
  }

  /// Runs what blocks on the disk.
  func blocking<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await Self.pool.run(body)
  }

  /// Finishes what is queued and closes the log.
  func close() async { await log.close() }
}

extension State {
  /// Applies an entry of a log that nobody else is asked about; those of the consensus' own change nothing. An entry that the
  /// state refuses was refused when it came, too.
  mutating func replay(_ entry: Entry) throws(CodecError) {
    guard entry.kind < Entry.firstReservedKind else { return }
    let (decoded, time) = try LogEntry.decode(kind: entry.kind, bytes: entry.bytes)
    _ = apply(decoded, index: entry.index + reader.indexOffset, time: time)
  }
}

extension RaftCore.Recovered {
  /// The members as the newest entry about them, or the snapshot, has them.
  var newestMembership: Membership {
    var newest = snapshot?.membership ?? .none
    for entry in entries where entry.kind == Entry.membershipKind {
      newest = Membership(decoding: entry.bytes) ?? newest
    }
    return newest
  }

  /// No entry and no snapshot says who the cluster is.
  var isWithoutMembers: Bool {
    guard snapshot?.membership.members.isEmpty ?? true else { return false }
    return !entries.contains { $0.kind == Entry.membershipKind }
      && (snapshot != nil || !entries.isEmpty || hardState.term > 0)
  }

  /// What an earlier serai left, which knew one server only and wrote down no members: that server is the cluster.
  mutating func beAlone(_ id: ServerID, address: String) {
    let alone = Membership.single(id, address: address)
    if snapshot == nil {
      snapshot = Snapshot(position: base, membership: alone, membershipIndex: 0, size: 0, checksum: 0)
    } else {
      snapshot?.membership = alone
    }
  }
}

extension ServerID {
  /// The part of a server's identity that the consensus works with: 60 random bits.
  init(_ id: Identifier) { self.init(id.high) }
}

extension Position {
  init(_ position: LogPosition) { self.init(index: position.index, term: position.term) }
}

extension LogPosition {
  init(_ position: Position) { self.init(index: position.index, term: position.term) }
}

extension Entry {
  init(_ record: LogRecord) {
    self.init(index: record.index, term: record.term, kind: record.kind, bytes: record.bytes)
  }
}

extension LogRecord {
  init(_ entry: Entry) { self.init(index: entry.index, term: entry.term, kind: entry.kind, bytes: entry.bytes) }
}

extension Raft.HardState {
  /// Votes are stored as text.
  init(_ stored: Storage.HardState) {
    self.init(term: stored.term, vote: stored.votedFor.flatMap { UInt64($0, radix: 16) }.map { ServerID($0) })
  }
}

extension Storage.HardState {
  init(_ state: Raft.HardState) { self.init(term: state.term, votedFor: state.vote?.description) }
}
