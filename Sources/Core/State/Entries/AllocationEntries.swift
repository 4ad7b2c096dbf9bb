// Entries about allocations.

public import Codec
public import Model

/// What clients say of their allocations.
public struct AllocationClientUpdates: Record {
  /// One entry for each allocation that changed.
  public var updates: [AllocationStatusChange] = []
  /// Made or changed together with this, so that one cannot be there without the other.
  public var evaluations: [Evaluation] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Updates", &updates)
    v.field(2, "Evaluations", &evaluations)
  }
}

/// What a client says of one allocation.
public struct AllocationStatusChange: Record {
  /// The allocation.
  public var id: Identifier = .none
  /// What it is doing.
  public var clientStatus: AllocationClientStatus = .pending
  /// The same in words.
  public var clientDescription: String = ""
  /// Replaces the states of all tasks; empty leaves them as they are.
  public var taskStates: [String: TaskState] = [:]
  /// Health in the deployment, where the client has decided it.
  public var deploymentStatus: AllocDeploymentStatus?
  /// Address of its network; nil leaves what is known.
  public var networkStatus: AllocNetworkStatus?
  /// Replaces them; empty leaves them as they are.
  public var allocStates: [AllocState] = []
  /// Replaces them; nil leaves them as they are.
  public var services: OfferedServices?
  /// Replaces it; nil leaves it as it is.
  public var condition: AllocationCondition?
  /// Why it has ended; nil until then.
  public var endCause: EndCause?
  /// Higher in every report that says something new, and the same in a repetition; 0 for a report without an order.
  public var sequence: UInt64 = 0

  /// Whether the node made this report before the one with the number `other`.
  public func precedes(_ other: UInt64) -> Bool { sequence != 0 && sequence < other }

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Id", &id)
    v.field(2, "ClientStatus", &clientStatus)
    v.field(3, "ClientDescription", &clientDescription)
    v.field(4, "TaskStates", &taskStates)
    v.field(5, "DeploymentStatus", &deploymentStatus)
    v.field(6, "NetworkStatus", &networkStatus)
    v.field(7, "AllocStates", &allocStates)
    v.field(8, "Services", &services)
    v.field(9, "Condition", &condition)
    v.field(10, "EndCause", &endCause)
    v.field(11, "Sequence", &sequence)
  }
}

/// All services that an allocation offers.
public struct OfferedServices: Record {
  /// In the order of the job; empty for none.
  public var services: [OfferedService] = []

  /// No service.
  public init() {}

  /// These services.
  public init(_ services: [OfferedService]) { self.services = services }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Services", &services) }
}

/// Asks for allocations to be moved, stopped or rescheduled; the evaluations see to it.
public struct AllocationTransitions: Record {
  /// The allocations that are concerned.
  public var allocations: [Identifier] = []
  /// What is asked of each of them.
  public var transition: DesiredTransition = DesiredTransition()
  /// Sets or clears `hasRestartGrant` of each of them.
  public var grantsRestart: Bool?
  /// Made or changed together with this, so that one cannot be there without the other.
  public var evaluations: [Evaluation] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allocations", &allocations)
    v.field(2, "Transition", &transition)
    v.field(3, "Evaluations", &evaluations)
    v.field(4, "GrantsRestart", &grantsRestart)
  }
}

/// Answers requests for turns in template rollouts.
public struct TemplateOrders: Record {
  /// One for each allocation that is told something new.
  public var orders: [TemplateOrder] = []
  /// The failed allocations that are replaced now, because there is a new value.
  public var rescheduling: AllocationTransitions = AllocationTransitions()
  /// The allocations whose `valuesTriedWhileDown` change with these orders.
  public var triedWhileDown: [ValuesTriedWhileDown] = []
  /// Makes this an entry of log format 6, so that snapshots keep what it decides as a `ValueRollout`.
  public var keepsDecisions: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Orders", &orders)
    v.field(2, "Rescheduling", &rescheduling)
    v.field(3, "TriedWhileDown", &triedWhileDown)
    v.field(4, "KeepsDecisions", &keepsDecisions)
  }
}

/// The template values that an allocation gets while it is already down. Its failure says nothing about them.
public struct ValuesTriedWhileDown: Record {
  /// The allocation.
  public var allocation: Identifier = .none
  /// Replaces the stored list.
  public var changes: [SourceChange] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allocation", &allocation)
    v.field(2, "Changes", &changes)
  }
}
