internal import Codec
internal import Linux
internal import Raft
internal import Replica
internal import State
internal import Synchronization
internal import Transport

/// How changes and reads get to the replica, and what becomes of them.
extension ServerCore {
  /// Puts an entry into the log.
  /// - Returns: when it is durable and applied.
  /// - Throws: `ServerError`; but for `.uncertain` nothing has changed then.
  nonisolated func propose(_ entry: LogEntry) async throws(ServerError) -> Applied {
    try await propose { _ in entry }
  }

  /// The same for an entry that depends on the state it will meet: `make` sees it with everything that is on its way.
  ///
  /// The caller's task does not move to the core: it would be queued there twice, and the answer would wait for a turn more.
  nonisolated func propose(
    _ make: @escaping @Sendable (StateReader) throws(ServerError) -> LogEntry
  ) async throws(ServerError) -> Applied {
    try await proposed { core, completion in core.propose(make, completion: completion) }
  }

  /// Waits for what becomes of a proposal.
  /// - Parameter begin: makes it, on whichever thread runs the core's turn; again where a server is elected and does not know
  ///   yet what its predecessors have promised.
  nonisolated func proposed(
    _ begin: @escaping @Sendable (isolated ServerCore, @escaping Completion) -> Void
  ) async throws(ServerError) -> Applied {
    while true {
      let result: Result<Applied, ServerError>? = await withCheckedContinuation { continuation in
        // Where others wait too, the core's thread takes in what comes from all of them, and writes it together.
        let isLone = isIdle.load(ordering: .relaxed)
        let isTaken = inbox.give(runsInline: isLone) { core in
          guard !core.isTakingOver else { return continuation.resume(returning: nil) }
          begin(core) { _, result in continuation.resume(returning: result) }
        }
        if !isTaken { return continuation.resume(returning: .failure(Self.shuttingDown)) }
        if isLone { executor.runInline() }
      }
      if let result { return try result.get() }
      await takenOver()
    }
  }

  /// The same for who has no task to wait in. An elected server that does not know yet what its predecessors have promised
  /// refuses with `.notLeader`.
  func propose(_ make: (StateReader) throws(ServerError) -> LogEntry, completion: @escaping Completion) {
    if let refusal = failure ?? look({ $0.proposalFailure }).map(serverError) {
      return completion(self, .failure(refusal))
    }
    do throws(ServerError) {
      let entry: LogEntry = try look { replica throws(ServerError) in try make(replica.state.reader) }
      if let problem = entry.oversizedRecord { throw ServerError(.invalid, problem) }
      if let excess = look({ $0.state.reader.storageExcess(of: entry, region: configuration.region) }) {
        throw ServerError(excess)
      }
      if let excess = look({ $0.state.reader.steeringExcess(of: entry, region: configuration.region) }) {
        throw ServerError(excess)
      }
      if let refusal = refusalForFullDisk(of: entry) ?? refusalForLowMemory(of: entry) {
        return completion(self, .failure(refusal))
      }
      enqueue(entry, completion)
    } catch {
      refuse(error, completion)
    }
  }

  private func enqueue(_ entry: LogEntry, _ completion: @escaping Completion) {
    let token = nextToken
    nextToken += 1
    proposals[token] = completion
    replica.propose(entry, token: token, at: instant())
  }

  /// Says why the state does not allow a change, as soon as that is true for good: what is in the way may itself be on its way,
  /// or be long gone where another server leads.
  func refuse(_ error: ServerError, _ completion: @escaping Completion) {
    refusals.append((error, completion))
    executor.wake()
  }

  /// An entry behind what refusals rest on, one for all of a turn: it is durable when that has shown.
  func proposeRefusals() {
    if refusals.isEmpty { return }
    let waiting = refusals
    refusals = []
    enqueue(.noOperation) { core, result in
      for (error, completion) in waiting {
        switch result {
        case .success: completion(core, .failure(error))
        case .failure(let why) where why.kind == .unavailable: completion(core, .failure(why))
        case .failure:
          let message =
            "No cluster leader: leadership was lost before the request was answered, and nothing was changed"
          completion(core, .failure(ServerError(.notLeader, message)))
        }
      }
    }
  }

