// Serai's own catalog, which keeps the services of provider `consul` in a cluster without Consul.

public import Codec

/// The state of a health check, ordered from best to worst.
public enum CheckStatus: String, Sendable, Comparable, CaseIterable {
  case passing, warning, critical

  /// Whether `left` is the better one.
  public static func < (left: CheckStatus, right: CheckStatus) -> Bool {
    left != right && (left == .passing || right == .critical)
  }
}

/// What the catalog knows of a service besides its name, address, tags and meta.
public struct CatalogDetails: Record {
  /// Its share of the load while all checks pass.
  public var passingWeight: Int = 1
  /// Its share while a check warns.
  public var warningWeight: Int = 1
  /// Further addresses by name, each `host` or `host:port`.
  public var taggedAddresses: [String: String] = [:]
  /// As the job says.
  public var enableTagOverride: Bool = false
  /// In the order of the job.
  public var checks: [CatalogCheck] = []
  /// Present if its port accepts the mesh's mutual TLS.
  public var mesh: MeshEndpoint?

  /// A service with equal weights and no checks.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "PassingWeight", &passingWeight)
    v.field(2, "WarningWeight", &warningWeight)
    v.field(3, "TaggedAddresses", &taggedAddresses)
    v.field(4, "EnableTagOverride", &enableTagOverride)
    v.field(5, "Checks", &checks)
    v.field(120, "Mesh", &mesh, .omitEmpty)
  }

  /// The worst status of its checks.
  public var status: CheckStatus { checks.map { CheckStatus(rawValue: $0.status) ?? .critical }.max() ?? .passing }
}

/// A health check in the catalog. Clients report it only when its status changes.
public struct CatalogCheck: Record {
  /// Unique in the region.
  public var id: String = ""
  /// For people.
  public var name: String = ""
  /// `http`, `tcp`, `grpc` or `script`.
  public var type: String = ""
  /// A `CheckStatus`.
  public var status: String = ""
  /// The job's free text.
  public var notes: String = ""
  /// The beginning of what the check said when it reached this status.
  public var output: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "Type", &type)
    v.field(4, "Status", &status)
    v.field(5, "Notes", &notes)
    v.field(6, "Output", &output)
  }
}

/// A node as the catalog shows it.
public struct CatalogNode: Record {
  /// The node's id.
  public var id: Identifier = .none
  /// The node's name.
  public var name: String = ""
  /// Its IP address.
  public var address: String = ""
  /// Its datacenter.
  public var datacenter: String = ""
  /// Its metadata.
  public var meta: [String: String] = [:]

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The catalog's view of `node`.
  public init(_ node: Node) {
    (id, name, datacenter, meta) = (node.id, node.name, node.datacenter, node.meta)
    address = node.attributes["unique.network.ip-address"] ?? ""
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "Address", &address)
    v.field(4, "Datacenter", &datacenter)
    v.field(5, "Meta", &meta)
  }

  /// Whether a query for `wanted` includes this node. No name, and the region's, stand for every datacenter.
  public func isIn(datacenter wanted: String, region: String) -> Bool {
    let name = wanted.lowercased()
    return name.isEmpty || name == region.lowercased() || name == datacenter.lowercased()
  }
}

/// One instance of a service in the catalog.
public struct CatalogInstance: Record {
  /// Unique in the region.
  public var id: String = ""
  /// The namespace of its job, which decides who may see it through the API.
  public var namespace: String = ""
  /// Where it runs.
  public var node: CatalogNode = CatalogNode()
  /// What its client has reported.
  public var service: OfferedService = OfferedService()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Namespace", &namespace)
    v.field(3, "Node", &node)
    v.field(4, "Service", &service)
  }

  /// Weights, tagged addresses and checks.
  public var details: CatalogDetails { service.catalog ?? CatalogDetails() }
}

extension OfferedService {
  /// The services whose calls in the mesh it accepts.
  public var meshServices: [String] { catalog?.mesh?.services ?? [] }
}

extension Service {
  /// Whether it belongs into Consul, or into the catalog that stands in for Consul.
  public var isConsul: Bool { provider == "consul" }
}

extension TaskGroup {
  /// Its own services and those of its tasks.
  public var allServices: [Service] { services + tasks.flatMap(\.services) }
}

extension CatalogInstance {
  /// Removes what only those may read who may read its job.
  public mutating func removeDetails() {
    service.meta = [:]
    for place in details.checks.indices {
      service.catalog?.checks[place].output = ""
      service.catalog?.checks[place].notes = ""
    }
  }
}
