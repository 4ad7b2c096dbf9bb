public import Codec

/// Answer of `GET /v1/job/:id/health`: how a job is doing now, and why.
public struct JobHealth: Record {
  /// One word for a job.
  public enum Status: String, ClosedText {
    case healthy, deploying, starting, degraded, failing, blocked, stopped, running, complete, failed, active
    case scaledToZero = "scaled-to-zero"
  }

  /// The counts of one group.
  public struct Group: Record {
    /// Name of the group.
    public var name: String = ""
    /// Allocations that should run now.
    public var wanted: Int = 0
    /// Allocations that run.
    public var running: Int = 0
    /// Those of them whose tasks are up and whose checks are known to pass.
    public var passing: Int = 0
    /// One sentence; empty when all is well.
    public var reason: String = ""
    /// Why allocations are missing; empty if none is.
    public var waitReason: WaitCode = ""

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Wanted", &wanted)
      v.field(3, "Running", &running)
      v.field(4, "Passing", &passing)
      v.field(5, "Reason", &reason)
      v.field(6, "WaitReason", &waitReason)
    }
  }

  /// The job's namespace.
  public var namespace: String = ""
  /// The job.
  public var jobID: String = ""
  /// The judgement.
  public var status: Status = .starting
  /// Sum over the groups.
  public var wanted: Int = 0
  /// Sum over the groups.
  public var running: Int = 0
  /// Sum over the groups.
  public var passing: Int = 0
  /// One sentence; empty when all is well.
  public var reason: String = ""
  /// The allocation that `reason` is about, if any.
  public var allocID: Identifier = .none
  /// That of the group that `reason` is about, or else of the first that waits.
  public var waitReason: WaitCode = ""
  /// In the order of the job.
  public var groups: [Group] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "JobID", &jobID)
    v.field(3, "Status", &status)
    v.field(4, "Wanted", &wanted)
    v.field(5, "Running", &running)
    v.field(6, "Passing", &passing)
    v.field(7, "Reason", &reason)
    v.field(8, "AllocID", &allocID)
    v.field(9, "Groups", &groups, .emptyCollection)
    v.field(10, "WaitReason", &waitReason)
  }
}
