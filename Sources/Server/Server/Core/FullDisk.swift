internal import Linux
internal import Raft
internal import Replica
internal import State
internal import Storage

extension ServerCore {
  /// A server that has no others to take over keeps its `DiskReserve` for what frees space, such as stopping and purging jobs.
  func refusalForFullDisk(of entry: LogEntry) -> ServerError? {
    switch entry {
    case .jobRegistration, .childJobLaunch, .variableChange, .restorePiece: break
    default: return nil
    }
    guard look({ $0.core.decidesAlone }) else { return nil }
    let now: Int64 = Clock.monotonicNanoseconds
    if reserve.isInUse || now - reserve.checkedAt > 20_000_000 {
      reserve = (DiskReserve(ofStore: configuration.logPath).isInUse, now)
    }
    guard reserve.isInUse else { return nil }
    return ServerError(
      .unavailable,
      "the disk of \(configuration.logPath) is full, and its reserve is kept for stopping and purging jobs: free space on it"
    )
  }
}
