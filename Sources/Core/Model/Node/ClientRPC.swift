// What a client agent and the servers say to each other: the Records of the `Node.*` methods of the RPC transport.
//
// Every request carries the node's id and its secret; a server refuses an id with another secret than the one it was
// registered with. `Node.WatchAllocations` is a stream from server to client, the others are one request and one answer.

public import Codec

/// The names of the methods.
public enum ClientRPC {
  /// `NodeRegisterRequest` → `NodeHeartbeatResponse`.
  public static let register = "Node.Register"
  /// Of a server to a client, with nothing: any answer, a refusal too, shows that the client is there.
  public static let ping = "Node.Ping"
  /// `NodeUpdateStatusRequest` → `NodeHeartbeatResponse`: the heartbeat.
  public static let updateStatus = "Node.UpdateStatus"
  /// `NodeWatchAllocationsRequest` (what the stream is opened with) → a stream of `NodeAllocationsMessage` in frames.
  public static let watchAllocations = "Node.WatchAllocations"
  /// `NodeUpdateAllocationsRequest` → `NodeUpdateAllocationsResponse`.
  public static let updateAllocations = "Node.UpdateAllocations"
  /// `NodeEmitEventsRequest` → `NodeEmitEventsResponse`.
  public static let emitEvents = "Node.EmitEvents"
  /// `NodeRecordRunsRequest` → `NodeRecordRunsResponse`.
  public static let recordRuns = "Node.RecordRuns"
  /// `NodeDrainRequest` → `NodeDrainResponse`: a client that is about to leave has its own node drained.
  public static let drain = "Node.Drain"
  /// `NodeServicesRequest` → `NodeServicesResponse`, when there is something newer than the client knows.
  public static let services = "Node.Services"
  /// `NodeVariablesRequest` → `NodeVariablesResponse`, when there is something newer than the client knows.
  public static let variables = "Node.Variables"
  /// `AllocationDataRequest` of a client to a server → a stream of what the allocation before left in its directories, when
  /// it has ended (`ephemeral_disk` with `migrate`). The server hands on what that allocation's node sends.
  public static let allocationData = "Allocation.Data"
  /// The same of a server to the client of the allocation before.
  public static let allocationDataOfNode = "Allocation.DataOfNode"

  // How a server refuses, as codes of the transport's errors:
  // - not found: it does not know the node (collected, or the server's data is new): the client registers again;
  // - permission denied: the node is known with another secret, or has another client that is there, so this is somebody
  //   else's id: trying again can't help as long as both run;
  // - conflict: the node holds the data of another cluster: it keeps that, and tries again;
  // - no leader, unavailable: this server cannot answer now: the client tries another one.

  /// One message of the stream: four bytes of length, most significant first, and that many bytes of the record in the
  /// binary format. (The transport's streams keep no borders between writes.)
  public static func frame<Message: Record>(_ message: Message) -> [UInt8] {
    let body = Binary.encode(message)
    var bytes: [UInt8] = []
    bytes.reserveCapacity(body.count + 4)
    for shift in [24, 16, 8, 0] { bytes.append(UInt8(truncatingIfNeeded: body.count >> shift)) }
    bytes += body
    return bytes
  }

  /// Puts the messages of a stream together again.
  public struct FrameReader: Sendable {
    /// Longer messages are refused: a peer must not make us keep more than this.
    private let maximumBytes: Int
    private var bytes: [UInt8] = []
    private var taken = 0

    /// For a stream of which nothing has been read.
    public init(maximumBytes: Int = 1 << 30) { self.maximumBytes = maximumBytes }

    /// Bytes of the message that is not whole yet.
    public var heldBytes: Int { bytes.count - taken }

    /// Adds what was read from the stream.
    public mutating func append(_ more: [UInt8]) {
      if taken > 0 {
        bytes.removeFirst(taken)
        taken = 0
      }
      bytes += more
    }

    /// The next whole message; nil when more bytes are needed.
    /// - Throws: `CodecError` for a message that is too long or no such record.
    public mutating func next<Message: Record>(_ type: Message.Type) throws(CodecError) -> Message? {
      guard let range = try nextRange() else { return nil }
      return try Binary.decode(type, fromPeer: bytes, range: range)
    }

    /// The same, not decoded.
    public mutating func next() throws(CodecError) -> [UInt8]? { try nextRange().map { Array(bytes[$0]) } }

    private mutating func nextRange() throws(CodecError) -> Range<Int>? {
      guard bytes.count - taken >= 4 else { return nil }
      let length = bytes[taken..<taken + 4].reduce(0) { $0 << 8 | Int($1) }
      guard length <= maximumBytes else {
        throw CodecError(offset: 0, problem: "a message of \(length) bytes, more than \(maximumBytes)")
      }
      guard bytes.count - taken - 4 >= length else { return nil }
      let start = taken + 4
      taken = start + length
      return start..<taken
    }
  }
}

