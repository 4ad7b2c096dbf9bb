internal import Codec

/// What servers ask of each other, beside the requests of clients that they hand on.
enum ServerRPC {
  /// A stream of the consensus' messages in both directions, each with its length before it.
  static let consensus = "Server.Consensus"
  /// What the stream is opened with. Without it, a server of 0.5 sends nothing back on the stream.
  static let twoWay: [UInt8] = [1]
  /// `ForwardedCall` → the answer of the method that it names. Refused with `noLeader` by a server that does not lead.
  static let forward = "Server.Forward"
  /// Nothing → `ProbeAnswer`.
  static let probe = "Server.Probe"
  /// `BootstrapReservationRequest` → `BootstrapReservationAnswer`.
  static let bootstrapReservation = "Server.Promise"
  /// The id of a node as text → one byte: whether its client is connected to the server that is asked. With a second id
  /// after a space: whether that client is another process than the one with this id, and answers.
  static let hasNode = "Server.HasNode"

  /// `VariableKeyRing` → the same of the server that is asked, which has all of both by then.
  static let variableKeys = "Server.VariableKeys"
  /// The id of a key of variables as text → nothing. The server that is asked does not have that key any more.
  static let forgetVariableKey = "Server.ForgetVariableKey"

  /// `AllocationDataRequest` → the data, as a stream, of a node whose client is connected to the server that is asked.
  static let relayAllocationData = "Server.AllocationData"
  /// The same for a `HostVolumeDataRequest`.
  static let relayVolumeData: String = "Server.HostVolumeData"

  /// `RelayedNodeCall` → the answer of a client that is connected to the server that is asked.
  static let relayNodeCall: String = "Server.CallNode"

  /// `ReplicationWait` → nothing, once the leader has copied that much of the authoritative region.
  static let waitForCopy: String = "Server.WaitForCopy"

  /// Nothing → `Enrolment.Answer` with the CA alone, for another region while the regions close.
  static let shareCA: String = "Server.ShareCA"

  /// The longest message of the consensus: the largest entry and room for what is around it.
  static let maximumMessageBytes = 64 << 20
}

/// A call that a server hands on to the leader.
struct ForwardedCall: Record {
  var method = ""
  var body = Blob([])
  /// `RPCRequest.isVouchedFor` at the server that the client is connected to.
  var isVouchedFor: Bool = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Method", &method)
    v.field(2, "Body", &body)
    v.field(165, "IsVouchedFor", &isVouchedFor)
  }
}

/// What a server says of its part in a cluster.
struct ProbeAnswer: Record {
  var id: Identifier = .none
  /// It has no part in any cluster yet.
  var isBlank = false
  /// The members of its cluster, as far as it knows.
  var members: [Identifier] = []
  /// What it gossips of itself. Nil while it is starting, and from an older server, for which gossip has to be believed.
  var record: ServerRecord?
  /// Its gossip has not begun yet.
  var isStarting: Bool = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "IsBlank", &isBlank)
    v.field(3, "Members", &members)
    v.field(4, "Record", &record)
    v.field(5, "IsStarting", &isStarting)
  }
}

/// A server asks another to become a member of the cluster that it is about to make, and of no other.
struct BootstrapReservationRequest: Record {
  var proposer: Identifier = .none

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Proposer", &proposer) }
}

/// The answer.
struct BootstrapReservationAnswer: Record {
  var isReserved = false
  var reason = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "IsPromised", &isReserved)
    v.field(2, "Reason", &reason)
  }
}
