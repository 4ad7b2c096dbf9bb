public import Codec

/// A name space for jobs and what belongs to them.
public struct Namespace: Record {
  /// Unique in the region; 128 characters of letters, digits and dashes at most.
  public var name = ""
  /// Free text.
  public var description = ""
  /// The name of the quota that limits it; empty for none.
  public var quota = ""
  /// Which task drivers and network modes jobs here may use; all when absent.
  @Indirect public var capabilities: NamespaceCapabilities?
  /// Which node pools jobs here may use; all when absent.
  @Indirect public var nodePoolConfiguration: NamespaceNodePoolConfiguration?
  /// Key and value pairs for people.
  public var meta: [String: String] = [:]
  /// `strict` for code that is not trusted, `sandboxed` to give it a kernel of its own as well, or empty.
  public var isolation: String = ""
  /// Names of services, with globs, that only the namespaces which list them may use.
  public var serviceNames: [String] = []
  /// What its allocations may connect to; anything when absent.
  @Indirect public var networkPolicy: NetworkPolicy?
  /// The highest priority of its jobs and evaluations; 0 leaves that to the servers' `job_max_priority`.
  public var maxPriority: Int = 0
  /// Lets the jobs of a strict namespace preempt those of other namespaces.
  public var preemptOtherNamespaces: Bool = false
  /// How hard its tasks may use a node's disks and connection table; no limit when absent.
  @Indirect public var trafficLimits: TrafficLimits?
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Description", &description)
    v.field(3, "Quota", &quota)
    v.field(4, "Capabilities", &_capabilities)
    v.field(5, "NodePoolConfiguration", &_nodePoolConfiguration)
    v.field(6, "Meta", &meta)
    v.field(7, "CreateIndex", &createIndex)
    v.field(8, "ModifyIndex", &modifyIndex)
    v.field(9, "Isolation", &isolation, .omitEmpty)
    v.field(10, "ServiceNames", &serviceNames, .omitEmpty)
    v.field(11, "NetworkPolicy", &_networkPolicy, .omitEmpty)
    v.field(12, "MaxPriority", &maxPriority, .omitEmpty)
    v.field(13, "PreemptOtherNamespaces", &preemptOtherNamespaces, .omitEmpty)
    v.field(20, "TrafficLimits", &_trafficLimits, .omitEmpty)
  }

  /// The fields that Nomad lacks, by their names in JSON.
  public static let ownFields: [String] = [
    "Isolation", "ServiceNames", "NetworkPolicy", "MaxPriority", "PreemptOtherNamespaces", "TrafficLimits",
  ]

  /// Returns the names of Nomad 2's fields for extra claims that a namespace's JSON sets. Decoding drops them.
  public static func extraClaimFields(in json: JSONValue) -> [String] {
    ["RequiredExtraClaims", "OptionalExtraClaims"].filter {
      ![JSONValue.null, [:]].contains(json[anyCase: $0] ?? .null)
    }
  }

  /// Returns why a namespace's JSON is refused if it has extra claims, and nil otherwise.
  public static func refusalOfExtraClaims(in json: JSONValue) -> String? {
    extraClaimFields(in: json).first.map {
      "\($0) is not supported: a namespace adds no claims to workload identities. Remove it, and match on the claim "
        + "nomad_namespace instead"
    }
  }

  /// Takes from `old` those of `ownFields` that were not given. Nomad's tools do not know them, and must not remove them.
  public mutating func keepOwnFields(of old: Namespace, unless isGiven: (String) -> Bool = { _ in false }) {
    if !isGiven("Isolation") { isolation = old.isolation }
    if !isGiven("ServiceNames") { serviceNames = old.serviceNames }
    if !isGiven("NetworkPolicy") { networkPolicy = old.networkPolicy }
    if !isGiven("MaxPriority") { maxPriority = old.maxPriority }
    if !isGiven("PreemptOtherNamespaces") { preemptOtherNamespaces = old.preemptOtherNamespaces }
    if !isGiven("TrafficLimits") { trafficLimits = old.trafficLimits }
  }

  /// Whether its tasks get nothing of the host.
  public var isStrict: Bool { isolation == "strict" || isSandboxed }
  /// Whether its tasks must be containers under gVisor.
  public var isSandboxed: Bool { isolation == "sandboxed" }
  /// What happens to connections that its policy does not name.
  public var egressMode: NetworkPolicy.Mode { networkPolicy?.mode ?? .allow }
  /// Whether its tasks need a sandbox and a network namespace that they cannot change.
  public var isConfined: Bool { isStrict || egressMode == .deny }
  /// Whether its tasks may share the host's network.
  public var allowsHostNetwork: Bool { !isConfined && capabilities?.allows(networkMode: "host") != false }

  /// Only what a node enforces.
  public var nodeRules: Namespace {
    var rules: Namespace = Namespace()
    (rules.name, rules.capabilities, rules.isolation, rules.networkPolicy) = (
      name, capabilities, isolation, networkPolicy
    )
    rules.trafficLimits = trafficLimits
    return rules
  }

  /// The attributes that must be `true` on a node that runs its jobs.
  public var neededAttributes: [String] {
    (isStrict ? [Self.strictAttribute] : []) + (egressMode == .deny ? [NetworkAttribute.policy] : [])
      + (isSandboxed ? [Self.sandboxedAttribute] : [])
      + (trafficLimits?.settings.isEmpty == false ? [TrafficLimits.attribute] : [])
  }

  /// `true` on clients that enforce strict isolation.
  public static let strictAttribute: String = "serai.isolation.strict"
  /// `true` on clients that can run containers under gVisor.
  public static let sandboxedAttribute: String = "serai.isolation.sandboxed"
}

