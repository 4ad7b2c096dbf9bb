public import Raft
internal import State

/// Versions of the log's contents, which let servers of two releases form one cluster during a rolling upgrade.
///
/// Every server gossips the newest format that it reads. A leader refuses an entry whose `LogEntry.format` some member does not
/// read, and does not admit a server that cannot read what the log already holds.
public enum LogFormat {
  /// The newest format that this version reads and writes.
  public static let newest: UInt8 = LogEntry.newestFormat

  /// The first format with standbys, image digests and template rollouts.
  public static let rollouts: UInt8 = 4
  /// The first format that stores the order of reports.
  public static let orderedReports: UInt8 = 5
  /// The first format in which a replacement waits for its predecessor on another node.
  static let replacements: UInt8 = 5
  /// The first format with `ClockCorrection`.
  static let clockCorrections: UInt8 = 5
  /// The first format with the cluster's CA and with revocations.
  public static let clusterTrust: UInt8 = 7
  /// The first format with `ClusterNaming`.
  public static let clusterIDs: UInt8 = 7
  /// What a member is assumed to read while gossip does not know it.
  static let oldest: UInt8 = 1

  /// The newest format that every member reads.
  /// - Parameter servers: the other servers that gossip knows.
  public static func common(_ membership: Membership, _ servers: [AutopilotServer], ourselves: ServerID) -> UInt8 {
    PeerFormats(servers).oldestReader(in: membership, besides: ourselves)?.format ?? newest
  }
}

/// The newest log format that each of the other servers reads.
struct PeerFormats: Sendable {
  private let formats: [ServerID: UInt8]
  /// A format that all servers read, whichever of them are members.
  let floor: UInt8

  init(_ servers: [AutopilotServer] = []) {
    formats = Dictionary(servers.map { ($0.id, $0.logFormat) }, uniquingKeysWith: min)
    floor = formats.values.reduce(LogFormat.oldest, min)
  }

  /// The member, voter or not, that reads the least; nil if all read what this version does.
  func oldestReader(in membership: Membership, besides ourselves: ServerID, assuming unknown: UInt8 = LogFormat.oldest)
    -> (server: ServerID, format: UInt8)?
  {
    membership.members.filter { $0.id != ourselves }
      .map { (server: $0.id, format: formats[$0.id] ?? max(unknown, LogFormat.oldest)) }
      .filter { $0.format < LogFormat.newest }
      .min { $0.format < $1.format }
  }
}

extension Replica {
  /// Records which log formats the other servers read, according to gossip.
  public mutating func setLogFormats(of servers: [AutopilotServer]) { peerFormats = PeerFormats(servers) }

  /// Whether entries of a format may be written.
  public func allRead(_ format: UInt8) -> Bool { formatFailure(needing: format) == nil }

  /// Why `entry` must not be written yet; nil if all members can apply it.
  func formatFailure(_ entry: LogEntry) -> ProposalFailure? {
    formatFailure(needing: state.reader.logFormat(neededBy: entry))
  }

  /// A member that gossip does not know at the moment reads what the log holds already, or it would not be one.
  private func formatFailure(needing needed: UInt8) -> ProposalFailure? {
    guard needed > peerFormats.floor,
      let oldest = peerFormats.oldestReader(
        in: core.membership.membership, besides: id, assuming: state.reader.logFormat), oldest.format < needed
    else { return nil }
    return .unreadable(by: oldest.server, reads: oldest.format, needed: needed)
  }
}
