public import Codec

/// The task or service that a verified workload identity stands for.
public struct Workload: Record {
  /// The job's namespace.
  public var namespace: String = ""
  /// The job; for a launched job, its parent.
  public var jobID: String = ""
  /// The allocation's group.
  public var group: String = ""
  /// Empty for a service of the group.
  public var task: String = ""
  /// The identity is valid until this allocation has ended.
  public var allocationID: Identifier = .none
  /// When the identity expires; absent for never.
  public var expirationTime: Timestamp?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "JobID", &jobID)
    v.field(3, "Group", &group)
    v.field(4, "Task", &task)
    v.field(5, "AllocationID", &allocationID)
    v.field(6, "ExpirationTime", &expirationTime)
  }
}