/// Makes a node known, or tells that something about it has changed.
public struct NodeRegisterRequest: Record {
  /// Everything about the node but what servers decide: status, eligibility, drain, events, indexes.
  public var node = Node()
  /// Proves the node's identity from now on.
  public var secretID: Identifier = .none
  /// Made anew at each start of an agent: tells a client that comes back from one that has a copy of its data directory.
  public var process: Identifier = .none
  /// Servers that do not know the node are to answer "not found": they may be another cluster's.
  public var onlyIfKnown = false
  /// Admits a node that the servers do not know yet; empty if the client has none.
  public var introductionToken: String = ""
  /// The same from `serai setup token`, or the pass that has replaced it; empty if the client has neither.
  public var joinToken: String = ""
  /// Whether the client stores `NodeHeartbeatResponse.pass`.
  public var keepsPass: Bool = false
  /// The cluster whose allocations or volumes the node holds; `none` if it has nothing to lose. No other cluster may admit it.
  public var clusterID: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Registers `node`, whose `secretID` every later call of the same client has to show.
  public init(node: Node, secretID: Identifier, process: Identifier = .none) {
    self.node = node
    self.secretID = secretID
    self.process = process
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Node", &node)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Process", &process)
    v.field(4, "OnlyIfKnown", &onlyIfKnown)
    v.field(65, "IntroductionToken", &introductionToken)
    v.field(165, "JoinToken", &joinToken)
    v.field(166, "KeepsPass", &keepsPass)
    v.field(170, "ClusterID", &clusterID)
  }
}

/// Begins the drain of the node that asks, or asks how far it is.
public struct NodeDrainRequest: Record {
  /// The node that asks, and is to be drained.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// How to drain; absent to be told only whether it is done.
  public var drainSpec: DrainSpec?
  /// The agent has started again: the node is to take work, if only its own drain has closed it.
  public var hasReturned: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Asks for a drain of the node that asks.
  public init(nodeID: Identifier, secretID: Identifier, drainSpec: DrainSpec?) {
    self.nodeID = nodeID
    self.secretID = secretID
    self.drainSpec = drainSpec
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "DrainSpec", &drainSpec)
    v.field(238, "HasReturned", &hasReturned)
  }
}

/// Answer to `NodeDrainRequest`.
public struct NodeDrainResponse: Record {
  /// Nothing that was to go runs on the node any more.
  public var isDrained = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "IsDrained", &isDrained)
  }
}

/// Asks for services, as templates need them.
public struct NodeServicesRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// Where the services are looked for.
  public var namespace = ""
  /// The service whose instances are wanted; empty for the names of all.
  public var name = ""
  /// The index of what the client knows: the answer waits for a newer one.
  public var index: UInt64 = 0
  /// It waits no longer than this.
  public var wait: Nanoseconds = .zero

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Namespace", &namespace)
    v.field(4, "Name", &name)
    v.field(5, "Index", &index)
    v.field(6, "Wait", &wait)
  }
}

/// Answer to `NodeServicesRequest`.
public struct NodeServicesResponse: Record {
  /// Log index of the last change of what was asked for.
  public var index: UInt64 = 0
  /// The instances of the service.
  public var registrations: [ServiceRegistration] = []
  /// The names of all services, when none was named.
  public var services: [ServiceRegistrationStub] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "Registrations", &registrations)
    v.field(3, "Services", &services)
  }
}

/// Asks for variables, as templates need them.
public struct NodeVariablesRequest: Record {
  /// Who asks. Without ACLs a node reads the variables of namespaces that it runs allocations of.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// Where the variables are looked for.
  public var namespace = ""
  /// The path of the variable that is wanted.
  public var path = ""
  /// Wanted is a list of all variables whose paths begin with `path`, without what is in them.
  public var isPrefix = false
  /// The index of what the client knows: the answer waits for a newer one.
  public var index: UInt64 = 0
  /// It waits no longer than this.
  public var wait: Nanoseconds = .zero
  /// Whose rights count when ACLs are on.
  public var reader: VariableReader?
  /// Wanted is no variable, but the changes that have halted a template rollout of the reader's group.
  public var wantsHalts: Bool = false
  /// Wanted are the variable's earlier versions too.
  public var wantsEarlier: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Namespace", &namespace)
    v.field(4, "Path", &path)
    v.field(5, "IsPrefix", &isPrefix)
    v.field(6, "Index", &index)
    v.field(7, "Wait", &wait)
    v.field(70, "Reader", &reader)
    v.field(71, "WantsHalts", &wantsHalts)
    v.field(72, "WantsEarlier", &wantsEarlier)
  }
}

