internal import Codec
internal import Linux
internal import Log
internal import Model
internal import Raft
internal import Replica
internal import State
internal import Telemetry

/// What is done with what comes of a turn.
extension ServerCore {
  /// What others wait for: `ReplicaOutput.writes` and `messages`.
  /// - Returns: whether this thread is about to write to the disk itself, so that nothing should be done before.
  @discardableResult
  func performUrgent(_ output: ReplicaOutput) -> Bool {
    let runsInline = isWorthWaiting(for: output.writes) && links.isFollowedUp && disk.canRunInline
    // The other servers have the longer way.
    links.send(output.messages)
    let led: Membership? = look { $0.core.role == .leader ? $0.core.membership.membership : nil }
    if let led, led.members.count > 1 { repeater.note(output.messages, members: led) } else { repeater.forget() }
    for write in output.writes {
      let (number, epoch, began) = (write.number, epoch, Metrics.now)
      let timer: TimerMetric? = metrics.raft.began(write, at: began)
      disk.write(write, epoch: epoch, runsInline: runsInline, send: { [links] in links.send($0) }) {
        [inbox, executor] error in
        timer?.record(since: began)
        inbox.give(error.map { .writeFailed($0, epoch: epoch) } ?? .written(number, epoch: epoch), runsInline: true)
        executor.runInline()
      }
    }
    return runsInline
  }

  /// Whether the thread that brought these writes has nothing better to do than to wait for the disk. That is so on a follower,
  /// whose leader gathers the next entries meanwhile.
  private func isWorthWaiting(for writes: [Output.Write]) -> Bool {
    guard !writes.isEmpty, !inbox.hasCalls else { return false }
    return wasLeading ? writes.count == 1 && writes[0].isLone : writes.allSatisfy { $0.hardState == nil }
  }

  /// - Returns: as `performUrgent`.
  func perform(_ output: ReplicaOutput) -> Bool {
    let isAboutToWrite = performUrgent(output)
    publish(output.publications)
    for (token, failure) in output.failures {
      guard let completion = proposals.removeValue(forKey: token) else { continue }
      if case .refused(let error) = failure {
        refuse(ServerError(error), completion)
      } else {
        completion(self, .failure(serverError(failure)))
      }
    }
    for read in output.reads { reads.removeValue(forKey: read.token)?.completion(read.isConfirmed) }
    for task in output.tasks { perform(task) }
    if let order = output.snapshot { disk.take(order) { [inbox] in inbox.give(.snapshotTaken($0)) } }
    for event in output.events {
      switch event {
      case .membership: noteMembers()
      case .quarantined(let reason): disk.remember(damage: reason)
      default: break
      }
    }
    for notice in output.notices { logger.log(LogLevel(notice.level), notice.message) }
    let now = Clock.monotonicNanoseconds
    for (token, read) in reads where read.until <= now {
      reads[token] = nil
      read.completion(false)
    }
    sendAnswers()
    recordMetrics(committed: output.publications.count)
    return isAboutToWrite
  }

  func perform(_ task: Output.Task) {
    switch task {
    case .readEntries(let index, let bytes, let follower):
      disk.readEntries(from: index, bytes: bytes) { [inbox] in inbox.give(.entriesRead($0, for: follower)) }
    case .readPiece(let snapshot, let offset, let count, let follower):
      disk.readPiece(of: snapshot, offset: offset, count: count) { [inbox] in
        inbox.give(.pieceRead($0, of: snapshot, offset: offset, for: follower))
      }
    case .writePiece(let piece): disk.writePiece(piece) { [inbox] in inbox.give(.pieceWritten(piece, $0)) }
    case .install(let snapshot): disk.install(snapshot) { [inbox] in inbox.give(.installed(snapshot, $0)) }
    case .compact(let position): disk.compact(through: position)
    }
  }

