public import Codec

/// Named rules that tokens, roles and workloads refer to.
public struct ACLPolicy: Record {
  /// Unique in the region. The policy `anonymous` applies to requests without a token.
  public var name: String = ""
  /// Free text.
  public var description: String = ""
  /// HCL or JSON, as it was submitted.
  public var rules: String = ""
  /// The workloads that have this policy without a token.
  public var jobACL: JobACL?
  /// A checksum of what users can change.
  public var hash: Blob = Blob()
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
    v.field(3, "Rules", &rules)
    v.field(4, "JobACL", &jobACL)
    v.field(5, "Hash", &hash)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
  }
}

/// The workloads that a policy is attached to. An empty field selects all.
public struct JobACL: Record {
  /// The workloads' namespace; required.
  public var namespace: String = ""
  /// A job; its launched jobs are included.
  public var jobID: String = ""
  /// A group of that job.
  public var group: String = ""
  /// A task of that group.
  public var task: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Whether `workload` is among them.
  public func includes(_ workload: Workload) -> Bool {
    func selects(_ wanted: String, _ name: String) -> Bool { wanted.isEmpty || wanted.utf8.elementsEqual(name.utf8) }
    return !namespace.isEmpty && selects(namespace, workload.namespace) && selects(jobID, workload.jobID)
      && selects(group, workload.group) && selects(task, workload.task)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "JobID", &jobID)
    v.field(3, "Group", &group)
    v.field(4, "Task", &task)
  }
}

/// A policy in a list: without its rules.
public struct ACLPolicyListStub: Record {
  /// See `ACLPolicy`, as for the other fields.
  public var name: String = ""
  /// Free text.
  public var description: String = ""
  /// The workloads that it is attached to.
  public var jobACL: JobACL?
  /// A checksum of what users can change.
  public var hash: Blob = Blob()
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// What lists show of `policy`.
  public init(_ policy: ACLPolicy) {
    (name, description, jobACL, hash) = (policy.name, policy.description, policy.jobACL, policy.hash)
    (createIndex, modifyIndex) = (policy.createIndex, policy.modifyIndex)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Description", &description)
    v.field(3, "JobACL", &jobACL)
    v.field(4, "Hash", &hash)
    v.field(5, "CreateIndex", &createIndex)
    v.field(6, "ModifyIndex", &modifyIndex)
  }
}
