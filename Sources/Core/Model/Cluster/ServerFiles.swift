// What the files of a stopped server say. `Server` reads them, and the CLI prints them.

public import Codec

/// What a snapshot's file says of itself.
public struct SnapshotInspection: Sendable {
  /// How a file carries the keys of the variables and of the cluster's CA.
  public enum KeyRing: String, Sendable {
    case absent
    case unsealed
    /// A passphrase seals the whole file.
    case sealed
    /// A passphrase seals the keys and nothing else.
    case sealedAlone = "sealed, but the state is not"

    /// Whether only a passphrase opens the keys.
    public var needsPassphrase: Bool { self == .sealed || self == .sealedAlone }
  }

  /// The last entry of the log that it contains.
  public var index: UInt64
  /// The term of that entry.
  public var term: UInt64
  /// Its size in bytes.
  public var size: UInt64
  /// The XXH64 of the file.
  public var checksum: UInt64
  /// The version of the file's format.
  public var version: UInt64
  /// The index of the state in it.
  public var stateIndex: UInt64
  /// How many records it has of each kind.
  public var counts: [(kind: String, count: Int)]
  /// The members of the cluster that it was taken in.
  public var members: [String]
  /// How it carries the keys.
  public var keyRing: KeyRing

  /// All its fields.
  public init(
    index: UInt64, term: UInt64, size: UInt64, checksum: UInt64, version: UInt64, stateIndex: UInt64,
    counts: [(kind: String, count: Int)], members: [String], keyRing: KeyRing
  ) {
    self.index = index
    self.term = term
    self.size = size
    self.checksum = checksum
    self.version = version
    self.stateIndex = stateIndex
    self.counts = counts
    self.members = members
    self.keyRing = keyRing
  }
}

/// How far a log goes.
public struct LogSummary: Sendable {
  /// The file beside which the entries are.
  public var path: String
  /// How many entries there are; those that a snapshot holds may be gone.
  public var count: UInt64
  /// The index of the first entry.
  public var firstIndex: UInt64
  /// The index of the last entry.
  public var lastIndex: UInt64

  /// All its fields.
  public init(path: String, count: UInt64, firstIndex: UInt64, lastIndex: UInt64) {
    self.path = path
    self.count = count
    self.firstIndex = firstIndex
    self.lastIndex = lastIndex
  }
}

/// One member of the cluster.
public struct RaftPeer: Sendable {
  /// Its identity.
  public let id: Identifier
  /// Where it took RPC.
  public let address: String
  /// Whether it has a vote.
  public let isVoter: Bool

  /// All its fields.
  public init(id: Identifier, address: String, isVoter: Bool) {
    self.id = id
    self.address = address
    self.isVoter = isVoter
  }
}

/// A stopped server of a cluster that may have lost its quorum.
public protocol StoppedServer: Sendable {
  /// Its identity.
  var id: Identifier { get }
  /// The term of the last entry of its log.
  var lastTerm: UInt64 { get }
  /// The last entry of its log.
  var lastIndex: UInt64 { get }
  /// The members, as the log and the newest snapshot have them.
  var members: [RaftPeer] { get }
  /// Whether the log ends in the middle of a change of the members.
  var isChanging: Bool { get }

  /// Whether the survivors can elect a leader without a recovery.
  func isMajority(_ survivors: [RaftPeer]) -> Bool

  /// Writes the file that makes the survivors the whole cluster at the server's next start, and returns its path.
  func write(_ survivors: [RaftPeer]) throws -> String
}
