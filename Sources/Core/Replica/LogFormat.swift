internal import Model
internal import Raft
internal import State

/// Versions of the log's contents, which let servers of two releases form one cluster during a rolling upgrade.
///
/// Every server gossips the newest format that it reads. A leader refuses an entry whose `LogEntry.format` some member does not
/// read, and does not admit a server that cannot read what the log already holds. Work that would write a new format unasked
/// waits for `Replica.allRead`.
public enum LogFormat {
  /// The newest format that this version reads and writes.
  public static let newest: UInt8 = LogEntry.newestFormat

  /// The first format with the cluster's id, its CA and revocations.
  public static let clusterTrust: UInt8 = 7

  /// The first format with editions of jobs, and with nodes that reopen after their own drain.
  public static let safeDefaults: UInt8 = 7

  /// What every member reads. One that reads less is sent nothing until it is upgraded.
  static let oldest: UInt8 = SeraiVersion.oldestPeer.logFormat
}

extension Replica {
  /// Records which log formats the other servers read, according to gossip.
  public mutating func setLogFormats(of servers: [AutopilotServer]) {
    peerFormats = Dictionary(servers.map { ($0.id, $0.logFormat) }, uniquingKeysWith: min)
  }

  /// Whether entries of a format may be written.
  public func allRead(_ format: UInt8) -> Bool { formatFailure(needing: format) == nil }

  /// Why `entry` must not be written yet; nil if all members can apply it.
  func formatFailure(_ entry: LogEntry) -> ProposalFailure? {
    formatFailure(needing: state.reader.logFormat(neededBy: entry))
  }

  private func formatFailure(needing needed: UInt8) -> ProposalFailure? {
    guard needed > LogFormat.oldest else { return nil }

    for member in core.membership.membership.members where member.id != id {
      // A member that gossip does not know at the moment reads what the log holds already, or it would not be one.
      let reads = max(peerFormats[member.id] ?? state.reader.logFormat, LogFormat.oldest)
      if reads < needed { return .unreadable(by: member.id, reads: reads, needed: needed) }
    }
    return nil
  }
}
