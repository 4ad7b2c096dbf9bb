internal import Linux
internal import Log

/// One sink's view of one allocation: its streams, and what was dropped of them. Used on the sink's thread only.
final class FollowedAllocation {
  /// Lines of it are in the batch that is being sent, so its cursors are ahead of the receiver and must not be stored.
  var isInFlight: Bool = false
  /// When the allocation was deleted, as of the last look; 0 while it exists.
  private(set) var releasedAt: Int64 = 0

  private let files: SourceFiles
  private let configuration: LogSinkConfiguration
  private let link: SinkLink
  private let log: Logger
  private var streams: [StreamReader]
  /// Which stream is read first in the next batch.
  private var turn: Int = 0
  /// The sink is new to an allocation that ran before: what was rotated away until now is no loss of the sink's.
  private var isJoining: Bool
  private var lastLook: Int64 = 0
  private var unreported: [DropReason: (bytes: Int64, detail: String)] = [:]
  private var lastReport: Int64?
  private var lastProblem: SystemError?

  private static let second: Int64 = 1_000_000_000

  init(_ files: SourceFiles, _ configuration: LogSinkConfiguration, link: SinkLink, log: Logger) {
    (self.files, self.configuration, self.link, self.log) = (files, configuration, link, log)
    let stored: [Cursor]? = files.cursors(of: configuration.name)
    streams = files.source.streams.enumerated().map { index, name in
      StreamReader(name, fileBytes: files.source.tasks[name.task] ?? 0, cursor: stored?[index] ?? Cursor())
    }
    isJoining = stored == nil && files.isRestored
    if stored == nil && !isJoining { storeCursors() }
  }

  var id: String { files.source.allocation }
  var pendingBytes: Int64 { streams.reduce(0) { $0 + $1.pendingBytes } }
  var isFinished: Bool { releasedAt > 0 && !isInFlight && pendingBytes == 0 }

  /// An allocation that has been quiet for a while is looked at once a second; a deleted one does not change.
  func isDue(_ now: Int64) -> Bool {
    let isActive: Bool = streams.contains { now - $0.lastGrowth < 10 * Self.second }
    return releasedAt == 0 && now - lastLook >= (isActive ? Self.second / 10 : Self.second)
  }

  func look(now: Int64) {
    lastLook = now
    visitFolder { folder, _ throws(SystemError) in try look(in: folder, now: now) }
    if isJoining {
      isJoining = false
      storeCursors()
    }
    if lastReport.map({ now - $0 >= 60 * Self.second }) ?? true { reportDrops() }
  }

  private func look(in folder: borrowing FileDescriptor, now: Int64) throws(SystemError) {
    for index in streams.indices {
      let skipped: Int64 = try streams[index].look(in: folder, now: now)
      guard skipped > 0, !isJoining else { continue }
      drop(skipped, .rotated, detail: "the sink is slower than task \"\(streams[index].name.task)\", or was away")
      if !isInFlight { storeCursors() }
    }
  }

  /// The next lines of its streams.
  func read(_ room: inout BatchRoom) -> [LineGroup] {
    var groups: [LineGroup] = []
    let splitter = LineSplitter(maxLineBytes: configuration.maxLineBytes)
    let now: Int64 = Clock.monotonicNanoseconds
    turn = (turn + 1) % max(streams.count, 1)
    visitFolder { folder, isReleased throws(SystemError) in
      try look(in: folder, now: now)
      for index in Array(streams.indices[turn...]) + streams.indices[..<turn] {
        guard streams[index].pendingBytes > 0, !room.isUsedUp else { continue }
        let exceedsRoom: Bool = streams[index].pendingBytes > room.bytes
        let lines: [Line] = try streams[index].read(
          in: folder, splitter, maxBytes: room.bytes, maxLines: room.lines, hasEnded: isReleased, now: now)
        if lines.isEmpty { continue }
        let group = LineGroup(labels: labels(of: streams[index].name), lines: lines)
        groups.append(group)
        room.bytes = exceedsRoom ? 0 : room.bytes - Int(group.size)
        room.lines -= lines.count
        isInFlight = true
      }
    }
    return groups
  }

  private func labels(of stream: StreamName) -> [String: String] {
    var labels: [String: String] = configuration.labels.merging(files.source.labels) { $1 }
    (labels["alloc_id"], labels["task"], labels["stream"]) = (id, stream.task, stream.kind)
    return labels
  }

  /// Gives up what is pending of a deleted allocation.
  func discard(because detail: String = "max_backlog is used up") {
    drop(streams.indices.reduce(0) { $0 + streams[$1].discard() }, .backlog, detail: detail)
    if !isInFlight { storeCursors() }
  }

  func drop(_ bytes: Int64, _ reason: DropReason, detail: String) {
    guard bytes > 0 else { return }
    link.count { $0.droppedBytes[reason, default: 0] += bytes }
    unreported[reason] = ((unreported[reason]?.bytes ?? 0) + bytes, detail)
  }

  func reportDrops() {
    for (reason, drop) in unreported {
      log.warn(
        "dropped task output",
        [
          "job": files.source.labels["job"] ?? "", "alloc_id": id, "bytes": String(drop.bytes),
          "reason": reason.rawValue, "detail": drop.detail,
        ])
      lastReport = Clock.monotonicNanoseconds
    }
    unreported = [:]
  }

  func storeCursors() {
    do throws(SystemError) { try files.store(streams.map(\.cursor), of: configuration.name) } catch {
      note("failed to store how far logs are forwarded, a restart will send lines again", error)
    }
  }

  /// - Returns: whether no other sink needs it.
  func finish() -> Bool {
    reportDrops()
    do throws(SystemError) { return try files.finish(for: configuration.name) } catch {
      note("failed to remove forwarded logs, the next agent tries again", error)
      return true
    }
  }

  private func visitFolder(_ body: (borrowing FileDescriptor, Bool) throws(SystemError) -> Void) {
    var isFound: Bool = false
    do throws(SystemError) {
      releasedAt = try files.withFolder { folder, isReleased throws(SystemError) in
        isFound = true
        try body(folder, isReleased)
      }
      if releasedAt > 0 && !isFound && pendingBytes > 0 { discard(because: "its log files could not be kept") }
    } catch {
      // The rotation can delete a file between a look and a read; the next look counts it.
      if error.errno != .noSuchFile { note("failed to read log files, retrying", error) }
    }
  }

  private func note(_ message: String, _ error: SystemError) {
    guard error.errno != lastProblem?.errno else { return }
    lastProblem = error
    log.error(message, ["alloc_id": id, "error": "\(error)"])
  }
}
