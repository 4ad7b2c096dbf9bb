internal import Codec
internal import Explain
internal import HTTP
internal import Model
internal import State

/// A service of either provider with the state of its instances, as `/v1/services/health` lists it.
struct ServiceHealth: Record {
  struct Instance: Record {
    var id: String = ""
    var allocID: Identifier = .none
    var jobID: String = ""
    var nodeID: Identifier = .none
    var nodeName: String = ""
    var address: String = ""
    var port: Int = 0
    var tags: [String] = []
    /// That of its worst check, readiness checks included.
    var status: ReportedCheck.Status = .passing
    var reason: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "ID", &id)
      v.field(2, "AllocID", &allocID)
      v.field(3, "JobID", &jobID)
      v.field(4, "NodeID", &nodeID)
      v.field(5, "NodeName", &nodeName)
      v.field(6, "Address", &address)
      v.field(7, "Port", &port)
      v.field(8, "Tags", &tags, .emptyCollection)
      v.field(9, "Status", &status)
      v.field(10, "Reason", &reason)
    }
  }

  var namespace: String = ""
  var name: String = ""
  var provider: String = ""
  var tags: [String] = []
  var status: ReportedCheck.Status = .passing
  var passing: Int = 0
  var total: Int = 0
  /// The service whose sidecar proxy this is, if it is one.
  var sidecarOf: String = ""
  var instances: [Instance] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Name", &name)
    v.field(3, "Provider", &provider)
    v.field(4, "Tags", &tags, .emptyCollection)
    v.field(5, "Status", &status)
    v.field(6, "Passing", &passing)
    v.field(7, "Total", &total)
    v.field(8, "SidecarOf", &sidecarOf)
    v.field(9, "Instances", &instances, .emptyCollection)
  }

  /// What the caller may see, by namespace, name and provider, narrowed by the query's `name` and `job`.
  static func all(in state: StateReader, for request: APIRequest) -> [ServiceHealth] {
    let (name, job) = (request.query["name"]?.lowercased() ?? "", request.query["job"] ?? "")
    var found: [[String]: ServiceHealth] = [:]
    // Not the registrations, which leave out instances that an ingress proxy must not use.
    for (_, shared) in state.allocations where !shared.value.reportedServices.isEmpty {
      let allocation: StoredAllocation = shared.value
      let namespace: String = allocation.jobKey.namespace
      guard !allocation.isClientTerminal, allocation.clientStatus != .unknown, request.includes(namespace),
        job.isEmpty || allocation.jobKey.id == job
      else { continue }
      for service in allocation.reportedServices
      where !service.isDeleted && !state.isClosed(service, to: namespace)
        && (name.isEmpty || service.name.lowercased() == name)
      {
        let showsDetails: Bool =
          service.catalog != nil ? request.seesServiceDetails(of: namespace) : request.allows(.readJob, on: namespace)
        let key: [String] = [namespace, service.name, service.catalog == nil ? "nomad" : "consul"]
        found[key, default: ServiceHealth(namespace: namespace, name: service.name, provider: key[2])]
          .add(service, of: allocation, in: state, showsDetails: showsDetails)
      }
    }
    return found.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { $0.value.summed }
  }

  private mutating func add(
    _ service: OfferedService, of allocation: StoredAllocation, in state: StateReader, showsDetails: Bool
  ) {
    var instance = Instance(
      id: service.id(allocation: allocation.id, group: allocation.groupName), allocID: allocation.id,
      jobID: allocation.jobKey.id, nodeID: allocation.nodeID, address: service.address, port: service.port,
      tags: service.tags)
    let (status, reason) = allocation.health(of: service, in: state)
    instance.status = status
    if showsDetails { (instance.nodeName, instance.reason) = (allocation.nodeName, reason) }
    if let mesh = service.catalog?.mesh, mesh.role == MeshRole.sidecar.rawValue {
      sidecarOf = mesh.services.first ?? ""
    }
    instances.append(instance)
  }

  private var summed: ServiceHealth {
    var result: ServiceHealth = self
    (result.passing, result.total) = (instances.count { $0.status == .passing }, instances.count)
    result.tags = Set(instances.flatMap(\.tags)).sorted()
    let isServed: Bool = instances.contains { $0.status == .passing || $0.status == .warning }
    let worst: ReportedCheck.Status = instances.map(\.status).max { $0.gravity < $1.gravity } ?? .passing
    result.status = isServed && worst != .passing ? .warning : worst
    return result
  }
}
