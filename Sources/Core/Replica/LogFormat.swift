public import Raft
internal import State

/// Versions of the log's contents, which let servers of two releases form one cluster during a rolling upgrade.
///
/// Every server gossips the newest format that it reads. A leader refuses an entry whose `LogEntry.format` some member does not
/// read, and does not admit a server that cannot read what the log already holds.
public enum LogFormat {
  /// The newest format that this version reads and writes.
  public static let newest: UInt8 = LogEntry.newestFormat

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
  func oldestReader(in membership: Membership, besides ourselves: ServerID) -> (server: ServerID, format: UInt8)? {
    membership.members.filter { $0.id != ourselves }
      .map { (server: $0.id, format: formats[$0.id] ?? LogFormat.oldest) }
      .filter { $0.format < LogFormat.newest }
      .min { $0.format < $1.format }
  }
}

extension Replica {
  /// Records which log formats the other servers read, according to gossip.
  public mutating func setLogFormats(of servers: [AutopilotServer]) { peerFormats = PeerFormats(servers) }

  /// Why `entry` must not be written yet; nil if all members can apply it.
  func formatFailure(_ entry: LogEntry) -> ProposalFailure? {
    let needed = state.reader.logFormat(neededBy: entry)
    guard needed > peerFormats.floor,
      let oldest = peerFormats.oldestReader(in: core.membership.membership, besides: id), oldest.format < needed
    else { return nil }
    return .unreadable(by: oldest.server, reads: oldest.format, needed: needed)
  }
}
