public import Codec

/// A client as the servers know it.
///
/// Servers make a new record for each thing that happens to a node, thousands a second. So copying one is cheap: what its
/// client says of it lies behind one reference, and copies share the events before.
@dynamicMemberLookup
public struct Node: Record {
  /// UUID, made by the client once and kept in its data directory.
  public var id: Identifier = .none
  /// Whether `drainStrategy` is set.
  public var drain = false
  /// Set while the node is being drained.
  @Indirect public var drainStrategy: DrainStrategy?
  /// Whether new allocations may be placed here.
  public var schedulingEligibility: NodeEligibility = .eligible
  /// What the servers know of the node: ready, down, initializing, disconnected.
  public var status: NodeStatus = .initializing
  /// The status in words.
  public var statusDescription = ""
  /// Seconds since 1970.
  public var statusUpdatedAt: Int64 = 0
  /// What happened to the node, oldest first; the newest ten are kept.
  public var events: [NodeEvent] {
    get { recentEvents.all }
    set { recentEvents = RecentEvents(newValue) }
  }
  private var recentEvents = RecentEvents()
  /// The last drain, running or over.
  @Indirect public var lastDrain: DrainMetadata?
  /// Log index at which the node last failed to send its heartbeat in time.
  public var lastMissedHeartbeatIndex: UInt64 = 0
  /// Log index of the last change to one of its allocations.
  public var lastAllocUpdateIndex: UInt64 = 0
  /// What proves that a request comes from this node. Never leaves servers and the node itself.
  public var secretID: Identifier = .none
  /// Log index of the node's first registration.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  @usableFromInline var description = Shared(Description())

  /// What a client says of itself when it registers. Each of these is a property of the node, too.
  public struct Description: Equatable, Sendable {
    /// Datacenter from the client's configuration, `dc1` by default.
    public var datacenter = ""
    /// Name from the client's configuration, its host name by default.
    public var name = ""
    /// `address:port` of the client's HTTP API, as it advertises it.
    public var httpAddr = ""
    /// Whether that API uses TLS.
    public var tlsEnabled = false
    /// What the fingerprint found, under the names that constraints use (`kernel.name`, `cpu.arch` …).
    public var attributes: [String: String] = [:]
    /// The sums of `nodeResources`, for old API clients.
    @Indirect public var resources: Resources?
    /// The sums of `reservedResources`, for old API clients.
    @Indirect public var reserved: Resources?
    /// What the machine has to give; its reserved part not yet taken off.
    @Indirect public var nodeResources: NodeResources?
    /// What the client's configuration keeps back for the host.
    @Indirect public var reservedResources: NodeReservedResources?
    /// References to the node in other systems, by name.
    public var links: [String: String] = [:]
    /// The client's `meta` block, changed by `node meta apply`; `${meta.x}` in constraints.
    public var meta: [String: String] = [:]
    /// The client's `node_class`; nodes of one class are counted together in metrics.
    public var nodeClass = ""
    /// The pool that the node belongs to, `default` by default.
    public var nodePool = ""
    /// The control group that tasks are started under.
    public var cgroupParent = ""
    /// Task drivers by name, found or not.
    public var drivers: [String: DriverInfo] = [:]
    /// Directories and volumes of the host that jobs may mount, by name.
    public var hostVolumes: [String: HostVolumeInfo] = [:]
    /// Named networks of the host that ports may be bound to, by name.
    public var hostNetworks: [String: HostNetworkInfo] = [:]
    /// Storage plugins that run here as controllers, by plugin id.
    public var csiControllerPlugins: [String: CSIInfo] = [:]
    /// Storage plugins that run here as node plugins, by plugin id.
    public var csiNodePlugins: [String: CSIInfo] = [:]
    /// 0 for no limit.
    public var nodeMaxAllocs = 0
    /// Nodes of one class answer every constraint that isn't about unique attributes alike.
    public var computedClass = ""

    init() {}
  }

  /// What its client says of it.
  @inlinable public subscript<Member>(dynamicMember path: WritableKeyPath<Description, Member>) -> Member {
    get { description.value[keyPath: path] }
    set {
      var changed = description.value
      changed[keyPath: path] = newValue
      description = Shared(changed)
    }
  }

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Something happened to the node.
  public mutating func add(_ event: NodeEvent) { recentEvents.append(event) }