/// Answer to `NodeVariablesRequest`.
public struct NodeVariablesResponse: Record {
  /// Log index of the last change of what was asked for.
  public var index: UInt64 = 0
  /// The variable with what is in it; nil when there is none that the node may read.
  public var variable: Variable?
  /// The list, by path, when one was asked for.
  public var list: [VariableMetadata] = []
  /// For `wantsHalts`.
  public var halted: [SourceChange] = []
  /// For `wantsEarlier`, newest first.
  public var earlier: [Variable] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "Variable", &variable)
    v.field(3, "List", &list)
    v.field(4, "Halted", &halted)
    v.field(5, "Earlier", &earlier)
  }
}

/// Asks for the data of the allocation that another one replaces.
public struct AllocationDataRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// The replacement, which is on the node that asks.
  public var allocation: Identifier = .none
  /// Whose data is wanted.
  public var previous: Identifier = .none
  /// Always true. Without it, a node of 0.5 does not wait for the list of what the receiver has already.
  public var isTwoWay: Bool = false
  /// Between servers, the node that has the data. Without it, that is the node of `previous`.
  public var sourceNode: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Allocation", &allocation)
    v.field(4, "Previous", &previous)
    v.field(10, "IsTwoWay", &isTwoWay)
    v.field(11, "SourceNode", &sourceNode)
  }
}

/// A heartbeat, and the client's word about its own readiness.
public struct NodeUpdateStatusRequest: Record {
  /// The node that sends the heartbeat.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// `ready`, or `down` when the agent leaves for good.
  public var status: NodeStatus = .ready

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A heartbeat, which is a report of `status`.
  public init(nodeID: Identifier, secretID: Identifier, status: NodeStatus = .ready) {
    self.nodeID = nodeID
    self.secretID = secretID
    self.status = status
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Status", &status)
  }
}

/// Answer to a registration and to a heartbeat.
public struct NodeHeartbeatResponse: Record {
  /// The node counts as lost when it is not heard of for this long; the server has added its jitter.
  public var heartbeatTTL: Nanoseconds = .zero
  /// Log index of the node's last change, for the client's next watch.
  public var index: UInt64 = 0
  /// RPC addresses (`host:port`) of all servers that can be asked instead of this one.
  public var servers: [String] = []
  /// The status the servers have for the node now.
  public var status: NodeStatus = .ready
  /// How often the client is to look whether this server still answers; longer where there are many clients.
  public var checkInterval: Nanoseconds = .zero
  /// In the answer to a registration, the join token that the node is to keep from now on; empty for no change.
  public var pass: String = ""
  /// Whether the servers have ACLs on; the client then checks tokens, too.
  public var enforcesACLs: Bool = false
  /// Whether the servers have `acl { enabled = false }`; nil if they do not say.
  public var hasOpenAPI: Bool?
  /// Whether the node is ineligible for scheduling, for the labels of its metrics.
  public var isIneligible: Bool = false
  /// Always true. Without it, a client of 0.5 does not wait for the servers' image digests.
  public var agreesOnImages: Bool = false
  /// Whether the servers hand out turns for template changes.
  public var rollsOutTemplates: Bool = false
  /// The leader's version; empty up to 0.5.
  public var serverVersion: String = ""
  /// The cluster's id; `none` while it has none.
  public var clusterID: Identifier = .none
  /// Whether every server needs a certificate for `server.<region>.nomad`, so that a client loses none by checking that.
  public var requiresServerNames: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HeartbeatTTL", &heartbeatTTL)
    v.field(2, "Index", &index)
    v.field(3, "Servers", &servers)
    v.field(4, "Status", &status)
    v.field(5, "CheckInterval", &checkInterval)
    v.field(60, "EnforcesACLs", &enforcesACLs)
    v.field(145, "IsIneligible", &isIneligible)
    v.field(150, "AgreesOnImages", &agreesOnImages)
    v.field(151, "RollsOutTemplates", &rollsOutTemplates)
    v.field(152, "ServerVersion", &serverVersion)
    v.field(160, "HasOpenAPI", &hasOpenAPI)
    v.field(165, "Pass", &pass)
    v.field(170, "ClusterID", &clusterID)
    v.field(300, "RequiresServerNames", &requiresServerNames)
  }
}

/// Asks for the stream of a node's allocations.
public struct NodeWatchAllocationsRequest: Record {
  /// The node that asks for its allocations.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// Always true. Without it, a server of 0.5 sends a job with each allocation.
  public var acceptsSharedJobs: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Starts from index 0: the first answer comes at once.
  public init(nodeID: Identifier, secretID: Identifier) {
    self.nodeID = nodeID
    self.secretID = secretID
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "AcceptsSharedJobs", &acceptsSharedJobs)
  }
}

