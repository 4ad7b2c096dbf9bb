public import Codec

/// An entry of the key-value store.
public struct ConsulPair: Record {
  /// The whole path.
  public var key: String = ""
  /// Any bytes.
  public var value: Blob = Blob()
  /// A number that its writer chose.
  public var flags: Bits64 = Bits64(0)
  /// When it was made.
  public var createIndex: UInt64 = 0
  /// When it last changed.
  public var modifyIndex: UInt64 = 0
  /// How often it was locked.
  public var lockIndex: UInt64 = 0
  /// The session that holds its lock.
  public var session: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Key", &key)
    v.field(2, "Value", &value)
    v.field(3, "Flags", &flags)
    v.field(4, "CreateIndex", &createIndex)
    v.field(5, "ModifyIndex", &modifyIndex)
    v.field(6, "LockIndex", &lockIndex)
    v.field(7, "Session", &session)
  }
}

/// A node of the catalog.
public struct ConsulNode: Record {
  /// A UUID.
  public var id: String = ""
  /// Unique in its datacenter.
  public var name: String = ""
  /// Where it is reached.
  public var address: String = ""
  /// Where it is.
  public var datacenter: String = ""
  /// Further addresses, such as `lan` and `wan`.
  public var taggedAddresses: [String: String] = [:]
  /// Its metadata.
  public var meta: [String: String] = [:]

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Node", &name)
    v.field(3, "Address", &address)
    v.field(4, "Datacenter", &datacenter)
    v.field(5, "TaggedAddresses", &taggedAddresses)
    v.field(6, "Meta", &meta)
  }
}

/// A further address of a service.
public struct ConsulAddress: Record {
  /// A host name or an IP address.
  public var address: String = ""
  /// The port there.
  public var port: Int = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Address", &address)
    v.field(2, "Port", &port)
  }
}

/// How much of the load an instance takes in DNS answers.
public struct ConsulWeights: Record {
  /// While all its checks pass.
  public var passing: Int = 1
  /// While one warns.
  public var warning: Int = 1

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Passing", &passing)
    v.field(2, "Warning", &warning)
  }
}

/// An instance of a service, without its node and its checks.
public struct ConsulService: Record {
  /// Unique on its node.
  public var id: String = ""
  /// The service's name.
  public var name: String = ""
  /// In the order of its registration.
  public var tags: [String] = []
  /// Empty for the node's.
  public var address: String = ""
  /// 0 for none.
  public var port: Int = 0
  /// Its metadata.
  public var meta: [String: String] = [:]
  /// Further addresses by name.
  public var taggedAddresses: [String: ConsulAddress] = [:]
  /// Its share of the load.
  public var weights: ConsulWeights = ConsulWeights()
  /// Whether others may change its tags.
  public var enableTagOverride: Bool = false

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Service", &name)
    v.field(3, "Tags", &tags, .emptyCollection)
    v.field(4, "Address", &address)
    v.field(5, "Port", &port)
    v.field(6, "Meta", &meta)
    v.field(7, "TaggedAddresses", &taggedAddresses)
    v.field(8, "Weights", &weights)
    v.field(9, "EnableTagOverride", &enableTagOverride)
  }
}

/// The state of a health check.
public struct ConsulCheck: Record {
  /// Its node's name.
  public var node: String = ""
  /// Unique on its node.
  public var checkID: String = ""
  /// For people.
  public var name: String = ""
  /// `passing`, `warning` or `critical`.
  public var status: String = ""
  /// Free text of its definition.
  public var notes: String = ""
  /// What its last run said; empty before the first.
  public var output: String = ""
  /// Empty for a check of the node.
  public var serviceID: String = ""
  /// Empty for a check of the node.
  public var serviceName: String = ""
  /// Its service's tags.
  public var serviceTags: [String] = []
  /// `http`, `tcp`, `grpc`, `ttl`, …
  public var type: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Node", &node)
    v.field(2, "CheckID", &checkID)
    v.field(3, "Name", &name)
    v.field(4, "Status", &status)
    v.field(5, "Notes", &notes)
    v.field(6, "Output", &output)
    v.field(7, "ServiceID", &serviceID)
    v.field(8, "ServiceName", &serviceName)
    v.field(9, "Type", &type)
    v.field(10, "ServiceTags", &serviceTags, .emptyCollection)
  }
}

/// An instance of a service with all that decides on its health.
public struct ConsulInstance: Record {
  /// Where it runs.
  public var node: ConsulNode = ConsulNode()
  /// The instance.
  public var service: ConsulService = ConsulService()
  /// Its own and its node's.
  public var checks: [ConsulCheck] = []

  /// Every field at its default.
  public init() {}

  /// The worst state of its checks: `maintenance`, `critical`, `warning` or `passing`.
  public var status: String {
    if checks.contains(where: { $0.checkID == "_node_maintenance" || $0.checkID.hasPrefix("_service_maintenance:") }) {
      return "maintenance"
    }
    return ["critical", "warning"].first { state in checks.contains { $0.status == state } } ?? "passing"
  }

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Node", &node)
    v.field(2, "Service", &service)
    v.field(3, "Checks", &checks)
  }
}
