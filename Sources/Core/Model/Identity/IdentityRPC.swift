public import Codec

extension ClientRPC {
  /// `NodeSignIdentityRequest` → `SignedIdentity`.
  public static let signIdentity: String = "Node.SignIdentity"
}

/// Names one identity of an allocation.
public struct IdentitySelector: Record, Hashable {
  /// Empty for a service of the group.
  public var task: String = ""
  /// The service's name before interpolation; empty for an identity of the task itself.
  public var service: String = ""
  /// The name of a task's identity. A service has only one.
  public var name: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// An identity of a task or of a service.
  public init(task: String = "", service: String = "", name: String) {
    (self.task, self.service, self.name) = (task, service, name)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Task", &task)
    v.field(2, "Service", &service)
    v.field(3, "Name", &name)
  }
}

/// A client asks for a token for one of its allocations.
public struct NodeSignIdentityRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// It must be on that node, and must not have ended.
  public var allocationID: Identifier = .none
  /// It must be declared in the allocation's job.
  public var selector: IdentitySelector = IdentitySelector()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "AllocationID", &allocationID)
    v.field(4, "Selector", &selector)
  }
}

/// A workload identity's token.
public struct SignedIdentity: Record {
  /// The JWT.
  public var token: String = ""
  /// How long it is valid from now, so that the clocks of client and server need not agree; zero if it does not expire.
  public var lifetime: Nanoseconds = .zero

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Token", &token)
    v.field(2, "Lifetime", &lifetime)
  }
}

/// The task for which a client reads variables. Its replicas on a node share their queries.
public struct VariableReader: Record, Hashable {
  /// The job's namespace.
  public var namespace: String = ""
  /// The job's own id, also where it has a parent.
  public var jobID: String = ""
  /// The task's group.
  public var group: String = ""
  /// The task's name.
  public var task: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "JobID", &jobID)
    v.field(3, "Group", &group)
    v.field(4, "Task", &task)
  }
}
