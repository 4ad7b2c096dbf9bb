package import Codec

/// What the leader's API said at one time.
package struct ClusterView: Record {
  /// When the first question was asked.
  package var time: Milliseconds = 0
  package var nodes: [NodeView] = []
  /// Launches included.
  package var jobs: [JobView] = []
  /// The variable that templates read.
  package var value: Int = 0
  /// The node that offers the dynamic host volume.
  package var volumeNode: Int?
  /// The nodes that have a copy of it, or are getting one.
  package var volumeCopies: [Int] = []

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Time", &time)
    v.field(2, "Nodes", &nodes)
    v.field(3, "Jobs", &jobs)
    v.field(4, "Value", &value)
    v.field(5, "VolumeNode", &volumeNode)
    v.field(10, "VolumeCopies", &volumeCopies)
  }

  func job(_ id: String) -> JobView? { jobs.first { $0.id == id } }
  func node(_ number: Int) -> NodeView? { nodes.first { $0.number == number } }
}

package struct NodeView: Record {
  package var number: Int = 0
  package var status: String = ""
  package var isEligible: Bool = false
  package var isDraining: Bool = false

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Number", &number)
    v.field(2, "Status", &status)
    v.field(3, "IsEligible", &isEligible)
    v.field(4, "IsDraining", &isDraining)
  }

  var isReady: Bool { status == "ready" }
  var takesWork: Bool { isReady && isEligible && !isDraining }
}

package struct JobView: Record {
  package var id: String = ""
  package var parent: String = ""
  package var createIndex: Int = 0
  package var version: Int = 0
  package var revision: Int = 0
  package var groups: [GroupView] = []
  package var isStopped: Bool = false
  package var isDead: Bool = false
  /// `Status` and `Reason` of the job's health. Nomad has none, which leaves them empty.
  package var health: String = ""
  package var reason: String = ""
  /// Without those of an earlier job that had the same name.
  package var allocations: [AllocationView] = []
  /// Likewise, and the newest last.
  package var deployments: [DeploymentView] = []

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Parent", &parent)
    v.field(3, "CreateIndex", &createIndex)
    v.field(4, "Version", &version)
    v.field(5, "Revision", &revision)
    v.field(6, "Groups", &groups)
    v.field(7, "IsStopped", &isStopped)
    v.field(8, "IsDead", &isDead)
    v.field(9, "Health", &health)
    v.field(10, "Reason", &reason)
    v.field(11, "Allocations", &allocations)
    v.field(12, "Deployments", &deployments)
  }

  var live: [AllocationView] { allocations.filter(\.isLive) }
  var deployment: DeploymentView? { deployments.last { $0.version == version } }

  func count(of group: Int) -> Int { groups.first { $0.number == group }?.count ?? 0 }
  func allocations(of group: Int) -> [AllocationView] { allocations.filter { $0.group == group } }
  func live(of group: Int) -> [AllocationView] { allocations.filter { $0.group == group && $0.isLive } }

  /// A purge and a restore both let the numbers of versions repeat.
  func isSameVersion(as other: JobView) -> Bool {
    createIndex == other.createIndex && version == other.version && revision == other.revision
  }
}

package struct GroupView: Record {
  package var number: Int = 0
  package var count: Int = 0
  /// From the job's health.
  package var passing: Int = 0
  package var waitReason: String = ""

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Number", &number)
    v.field(2, "Count", &count)
    v.field(3, "Passing", &passing)
    v.field(4, "WaitReason", &waitReason)
  }
}

package struct AllocationView: Record {
  package var id: String = ""
  package var group: Int = 0
  package var index: Int = 0
  package var node: Int = 0
  package var version: Int = 0
  package var revision: Int = 0
  package var desiredStatus: String = ""
  package var clientStatus: String = ""
  /// Whether the API calls its work successful.
  package var hasSucceeded: Bool = false
  package var isCanary: Bool = false
  package var isStandby: Bool = false
  /// It has ended, and its instance keeps its disk.
  package var keepsDisk: Bool = false
  /// The same for all that one plan has placed.
  package var createIndex: Int = 0

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Index", &index)
    v.field(3, "Node", &node)
    v.field(4, "Version", &version)
    v.field(5, "Revision", &revision)
    v.field(6, "DesiredStatus", &desiredStatus)
    v.field(7, "ClientStatus", &clientStatus)
    v.field(8, "HasSucceeded", &hasSucceeded)
    v.field(9, "IsCanary", &isCanary)
    v.field(10, "IsStandby", &isStandby)
    v.field(11, "Group", &group)
    v.field(12, "CreateIndex", &createIndex)
    v.field(20, "KeepsDisk", &keepsDisk)
  }

  var hasEnded: Bool { clientStatus == "complete" || clientStatus == "failed" || clientStatus == "lost" }

  /// It is wanted, and known to be running or about to.
  var isLive: Bool { desiredStatus == "run" && !isStandby && (clientStatus == "running" || clientStatus == "pending") }
}

package struct DeploymentView: Record {
  package var version: Int = 0
  package var status: String = ""
  /// The groups that want canaries, and have not been promoted.
  package var unpromotedGroups: [Int] = []

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Version", &version)
    v.field(2, "Status", &status)
    v.field(3, "UnpromotedGroups", &unpromotedGroups)
  }
}