  func publish(_ publications: [Publication]) {
    guard !publications.isEmpty else { return }
    let state = Shared(replica.committed)
    // First, so that a node's first copy of a topic, and its right to it, are never older than an answer or an allocation.
    catalogNews.note(publications, leadingTo: state)
    // What nobody needs any more of the state before is let go when all is said.
    let former = committed.publish(state)
    defer { withExtendedLifetime(former) {} }
    // Who waits for an answer comes before who follows what happens.
    for case .applied(let applied) in publications {
      guard let token = applied.token, let completion = proposals.removeValue(forKey: token) else { continue }
      completion(self, .success(Applied(applied.changes, committed: state)))
    }
    sendAnswers()
    var changes: [Changes] = []
    changes.reserveCapacity(publications.count)
    for publication in publications {
      switch publication {
      case .applied(let applied): changes.append(applied.changes)
      case .replaced:
        tell(of: changes)
        changes.removeAll()
        // Whoever follows changes has missed some: it begins anew.
        feeds.closeAll()
        events.dropFollowers()
        jobHealth.noteReplacement(by: state)
        watches.wakeAll()
      }
    }
    tell(of: changes)
    jobHealth.note(changes, leadingTo: state)
  }

  /// Hands on what was changed to those who follow it.
  private func tell(of changes: [Changes]) {
    feeds.publish(changes)
    watches.wake(changes.lazy.flatMap(\.watchKeys))
    events.publish(changes)
  }

  /// What changes with leadership.
  func noteLeadership() {
    if !isTakingOver { resumeTakeover() }
    recordLeadership()
    let isLeading = look { $0.isLeading }
    guard isLeading != wasLeading else { return }
    wasLeading = isLeading
    autopilot = Autopilot()
    guard wasLeading else { return }
    // Whoever restores a snapshot asked the leader before this one, and begins anew.
    if let restoration = replica.state.reader.restoration, !restoration.isNone {
      replica.propose(.restorePiece(RestorePiece()), token: 0, at: instant())
      executor.wake()
    }
    // A cluster that is new takes what is configured.
    if replica.state.reader.autopilotConfiguration.modifyIndex == 0,
      let configured = configuration.autopilotConfiguration
    {
      var payload = AutopilotConfigurationUpdate()
      payload.configuration = configured
      payload.expectedIndex = 0
      replica.propose(.autopilotConfiguration(payload), token: 0, at: instant())
      executor.wake()
    }
    guard replica.state.reader.schedulerConfiguration.modifyIndex == 0,
      let configured = configuration.schedulerConfiguration
    else { return }
    var payload = SchedulerConfigurationUpdate()
    payload.configuration = configured
    if configured.schedulerAlgorithm.isEmpty { payload.configuration.schedulerAlgorithm = "binpack" }
    payload.expectedIndex = 0
    replica.propose(.schedulerConfiguration(payload), token: 0, at: instant())
    executor.wake()
  }

  func resumeTakeover() {
    for continuation in takeover { continuation.resume() }
    takeover = []
  }

  /// Returns the committed state, for a backup.
  /// - Throws: `.unavailable` if this server has not loaded the cluster's state. Its backup would be empty or far too old.
  func snapshotOrder() throws(ServerError) -> SnapshotOrder {
    let applied = replica.applied.index

    // A server that starts has only its own last snapshot, until a leader says how much of its log is committed.
    let isBehindOwnLog = applied == replica.core.snapshot?.position.index && applied < replica.core.last.index
    guard applied == 0 || isBehindOwnLog && replica.core.leader == nil else { return replica.snapshotOrder }

    throw ServerError(
      .unavailable,
      "server \(configuration.name) has not loaded the cluster's state, because no leader has sent it since the server "
        + "started: ask another server, or stop this one and copy <data_dir>/server")
  }
}

extension Output.Write {
  /// Whether it looks like the only thing that anybody wants: the thread that brought it may as well wait for the disk. With more
  /// on its way that thread has better things to do. What clients report together shares an entry, so that its size counts.
  fileprivate var isLone: Bool { entries.count == 1 && entries[0].bytes.count < 512 }
}

extension LogLevel {
  init(_ level: Notice.Level) {
    switch level {
    case .info: self = .info
    case .warning: self = .warn
    case .error: self = .error
    }
  }
}