  /// Changes that no majority has written for this long, in nanoseconds: the others answer, and something is wrong with their
  /// disks, which may be known. At most twice as long passes until whoever waits is told.
  var writeTimeout: Int64 { look { $0.core.majorityHasRoom } ? 30_000_000_000 : 1_000_000_000 }

  func giveUpWaiting() {
    let now = Clock.monotonicNanoseconds
    guard now - proposalMark.time > writeTimeout else { return }
    let late = proposals.filter { $0.key < proposalMark.token }
    proposalMark = (nextToken, now)
    for (token, completion) in late {
      proposals[token] = nil
      let message =
        "too few servers could write the change: check their disks. It may still be applied later, so check "
        + "before you retry"
      completion(self, .failure(ServerError(.uncertain, message)))
    }
  }

  /// An elected server needs a moment until it knows what its predecessors have promised; longer where disks are full, and
  /// nobody waits for that.
  var isTakingOver: Bool {
    failure == nil && look { $0.core.role == .leader && !$0.isLeading && $0.core.majorityHasRoom }
  }

  private func takenOver() async {
    if isTakingOver { await withCheckedContinuation { takeover.append($0) } }
  }

  // MARK: calls without a task

  /// Queues an answer, which goes out at the end of the turn.
  func answer(_ reply: RPCReply, _ result: Result<[UInt8], RPCError>) {
    if let connection = reply.queue(result) { answering.append(connection) }
  }

  /// Sends what answers were queued.
  func sendAnswers() {
    for connection in answering { connection.sendQueued() }
    answering.removeAll(keepingCapacity: true)
  }

  func serverError(_ failure: ProposalFailure) -> ServerError {
    switch failure {
    case .notLeader(let leader):
      let known = leader.map { "server \($0) leads" } ?? "no leader is elected"
      return ServerError(.notLeader, "No cluster leader: this server cannot accept the change, \(known)")
    case .transferring(let target):
      return ServerError(.notLeader, "No cluster leader: leadership is being transferred to server \(target)")
    case .overruled:
      return ServerError(
        .notLeader, "No cluster leader: leadership was lost and the change was discarded")
    case .busy(let bytes):
      return ServerError(
        .unavailable, "\(bytes) bytes of changes are waiting for a majority of the servers: try again later")
    case .storage where look { $0.core.role == .leader }:
      return ServerError(
        .unavailable,
        "too few servers can write a change: free space on those that log a full disk")
    case .storage:
      let why = lastStorageError.map { "\($0)" } ?? "the disk is full"
      guard replica.core.decidesAlone else {
        return ServerError(.notLeader, "No cluster leader: the previous leader failed to write its log: \(why)")
      }
      return ServerError(.unavailable, "failed to write the Raft log: \(why)")
    case .refused(let error): return ServerError(error)
    case .tooLarge(let bytes, let limit): return .tooLarge(bytes: bytes, limit: limit)
    case .unreadable(let server, let reads, let needed):
      let known = links.autopilotServers().first { $0.id == server }
      let name = known?.name ?? "\(server)"
      let peerID = known.map { MemberAddress($0.address).id.description } ?? "<id>"
      return ServerError(
        .unavailable,
        "this change needs log format \(needed), but server \(name) is only known to read format \(reads): upgrade all "
          + "servers, or remove that one with `serai operator raft remove-peer -peer-id \(peerID)`, and try again"
      )
    case .uncertain:
      return ServerError(
        .uncertain,
        "leadership was lost while the change was being replicated. It may or may not have been made: check "
          + "before you retry"
      )
    }
  }

  /// Waits until nobody can have overtaken what this server knows, and it knows it.
  /// - Throws: `.notLeader` when there is no leader to ask.
  func confirmRead(_ kind: RaftCore.ReadKind) async throws(ServerError) {
    if let failure { throw failure }
    let isConfirmed = await withCheckedContinuation { continuation in
      let token = nextToken
      nextToken += 1
      reads[token] = (Clock.monotonicNanoseconds + 1_000_000_000, { continuation.resume(returning: $0) })
      replica.read(token: token, kind, at: instant())
    }
    guard isConfirmed else {
      throw ServerError(
        .notLeader,
        raftStatus.current.withoutLeader(
          because: "failed to confirm that this server's state is current (`?stale` reads it anyway). "))
    }
  }
}
