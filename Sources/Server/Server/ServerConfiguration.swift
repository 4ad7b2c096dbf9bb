public import ClusterTrust
public import Codec
public import Model
public import Raft
public import Replica
internal import State

/// Everything a server is told when it starts.
public struct ServerConfiguration: Sendable {
  /// The server's name among the servers, `node.region`.
  public var name = "server"
  /// The region that the server belongs to.
  public var region = "global"
  /// The region whose namespaces, node pools and ACLs this one copies; nil for its own.
  public var authoritativeRegion: String?
  /// The datacenter that the server stands in.
  public var datacenter = "dc1"
  /// Where the log and the snapshots are; must exist.
  public var logPath = ""
  /// Directory of the snapshots; must exist.
  public var snapshotsPath = ""
  /// Who the server is for good; `none` lets the log draw one and keep it.
  public var id: Identifier = .none
  /// How many servers make a new cluster; 0 for one that waits to be taken in.
  public var bootstrapExpect = 1
  /// The name that a server's certificate must have; nil when certificates need not say who is a server.
  public var serverCertificateName: String?
  /// Nil where that name is required already, or never will be.
  public var serverNameWatch: ServerNameWatch?
  /// Who may connect, where the servers manage their own CA; nil leaves that to the `tls` block.
  public var gate: ServerGate?
  /// Tells how much memory the server uses and may use.
  var measureMemory: @Sendable () -> ServerMemory? = { ServerMemory.measure() }
  /// Times and budgets of the consensus.
  public var raftLimits = Limits()
  /// What clients and other servers are told to connect to, `host:port`.
  public var advertisedRPCAddress = "127.0.0.1:4647"
  /// Its other addresses, for the catalog.
  public var listeners: ServerListeners = ServerListeners()

  /// What the task drivers find in a job without a node: why it cannot run, and warnings.
  public var driverFindings: @Sendable (Job) -> (problems: [String], warnings: [String]) = { _ in ([], []) }
  /// What its tasks ask of their drivers that its namespace rules out.
  public var namespaceProblems: @Sendable (Job, Namespace) -> [String] = { _, _ in [] }

  /// What new nodes must show.
  public var introduction: IntroductionConfiguration = IntroductionConfiguration()

  /// Heartbeats, garbage collection and the leader's other duties.
  public var duties = DutyConfiguration()

  /// Whether requests need rights, and the bounds of tokens.
  public var acl: ACLConfiguration = ACLConfiguration()

  /// Log entries after which a snapshot is taken.
  public var snapshotThreshold: UInt64 = 8192
  /// The least time from one snapshot to the next, unless 64 MB of log have come.
  public var snapshotInterval = Nanoseconds.zero
  /// Entries that stay in the log behind a snapshot.
  public var trailingLogs: UInt64 = 1024

  /// Priority of a job that names none.
  public var jobDefaultPriority = 50
  /// Highest priority that a job may name.
  public var jobMaxPriority = 100
  /// Instances that all groups of one job may have together.
  public var jobMaxCount = 50_000
  /// What workloads log in to Consul with, by the cluster's name.
  public var consulIdentities: [String: ConsulIdentities] = [:]
  /// How many versions without a tag are kept of a job that is registered.
  public var jobTrackedVersions = State.keptJobVersions

  /// What variables are encrypted with where the operator has named a key.
  public var variableCipher: VariableCipher?
  /// The keys of that cipher, for snapshots that carry them.
  public var namedVariableKeys: [Blob] = []
  /// Where the server keeps keys for variables else. Without either there are no variables.
  public var variableKeyFile: VariableKeyFile?
  /// How workload identities are signed.
  public var identity: IdentityConfiguration = IdentityConfiguration()
  /// The mesh of clients without Consul.
  public var mesh: MeshConfiguration = MeshConfiguration()
  /// Bytes of a jobspec that are kept beside a job; a longer one is not kept.
  public var jobMaxSourceBytes = 1_000_000
  /// How the leader looks after the members of a cluster that nobody has told yet.
  public var autopilotConfiguration: AutopilotConfiguration?
  /// The scheduler's configuration of a cluster that has none yet.
  public var schedulerConfiguration: SchedulerConfiguration?

  /// The defaults of the documentation.
  public init() {
    duties.timeZone = { TimeZoneDatabase.zone($0) }
  }
}
