public import Codec

/// How the leader looks after the members of the cluster. Durations are texts such as `10s`, as the API has them.
public struct AutopilotConfiguration: Record {
  /// Whether a server that has failed is taken out when another is there in its place.
  public var cleanupDeadServers = true
  /// A server that was not in contact with the leader for longer is not healthy.
  public var lastContactThreshold = "200ms"
  /// A server whose log is further behind is not healthy.
  public var maxTrailingLogs: UInt64 = 250
  /// Voters that stay whatever happens to them.
  public var minQuorum = 0
  /// For so long a new server must have been healthy before it gets a vote.
  public var serverStabilizationTime = "10s"
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// What clients of the API look for and this version does not do: always false, and refused when set.
  public var enableRedundancyZones = false
  /// As `enableRedundancyZones`.
  public var disableUpgradeMigration = false
  /// As `enableRedundancyZones`.
  public var enableCustomUpgrades = false

  /// The documented defaults.
  public init() {}

  /// `lastContactThreshold`.
  public var contactThreshold: Nanoseconds { Nanoseconds(parsing: lastContactThreshold) ?? .milliseconds(200) }
  /// `serverStabilizationTime`.
  public var stabilizationTime: Nanoseconds { Nanoseconds(parsing: serverStabilizationTime) ?? .seconds(10) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CleanupDeadServers", &cleanupDeadServers)
    v.field(2, "LastContactThreshold", &lastContactThreshold)
    v.field(3, "MaxTrailingLogs", &maxTrailingLogs)
    v.field(4, "MinQuorum", &minQuorum)
    v.field(5, "ServerStabilizationTime", &serverStabilizationTime)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
    v.field(8, "EnableRedundancyZones", &enableRedundancyZones, .jsonOnly)
    v.field(9, "DisableUpgradeMigration", &disableUpgradeMigration, .jsonOnly)
    v.field(10, "EnableCustomUpgrades", &enableCustomUpgrades, .jsonOnly)
  }

  /// The option that is set although this version does not have what it turns on; nil when there is none.
  public var unsupportedOption: String? {
    if enableRedundancyZones { return "EnableRedundancyZones" }
    if disableUpgradeMigration { return "DisableUpgradeMigration" }
    return enableCustomUpgrades ? "EnableCustomUpgrades" : nil
  }
}

/// How healthy one member of the cluster is.
public struct ServerHealth: Record {
  /// The server's identity, which it keeps in its data directory.
  public var id: Identifier = .none
  /// `<node>.<region>`, as gossip knows it.
  public var name = ""
  /// Of its RPC.
  public var address = ""
  /// What gossip says: alive, failed, left, or none.
  public var serfStatus = ""
  /// Version of its program.
  public var version = ""
  /// Whether it leads.
  public var leader = false
  /// How long ago it answered the leader, as a duration.
  public var lastContact = ""
  /// Term of the last entry of its log.
  public var lastTerm: UInt64 = 0
  /// Index of the last entry of its log.
  public var lastIndex: UInt64 = 0
  /// In contact, near enough to the end of the log, and alive for gossip.
  public var healthy = false
  /// Whether it has a vote.
  public var voter = false
  /// Since when it is as healthy as it is.
  public var stableSince: Timestamp = .zeroValue

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "Address", &address)
    v.field(4, "SerfStatus", &serfStatus)
    v.field(5, "Version", &version)
    v.field(6, "Leader", &leader)
    v.field(7, "LastContact", &lastContact)
    v.field(8, "LastTerm", &lastTerm)
    v.field(9, "LastIndex", &lastIndex)
    v.field(10, "Healthy", &healthy)
    v.field(11, "Voter", &voter)
    v.field(12, "StableSince", &stableSince)
  }
}

/// How healthy the cluster is.
public struct OperatorHealth: Record {
  /// Whether every server is healthy.
  public var healthy = false
  /// How many servers may fail before there is no majority.
  public var failureTolerance = 0
  /// One entry per member.
  public var servers: [ServerHealth] = []
  /// The member that leads.
  public var leader: Identifier = .none
  /// The members with a vote.
  public var voters: [Identifier] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Healthy", &healthy)
    v.field(2, "FailureTolerance", &failureTolerance)
    v.field(3, "Servers", &servers)
    v.field(4, "Leader", &leader)
    v.field(5, "Voters", &voters)
  }
}

/// The members of the cluster as the consensus has them.
public struct RaftConfiguration: Record {
  /// One member.
  public struct Server: Record {
    /// The member's identity.
    public var id: Identifier = .none
    /// The name in the pool; `(unknown)` when gossip does not know it.
    public var node = ""
    /// `host:port` of its RPC.
    public var address = ""
    /// Whether it leads.
    public var leader = false
    /// Whether it has a vote.
    public var voter = false
    /// Version of the protocol between servers, as text.
    public var raftProtocol = "3"

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "ID", &id)
      v.field(2, "Node", &node)
      v.field(3, "Address", &address)
      v.field(4, "Leader", &leader)
      v.field(5, "Voter", &voter)
      v.field(6, "RaftProtocol", &raftProtocol)
    }
  }

  /// One entry per member.
  public var servers: [Server] = []
  /// Of the log entry that made them so.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Servers", &servers)
    v.field(2, "Index", &index)
  }
}