  /// Takes over what happened to another record of the same node.
  public mutating func keepEvents(of other: Node) { recentEvents = other.recentEvents }

  /// Whether the client says the same in another record. Quick where one came of the other.
  public func hasSameDescription(as other: Node) -> Bool { description == other.description }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    var (said, happened) = (description.value, events)
    v.field(1, "ID", &id)
    v.field(2, "Datacenter", &said.datacenter)
    v.field(3, "Name", &said.name)
    v.field(4, "HTTPAddr", &said.httpAddr)
    v.field(5, "TLSEnabled", &said.tlsEnabled)
    v.field(6, "Attributes", &said.attributes)
    v.field(7, "Resources", &said.resources)
    v.field(8, "Reserved", &said.reserved)
    v.field(9, "NodeResources", &said.nodeResources)
    v.field(10, "ReservedResources", &said.reservedResources)
    v.field(11, "Links", &said.links, .emptyCollection)
    v.field(12, "Meta", &said.meta, .emptyCollection)
    v.field(13, "NodeClass", &said.nodeClass)
    v.field(14, "NodePool", &said.nodePool)
    v.field(15, "CgroupParent", &said.cgroupParent)
    v.field(16, "Drain", &drain)
    v.field(17, "DrainStrategy", &_drainStrategy)
    v.field(18, "SchedulingEligibility", &schedulingEligibility)
    v.field(19, "Status", &status)
    v.field(20, "StatusDescription", &statusDescription)
    v.field(21, "StatusUpdatedAt", &statusUpdatedAt)
    v.field(22, "Events", &happened)
    v.field(23, "Drivers", &said.drivers)
    v.field(24, "HostVolumes", &said.hostVolumes, .emptyCollection)
    v.field(25, "HostNetworks", &said.hostNetworks)
    v.field(26, "CSIControllerPlugins", &said.csiControllerPlugins, .emptyCollection)
    v.field(27, "CSINodePlugins", &said.csiNodePlugins, .emptyCollection)
    v.field(28, "LastDrain", &_lastDrain)
    v.field(29, "LastMissedHeartbeatIndex", &lastMissedHeartbeatIndex)
    v.field(30, "LastAllocUpdateIndex", &lastAllocUpdateIndex)
    v.field(31, "NodeMaxAllocs", &said.nodeMaxAllocs)
    v.field(32, "ComputedClass", &said.computedClass, .binaryOnly)
    v.field(33, "Secret", &secretID, .binaryOnly)
    v.field(34, "CreateIndex", &createIndex)
    v.field(35, "ModifyIndex", &modifyIndex)
    // JSON has Nomad's key, always empty.
    var hidden: String = ""
    v.field(36, "SecretID", &hidden, .jsonOnly)
    if V.fillsFields { (description, events) = (Shared(said), happened) }
  }
}

/// Whether a node is heard of.
public enum NodeStatus: String, ClosedText {
  case initializing, ready, down, disconnected
}

/// Whether a node takes new allocations.
public enum NodeEligibility: String, ClosedText {
  case eligible, ineligible
}

/// Something that happened to a node.
public struct NodeEvent: Record {
  /// What happened, in words.
  public var message = ""
  /// Part that reports it: `Cluster`, `Drain`, `Driver`, `Heartbeat`, `Storage` …
  public var subsystem = ""
  /// Further facts by name, such as the driver concerned.
  public var details: [String: String] = [:]
  /// When it happened.
  public var timestamp: Timestamp = .zeroValue
  /// Log index at which it was recorded.
  public var createIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Message", &message)
    v.field(2, "Subsystem", &subsystem)
    v.field(3, "Details", &details)
    v.field(4, "Timestamp", &timestamp)
    v.field(5, "CreateIndex", &createIndex)
  }
}

