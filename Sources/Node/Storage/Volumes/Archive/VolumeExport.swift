internal import Codec
internal import Linux
internal import Locks
internal import Log
internal import Model
internal import Transfer
internal import Workload

/// Writes an archive that shows a volume at one moment, and freezes the volume's writers as briefly as the node allows.
///
/// The reader of the archive may be slow, so the moment is captured on the node and sent after the thaw:
///
/// 1. With reflinks, each file is cloned during the freeze.
/// 2. Otherwise the volume is copied while its tasks run, as in a move, and only the last changes are copied during the freeze.
/// 3. If neither works, the archive is sent during the freeze, with a warning.
///
/// It blocks, and so belongs inside `transferring`.
struct VolumeExport {
  private enum Moment {
    case snapshot(TreeSnapshot)
    case copy(LocalCopy)
    /// It has been written to the archive already.
    case sent
  }

  /// While the volume is copied, only a report keeps proxies from hanging up, and shows that the caller has gone.
  private static let reportInterval: Duration = .seconds(2)
  private static let changed: ClientError = .init(
    .conflict,
    "it was changed meanwhile, by a task that was starting or by a process that is none of its tasks: "
      + "try again, or use -live")

  private let tree: FileTree
  private let volume: VolumeArchiver
  private let report: VolumeArchiver.Report
  private var archive: TarExport
  private var status: VolumeArchiveStatus = .init()
  private var place: ExportSpace.Place?
  private var copy: LocalCopy?
  /// Why there is no copy.
  private var copyProblem: String?

  init(_ tree: FileTree, of volume: VolumeArchiver, to channel: any ByteSink, report: @escaping VolumeArchiver.Report) {
    self.tree = tree
    self.volume = volume
    self.report = report
    archive = TarExport(to: channel)
  }

  mutating func run(isLive: Bool) async throws -> VolumeArchiveStatus {
    defer { removeCopy() }
    status.totalBytes = try tree.survey().bytes
    try await report(status)

    if isLive {
      try await archive.add(tree)
    } else {
      // A volume without writers is copied too, or its tasks could not start until the download ends.
      try await prepare()
      try await send(try await captureWhileFrozen())
    }

    try await archive.finish()
    return status
  }

  private func writers() async -> Set<Identifier> { Set(await volume.users(volume.name).filter(\.value).keys) }

  // MARK: While the tasks run

  private mutating func prepare() async throws {
    // A reflink waits for its file's unwritten pages. Most of them can be written now.
    if TreeSnapshot.isPossible(of: tree) { return try tree.synchronize() }

    do {
      try await copyLive()
    } catch {
      giveUpCopy(after: error)

      // No task is frozen for a caller that has gone.
      try await report(status)
    }
  }

  private mutating func copyLive() async throws {
    let place = try volume.volumes.exportSpace.makePlace(for: status.totalBytes, outside: volume.info.path)
    self.place = place

    var copy = try LocalCopy(of: tree, at: place.path)
    let lastReport = Mutex(ContinuousClock.now)
    var copiedBytes: [Int64] = []
    repeat {
      let copied = try await copy.update(isLive: true) { [report, status] in
        try place.requireSpace()
        guard lastReport.withLock({ $0 }) + Self.reportInterval < .now else { return }

        lastReport.withLock { $0 = .now }
        try await report(status)
      }
      copiedBytes.append(copied)
    } while VolumeCopy.isWorthRepeating(after: copiedBytes)
    self.copy = copy
  }

  // MARK: During the freeze

  /// The events explain why tasks do not answer, and why their checks fail.
  private mutating func captureWhileFrozen() async throws -> Moment {
    let volume = volume
    var announced: Set<Identifier> = []
    var moment: Moment = .sent
    var failure: (any Error)?

    volume.volumes.locks.delayStarts(volume.name)
    do {
      let time = try await volume.volumes.freezer.whileFrozen(
        await writers(), preparing: volume.prepareForFreeze, onThaw: { volume.volumes.locks.allowStarts(volume.name) },
        { frozen, freeze in
          announced = frozen
          await volume.announce("Frozen for an export of volume \"\(volume.name)\"", frozen)
          moment = try await capture(during: freeze, hasFrozenTasks: !frozen.isEmpty)
        })
      status.frozenFor = time
    } catch {
      failure = error
    }

    await volume.announce("Thawed after the export of volume \"\(volume.name)\"", announced)
    if let failure { throw failure }
    return moment
  }

  private mutating func capture(during freeze: Freeze, hasFrozenTasks: Bool) async throws -> Moment {
    if let finished = try await finishCopy() { return .copy(finished) }

    // Cloning fails at once where there are no reflinks.
    let before = try tree.survey()
    let snapshot = try? TreeSnapshot(of: tree)
    if snapshot == nil {
      if hasFrozenTasks { try await warnOfLongFreeze() }
      try await archive.add(tree) { try freeze.requireUninterrupted() }
    }

    guard try tree.survey() == before else { throw Self.changed }
    return snapshot.map(Moment.snapshot) ?? .sent
  }

  /// Returns nil if there is no copy, or the last changes do not fit.
  private mutating func finishCopy() async throws -> LocalCopy? {
    guard var copy, let place else { return nil }

    do {
      _ = try await copy.update(isLive: false) { try place.requireSpace() }
      return copy
    } catch {
      if (error as? ClientError)?.code == .conflict { throw Self.changed }
      giveUpCopy(after: error)
      return nil
    }
  }

  private func warnOfLongFreeze() async throws {
    var warned = status
    warned.warning =
      "the volume's tasks stay frozen until the download ends, because its node could not make a temporary copy of "
      + "\(status.totalBytes >> 20) MiB" + (copyProblem.map { ": " + $0 } ?? "")
    try await report(warned)
  }

  // MARK: After the thaw

  private mutating func send(_ moment: Moment) async throws {
    switch moment {
    case .sent: break
    case .snapshot(let snapshot): try await archive.add(snapshot)
    case .copy(let copy):
      // Somebody who frees space on the node must not leave a part that passes for the whole.
      let before = try copy.tree.survey()
      try await archive.add(copy.tree)
      guard try copy.tree.survey() == before else {
        throw ClientError(.conflict, "its temporary copy on the node was changed: try again")
      }
    }
  }

  private mutating func giveUpCopy(after error: any Error) {
    copyProblem = "\(error)"
    removeCopy()
  }

  private mutating func removeCopy() {
    copy = nil
    guard let place = place.take() else { return }

    do { try Files.removeTree(place.path) } catch {
      volume.volumes.log.error(
        "failed to delete the copy of an export, the next agent tries again", ["error": "\(error)"])
    }
  }
}
