public import Codec

/// A service of a running allocation.
public struct ServiceRegistration: Record {
  /// Unique in the region, made from allocation, task and service.
  public var id = ""
  /// Name under which it is found.
  public var serviceName = ""
  /// The job's namespace.
  public var namespace = ""
  /// The node that it runs on.
  public var nodeID: Identifier = .none
  /// That node's datacenter.
  public var datacenter = ""
  /// The job that provides it.
  public var jobID = ""
  /// The allocation that provides it.
  public var allocID: Identifier = .none
  /// Labels that consumers select by.
  public var tags: [String] = []
  /// Address to connect to.
  public var address = ""
  /// Port to connect to.
  public var port = 0
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// What the job says about it under `meta`.
  public var meta: [String: String] = [:]
  /// See `OfferedService.hasFault`.
  public var hasFault: Bool = false
  /// See `OfferedService.hasLastingFault`.
  public var hasLastingFault: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "ServiceName", &serviceName)
    v.field(3, "Namespace", &namespace)
    v.field(4, "NodeID", &nodeID)
    v.field(5, "Datacenter", &datacenter)
    v.field(6, "JobID", &jobID)
    v.field(7, "AllocID", &allocID)
    v.field(8, "Tags", &tags, .emptyCollection)
    v.field(9, "Address", &address)
    v.field(10, "Port", &port)
    v.field(11, "CreateIndex", &createIndex)
    v.field(12, "ModifyIndex", &modifyIndex)
    v.field(13, "Meta", &meta, .omitEmpty)
    v.field(230, "HasFault", &hasFault, .omitEmpty)
    v.field(231, "HasLastingFault", &hasLastingFault, .omitEmpty)
  }
}

extension [ServiceRegistration] {
  /// The instances that callers are sent to. If none passes, all stay: the cause is then likely to be a shared one, or the check.
  public var serving: [ServiceRegistration] { contains { !$0.hasFault } ? filter { !$0.hasLastingFault } : self }

  /// A few instances, the same for the same key as long as they are there (rendezvous hashing): each draws a number from the
  /// key and its own id, and the highest win, so that one that comes or goes moves no other.
  public func chosen(_ count: Int, by key: String) -> [ServiceRegistration] {
    func draw(_ registration: ServiceRegistration) -> UInt64 {
      var hasher = XXHash64()
      hasher.update(Array<UInt8>("\(key)\0\(registration.id)".utf8))
      return hasher.value
    }
    return Array(map { ($0, draw($0)) }.sorted { $0.1 > $1.1 }.prefix(Swift.max(count, 0)).map(\.0))
  }
}

/// What a client says of a service that it runs. The rest of its registration is its allocation's, and it goes with that.
public struct OfferedService: Record {
  /// Name under which it is found; nothing is left to be interpolated in it, nor in what follows.
  public var name = ""
  /// The task that serves it; empty for a service of the group.
  public var task = ""
  /// The port as the job names it, which tells services of one name apart.
  public var portLabel = ""
  /// Labels that consumers select by.
  public var tags: [String] = []
  /// Address to connect to.
  public var address = ""
  /// Port to connect to; 0 for none.
  public var port = 0
  /// What the job says about it.
  public var meta: [String: String] = [:]
  /// Of the servers: somebody deleted the registration. It stays away until the client has ended the service.
  public var isDeleted = false
  /// Of the servers: log index at which it was registered.
  public var createIndex: UInt64 = 0
  /// Of the servers: log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// Present for provider `consul`: the service is in the catalog, and not among the registrations of provider `nomad`.
  @Indirect public var catalog: CatalogDetails?
  /// Only for provider `nomad`: a check fails or its task is down, and no ordered restart explains that.
  public var hasFault: Bool = false
  /// It has had a fault for ten seconds, and has not passed since. Callers are sent to an instance without a fault, if there is one.
  public var hasLastingFault: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Task", &task)
    v.field(3, "PortLabel", &portLabel)
    v.field(4, "Tags", &tags)
    v.field(5, "Address", &address)
    v.field(6, "Port", &port)
    v.field(7, "Meta", &meta)
    v.field(8, "IsDeleted", &isDeleted)
    v.field(9, "CreateIndex", &createIndex)
    v.field(10, "ModifyIndex", &modifyIndex)
    v.field(85, "Catalog", &_catalog, .omitEmpty)
    v.field(230, "HasFault", &hasFault, .omitEmpty)
    v.field(231, "HasLastingFault", &hasLastingFault, .omitEmpty)
  }

  /// What stays the same when it changes.
  public struct Identity: Hashable, Sendable {
    fileprivate let name: String, task: String, portLabel: String, isInCatalog: Bool
  }

  /// Tells it from the other services of its allocation.
  public var identity: Identity { Identity(name: name, task: task, portLabel: portLabel, isInCatalog: catalog != nil) }

  /// As its client reports it: without what the servers add.
  public var asReported: OfferedService {
    var copy = self
    (copy.isDeleted, copy.createIndex, copy.modifyIndex) = (false, 0, 0)
    return copy
  }

  /// Unique in the region; the same as long as the allocation lives.
  public func id(allocation: Identifier, group: String) -> String {
    "_nomad-task-\(allocation)-\(task.isEmpty ? "group-\(group)" : task)-\(name)-\(portLabel)"
  }
}

/// The services of a namespace.
public struct ServiceRegistrationListStub: Record {
  /// The namespace that the services are in.
  public var namespace = ""
  /// One entry per name.
  public var services: [ServiceRegistrationStub] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Services", &services)
  }
}

/// A service by name.
public struct ServiceRegistrationStub: Record {
  /// Name of the service.
  public var serviceName = ""
  /// All tags that any of its instances has.
  public var tags: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ServiceName", &serviceName)
    v.field(2, "Tags", &tags, .emptyCollection)
  }
}

/// The last answer of a health check that the client itself runs.
public struct CheckResult: Record {
  /// Hash that names the check within the allocation.
  public var id = ""
  /// `healthiness` or `readiness`.
  public var mode = ""
  /// `success`, `failure` or `pending`.
  public var status = ""
  /// HTTP status of the answer; 0 for checks that are not HTTP.
  public var statusCode = 0
  /// What the check saw: the answer's begin, or the error.
  public var output = ""
  /// Seconds since 1970.
  public var timestamp: Int64 = 0
  /// The group.
  public var group = ""
  /// The task; empty for a service of the group.
  public var task = ""
  /// The service.
  public var service = ""
  /// Name of the check.
  public var check = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Mode", &mode)
    v.field(3, "Status", &status)
    v.field(4, "StatusCode", &statusCode, .omitEmpty)
    v.field(5, "Output", &output)
    v.field(6, "Timestamp", &timestamp)
    v.field(7, "Group", &group)
    v.field(8, "Task", &task, .omitEmpty)
    v.field(9, "Service", &service)
    v.field(10, "Check", &check)
  }
}