/// What jobs of a namespace may use.
public struct NamespaceCapabilities: Record {
  /// Only these drivers are allowed; empty for all.
  public var enabledTaskDrivers: [String] = []
  /// Drivers that are never allowed, even when listed as enabled.
  public var disabledTaskDrivers: [String] = []
  /// Only these network modes are allowed; empty for all.
  public var enabledNetworkModes: [String] = []
  /// Network modes that are never allowed.
  public var disabledNetworkModes: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "EnabledTaskDrivers", &enabledTaskDrivers)
    v.field(2, "DisabledTaskDrivers", &disabledTaskDrivers)
    v.field(3, "EnabledNetworkModes", &enabledNetworkModes)
    v.field(4, "DisabledNetworkModes", &disabledNetworkModes)
  }

  /// Whether the two lists let a job have this mode.
  public func allows(networkMode mode: String) -> Bool {
    !disabledNetworkModes.contains(mode) && (enabledNetworkModes.isEmpty || enabledNetworkModes.contains(mode))
  }
}

/// Which pools jobs of a namespace may use.
public struct NamespaceNodePoolConfiguration: Record {
  /// Pool of jobs that name none.
  public var `default` = ""
  /// Only these pools and the default one may be named; globs allowed. Absent for all.
  public var allowed: [String]?
  /// Pools that may not be named; globs allowed; excludes `allowed`.
  public var denied: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Default", &`default`)
    v.field(2, "Allowed", &allowed)
    v.field(3, "Denied", &denied)
  }

  /// The pool of jobs that name none.
  public var defaultPool: String { `default`.isEmpty ? "default" : `default` }

  /// Whether a job may name a pool. Both lists must let it.
  public func allows(_ pool: String) -> Bool {
    if pool == defaultPool { return true }

    // `all` has the nodes of every pool. So it is denied with any of them, and a glob such as "a*" does not allow it.
    if pool == "all" { return denied.isEmpty && allowed?.contains { $0 == "all" || $0 == "*" } ?? true }

    if denied.contains(where: { Glob($0).matches(pool) }) { return false }
    return allowed?.contains { Glob($0).matches(pool) } ?? true
  }
}
