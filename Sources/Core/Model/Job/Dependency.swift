public import Codec

/// What a job or a group waits for before it starts (`dependency` block).
public struct Dependency: Record {
  /// From the submission of the job; absent or zero for no limit.
  public var timeout: Nanoseconds?
  /// Jobs of the same namespace.
  public var jobs: [Prerequisite] = []
  /// Groups of the same job.
  public var groups: [Prerequisite] = []

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Timeout", &timeout)
    v.field(2, "Jobs", &jobs)
    v.field(3, "Groups", &groups)
  }
}

/// A job or a group, and the status that it has to reach.
public struct Prerequisite: Record {
  /// The id of the job, or the name of the group.
  public var name: String = ""
  /// The name of a `Goal`; empty for `successful`.
  public var status: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name, .diffKey)
    v.field(2, "Status", &status)
  }

  /// What can be waited for.
  public enum Goal: String, CaseIterable, Sendable { case successful, healthy, dead }

  /// The status of a valid job.
  public var goal: Goal { Goal(rawValue: status) ?? .successful }
}

/// One row of `GET /v1/job/:id/dependencies`.
public struct DependencyLink: Record {
  /// The job that waits.
  public var jobID: String = ""
  /// The group that waits; empty for the whole job.
  public var taskGroup: String = ""
  /// `job` or `group`.
  public var kind: String = ""
  /// What it waits for.
  public var name: String = ""
  /// The status that this has to reach.
  public var status: String = ""
  /// `met`, `waiting` or `failed`.
  public var state: String = ""
  /// Why it is not met.
  public var reason: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "JobID", &jobID)
    v.field(2, "TaskGroup", &taskGroup)
    v.field(3, "Kind", &kind)
    v.field(4, "Name", &name)
    v.field(5, "Status", &status)
    v.field(6, "State", &state)
    v.field(7, "Reason", &reason)
  }
}

extension Job {
  /// Whether a group has a `dependency` block.
  public var hasStages: Bool { taskGroups.indices.contains { taskGroups[$0].dependency != nil } }

  /// Whether the job or a group has one.
  public var hasDependencies: Bool { dependency != nil || hasStages }

  /// The ids of the jobs that those blocks name, sorted.
  public var prerequisiteJobs: [String] {
    guard hasDependencies else { return [] }
    return Set(([dependency] + taskGroups.map(\.dependency)).flatMap { $0?.jobs ?? [] }.map(\.name)).sorted()
  }

  /// The positions of the groups, each after those that it waits for. Groups in a cycle or behind one are left out.
  public var stageOrder: [Int] {
    let positions: [String: Int] = groupPositions
    var (followers, open): ([Int: [Int]], [Int]) = ([:], [])
    for index in taskGroups.indices {
      let before: [Int] = (taskGroups[index].dependency?.groups ?? []).compactMap { positions[$0.name] }
      for other in before { followers[other, default: []].append(index) }
      open.append(before.count)
    }
    var (order, next): ([Int], Int) = (open.indices.filter { open[$0] == 0 }, 0)
    while next < order.count {
      for follower in followers[order[next]] ?? [] {
        open[follower] -= 1
        if open[follower] == 0 { order.append(follower) }
      }
      next += 1
    }
    return order
  }
}
