public import Codec

/// A question to the catalog or the key-value store.
public struct ConsulQuery: Hashable, Sendable {
  /// What is asked for.
  public enum Subject: Hashable, Sendable {
    case key(String)
    /// All keys that begin with these bytes, at any depth.
    case keys(prefix: String)
    /// All instances, whatever their tags and their health.
    case service(String)
    case services
    /// A node with its services; the empty name is this node's.
    case node(String)
    case nodes
    case datacenters
  }

  /// What is asked for.
  public var subject: Subject
  /// Empty for this node's.
  public var datacenter: String = ""
  /// The node by whose distance the answer is sorted; empty for none.
  public var near: String = ""
  /// How far the server that answers may be behind the leader; zero to ask the leader.
  public var maxStale: Duration = .zero
  /// For `datacenters`: those that don't answer are left out.
  public var onlyReachable: Bool = false

  /// A question about this node's datacenter.
  public init(_ subject: Subject) { self.subject = subject }
}

/// The answer to a `ConsulQuery`. Only the fields of its subject are set.
public struct ConsulAnswer: Record {
  /// For the next blocking query.
  public var index: UInt64 = 0
  /// Of `key` (none or one) and `keys`.
  public var pairs: [ConsulPair] = []
  /// Of `service`.
  public var instances: [ConsulInstance] = []
  /// Of `services`: the tags by name.
  public var services: [String: [String]] = [:]
  /// Of `node` (none or one) and `nodes`.
  public var nodes: [ConsulNode] = []
  /// Of `node`.
  public var nodeServices: [ConsulService] = []
  /// Of `datacenters`.
  public var datacenters: [String] = []

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(2, "Pairs", &pairs)
    v.field(3, "Instances", &instances)
    v.field(4, "Services", &services)
    v.field(5, "Nodes", &nodes)
    v.field(6, "NodeServices", &nodeServices)
    v.field(7, "Datacenters", &datacenters)
  }
}