/// A task driver of a node.
public struct DriverInfo: Record {
  /// Attributes of the driver alone, `driver.<name>.…`.
  public var attributes: [String: String] = [:]
  /// Whether what the driver needs is on the machine.
  public var detected = false
  /// Whether tasks can be started with it now.
  public var healthy = false
  /// Why not, or `Healthy`.
  public var healthDescription = ""
  /// When health last changed.
  public var updateTime: Timestamp = .zeroValue

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Attributes", &attributes)
    v.field(2, "Detected", &detected)
    v.field(3, "Healthy", &healthy)
    v.field(4, "HealthDescription", &healthDescription)
    v.field(5, "UpdateTime", &updateTime)
  }
}

/// A directory of the host that groups may use.
public struct HostVolumeInfo: Record {
  /// Directory on the host.
  public var path = ""
  /// Whether it may only be mounted read-only.
  public var readOnly = false
  /// Id of a dynamic host volume; empty for one from the client's configuration.
  public var id = ""
  /// Set by the servers while a dynamic host volume is ready.
  public var access: HostVolumeAccess?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Path", &path)
    v.field(2, "ReadOnly", &readOnly)
    v.field(3, "ID", &id)
    v.field(105, "Access", &access, .binaryOnly)
  }
}

/// A named network of the host, from which ports can be taken.
public struct HostNetworkInfo: Record {
  /// Name that a port's `host_network` refers to.
  public var name = ""
  /// Addresses in this range belong to it.
  public var cidr = ""
  /// Addresses of this interface belong to it.
  public var interface = ""
  /// Ports that are not given out on it, such as `22,80,8500-8600`.
  public var reservedPorts = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "CIDR", &cidr)
    v.field(3, "Interface", &interface)
    v.field(4, "ReservedPorts", &reservedPorts)
  }
}

/// A node in a list.
public struct NodeListStub: Record {
  /// UUID of the node.
  public var id: Identifier = .none
  /// IP address of the client's HTTP API.
  public var address = ""
  /// Only with `?os=true`: a few attributes that lists show.
  public var attributes: [String: String] = [:]
  /// Datacenter from the client's configuration.
  public var datacenter = ""
  /// Name from the client's configuration.
  public var name = ""
  /// The client's `node_class`.
  public var nodeClass = ""
  /// The pool that the node belongs to.
  public var nodePool = ""
  /// The version of Nomad whose interface the client has, which Nomad's tools compare.
  public var version = ""
  /// Version of the client's program.
  public var seraiVersion: String = ""
  /// Whether it is being drained.
  public var drain = false
  /// Whether new allocations may be placed here.
  public var schedulingEligibility: NodeEligibility = .eligible
  /// What the servers know of the node.
  public var status: NodeStatus = .initializing
  /// The status in words.
  public var statusDescription = ""
  /// Task drivers by name.
  public var drivers: [String: DriverInfo] = [:]
  /// Host volumes by name.
  public var hostVolumes: [String: HostVolumeInfo] = [:]
  /// Only with `?resources=true`: what the machine has to give.
  @Indirect public var nodeResources: NodeResources?
  /// Only with `?resources=true`: what is kept back for the host.
  @Indirect public var reservedResources: NodeReservedResources?
  /// The last drain, running or over.
  @Indirect public var lastDrain: DrainMetadata?
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Address", &address)
    v.field(3, "Attributes", &attributes, .omitEmpty)
    v.field(4, "Datacenter", &datacenter)
    v.field(5, "Name", &name)
    v.field(6, "NodeClass", &nodeClass)
    v.field(7, "NodePool", &nodePool)
    v.field(8, "Version", &version)
    v.field(9, "Drain", &drain)
    v.field(10, "SchedulingEligibility", &schedulingEligibility)
    v.field(11, "Status", &status)
    v.field(12, "StatusDescription", &statusDescription)
    v.field(13, "Drivers", &drivers)
    v.field(14, "HostVolumes", &hostVolumes, .emptyCollection)
    v.field(15, "NodeResources", &_nodeResources, .omitEmpty)
    v.field(16, "ReservedResources", &_reservedResources, .omitEmpty)
    v.field(17, "LastDrain", &_lastDrain)
    v.field(18, "CreateIndex", &createIndex)
    v.field(19, "ModifyIndex", &modifyIndex)
    v.field(20, "SeraiVersion", &seraiVersion)
  }
}