/// One message of `Node.WatchAllocations`.
public struct NodeAllocationsMessage: Record {
  /// The index of the state that the message brings the client to.
  public var index: UInt64 = 0
  /// Set in the first message of a stream: `allocations` are all of the node's, any other that the client holds is gone.
  public var isComplete = false
  /// Allocations that the servers changed, in full but for their `job`. Changes that came from
  /// this client's own updates are not sent back.
  public var allocations: [Allocation] = []
  /// Allocations that the servers have forgotten: the client may delete their directories.
  public var removed: [Identifier] = []
  /// Jobs that this message and later ones refer to.
  public var jobs: [NumberedJob] = []
  /// For each of `allocations` the number of its job, which it then does not carry; 0 for one that has ended.
  public var jobNumbers: [UInt64] = []
  /// Numbers of jobs that no later message refers to.
  public var releasedJobs: [UInt64] = []
  /// The `nodeRules` of the allocations' namespaces, when they are first needed and when they change.
  public var namespaces: [Namespace] = []
  /// With `isComplete`: the index at which a snapshot was last restored, which undid what clients had reported since it was saved.
  public var restoredAt: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "IsComplete", &isComplete)
    v.field(3, "Allocations", &allocations)
    v.field(4, "Removed", &removed)
    v.field(5, "Jobs", &jobs)
    v.field(6, "JobNumbers", &jobNumbers)
    v.field(7, "ReleasedJobs", &releasedJobs)
    v.field(8, "Namespaces", &namespaces)
    v.field(9, "RestoredAt", &restoredAt)
  }
}

/// What a client says about one allocation; always the whole of it, so that a repeated or late message does no harm.
public struct AllocationClientUpdate: Record {
  /// The allocation that is reported on.
  public var id: Identifier = .none
  /// What it is doing, over all its tasks.
  public var clientStatus: AllocationClientStatus = .pending
  /// The same in words.
  public var clientDescription = ""
  /// State and events of all its tasks, not only of those that changed.
  public var taskStates: [String: TaskState] = [:]
  /// `healthy` is nil while the client has not decided.
  public var deploymentStatus: AllocDeploymentStatus?
  /// The deployment that `deploymentStatus` is about.
  public var deploymentID: Identifier = .none
  /// Address of its network, once it is set up.
  @Indirect public var networkStatus: AllocNetworkStatus?
  /// When the client saw the latest change.
  public var modifyTime: Timestamp = .zeroValue
  /// The services that it offers now.
  public var services: [OfferedService] = []
  /// Its checks and the tasks that keep failing.
  public var condition: AllocationCondition = AllocationCondition()
  /// Why it has ended; nil until then.
  public var endCause: EndCause?
  /// Its place among the reports of this allocation (`ReportNumbering`).
  public var sequence: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "ClientStatus", &clientStatus)
    v.field(3, "ClientDescription", &clientDescription)
    v.field(4, "TaskStates", &taskStates)
    v.field(5, "DeploymentStatus", &deploymentStatus)
    v.field(6, "DeploymentID", &deploymentID)
    v.field(7, "NetworkStatus", &_networkStatus)
    v.field(8, "ModifyTime", &modifyTime)
    v.field(9, "Services", &services)
    v.field(10, "Condition", &condition)
    v.field(11, "EndCause", &endCause)
    v.field(12, "Sequence", &sequence)
  }
}

/// What happened to a node's allocations.
public struct NodeUpdateAllocationsRequest: Record {
  /// The node that reports.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// One entry per changed allocation.
  public var updates: [AllocationClientUpdate] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A report of `updates` in one log entry.
  public init(nodeID: Identifier, secretID: Identifier, updates: [AllocationClientUpdate]) {
    self.nodeID = nodeID
    self.secretID = secretID
    self.updates = updates
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Updates", &updates)
  }
}

/// Answer to `NodeUpdateAllocationsRequest`: everything in it is durable.
public struct NodeUpdateAllocationsResponse: Record {
  /// Log index at which the report was recorded.
  public var index: UInt64 = 0
  /// The highest stored `sequence` that a report was ignored for; 0 if none was ignored.
  public var supersededBy: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "SupersededBy", &supersededBy)
  }
}

/// Things that happened to the node itself, shown by `node status`.
public struct NodeEmitEventsRequest: Record {
  /// The node that reports.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// What happened, oldest first.
  public var events: [NodeEvent] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A report of `events` in one log entry.
  public init(nodeID: Identifier, secretID: Identifier, events: [NodeEvent]) {
    self.nodeID = nodeID
    self.secretID = secretID
    self.events = events
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Events", &events)
  }
}

/// Answer to `NodeEmitEventsRequest`.
public struct NodeEmitEventsResponse: Record {
  /// Log index at which the events were recorded.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
  }
}
