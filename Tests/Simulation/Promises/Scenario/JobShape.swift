package import Codec

/// One version of a job. Its policies hold for all its groups.
package struct JobShape: Record {
  package enum Kind: String, ClosedText { case service, system, batch, sysbatch }
  package enum Launch: String, ClosedText { case once, periodic, dispatch }
  package enum Distinct: String, ClosedText { case anywhere, hosts, racks }
  package enum Reschedule: String, ClosedText { case soon, afterAnHour, never }
  package enum Disconnect: String, ClosedText { case lose, replace, wait, stopOnClient }
  package enum Disk: String, ClosedText { case ephemeral, sticky, migrating }
  package enum Pool: String, ClosedText { case `default`, other, all }

  /// Unique across namespaces.
  package var id: String = ""
  package var namespace: String = "default"
  package var pool: Pool = .default
  /// Its groups are spread over the nodes.
  package var spreads: Bool = false
  /// Unique in a scenario.
  package var revision: Int = 0
  package var kind: Kind = .service
  package var launch: Launch = .once
  package var priority: Int = 50
  package var groups: [GroupShape] = []

  package var maxParallel: Int = 1
  package var hasCanary: Bool = false
  package var autoPromotes: Bool = false
  package var autoReverts: Bool = false
  /// `migrate { overlap = true }`.
  package var overlaps: Bool = false
  package var resizesInPlace: Bool = false
  /// Its first two groups each have the static port that the other had.
  package var swapsPorts: Bool = false

  package var avoidedRack: String = ""
  package var distinct: Distinct = .anywhere
  /// `distinct` is a constraint of the job, and not of each group.
  package var isDistinctAcrossGroups: Bool = false

  package var restarts: Int = 0
  package var reschedule: Reschedule = .soon
  package var disconnect: Disconnect = .lose
  /// The `reconcile` of its `disconnect` block.
  package var reconcile: String = "best_score"
  package var disk: Disk = .ephemeral
  package var requiresDisk: Bool = false
  package var hasTemplate: Bool = false
  /// A prestart task, a sidecar and a poststop task run around the main task.
  package var hasLifecycle: Bool = false

  package var isGang: Bool = false
  /// The first group of the gang is its leader.
  package var hasLeader: Bool = false
  /// Its groups have a `checkpoint` block. The program saves nothing, so each attempt does all the work.
  package var checkpoints: Bool = false
  /// The job that must be successful first.
  package var prerequisite: String = ""
  /// 0 for no limit.
  package var maxRunning: Int = 0
  /// `max_run_duration`; 0 for none.
  package var timeLimit: Milliseconds = 0

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Revision", &revision)
    v.field(3, "Kind", &kind)
    v.field(4, "Launch", &launch)
    v.field(5, "Priority", &priority)
    v.field(6, "MaxParallel", &maxParallel)
    v.field(7, "HasCanary", &hasCanary)
    v.field(8, "AutoPromotes", &autoPromotes)
    v.field(9, "AutoReverts", &autoReverts)
    v.field(10, "AvoidedRack", &avoidedRack)
    v.field(11, "Distinct", &distinct)
    v.field(12, "Restarts", &restarts)
    v.field(13, "Reschedule", &reschedule)
    v.field(14, "Disconnect", &disconnect)
    v.field(15, "Reconcile", &reconcile)
    v.field(16, "Disk", &disk)
    v.field(17, "HasTemplate", &hasTemplate)
    v.field(18, "HasLifecycle", &hasLifecycle)
    v.field(19, "IsGang", &isGang)
    v.field(20, "Prerequisite", &prerequisite)
    v.field(21, "MaxRunning", &maxRunning)
    v.field(22, "TimeLimit", &timeLimit)
    v.field(23, "IsDistinctAcrossGroups", &isDistinctAcrossGroups)
    v.field(24, "Groups", &groups)
    v.field(71, "Overlaps", &overlaps)
    v.field(72, "ResizesInPlace", &resizesInPlace)
    v.field(73, "RequiresDisk", &requiresDisk)
    v.field(74, "HasLeader", &hasLeader)
    v.field(75, "Checkpoints", &checkpoints)
    v.field(76, "SwapsPorts", &swapsPorts)
    v.field(77, "Namespace", &namespace)
    v.field(78, "Pool", &pool)
    v.field(79, "Spreads", &spreads)
  }
}

extension JobShape {
  static let period: Milliseconds = 10_000
  static let minHealthyTime: Milliseconds = 1_000
  static let healthyDeadline: Milliseconds = 6_000
  static let progressDeadline: Milliseconds = 14_000
  package static let killTimeout: Milliseconds = 5_000
  static let sidecarCPU: Int = 10
  static let checkpointNotice: Milliseconds = 1_000
  static let checkpointAttempts: Int = 2

  package var isBatch: Bool { kind == .batch || kind == .sysbatch }
  var isOnEveryNode: Bool { kind == .system || kind == .sysbatch }

  /// A default for a group that this version lacks.
  package func group(_ number: Int) -> GroupShape { groups.indices.contains(number) ? groups[number] : GroupShape() }

  /// MHz of one allocation of a group.
  func demand(of number: Int) -> Int { group(number).cpu + (hasLifecycle ? Self.sidecarCPU : 0) }

  /// MB of one allocation of a group. A prestart task can need more than the main task.
  func memory(of number: Int) -> Int {
    let helper: Int = hasLifecycle ? GroupShape().memory : 0
    return max(group(number).memory, helper) + helper
  }

  /// How long an allocation may work before it is told to stop; nil without a time limit.
  var workingTime: Milliseconds? { timeLimit > 0 ? timeLimit - (checkpoints ? Self.checkpointNotice : 0) : nil }

  /// Nil if a failed allocation is never replaced.
  var rescheduleDelay: Milliseconds? {
    switch reschedule {
    case .soon: 5_000
    case .afterAnHour: 3_600_000
    case .never: nil
    }
  }

  func allowsOverlap(in number: Int) -> Bool {
    kind == .service && (hasCanary || overlaps) && disk != .migrating && !requiresDisk
      && group(number).volume != .singleWriter && !sharesVolumeWithCanary(group(number))
  }

  /// Servers accept such a group only with `single-node-multi-writer`, which also rules out an overlap across nodes.
  func sharesVolumeWithCanary(_ group: GroupShape) -> Bool {
    kind == .service && hasCanary && (group.volume == .writer || group.volume == .movable)
  }

  /// Whether an allocation on a silent node must not get a replacement.
  var forbidsSecondCopy: Bool { disconnect == .wait || disconnect == .replace && reschedule == .never }

  var features: [Feature] {
    let uses: KeyValuePairs<Feature, Bool> = [
      .service: kind == .service, .system: kind == .system, .batch: kind == .batch, .sysbatch: kind == .sysbatch,
      .periodic: launch == .periodic, .dispatch: launch == .dispatch,
      .canary: hasCanary, .autoRevert: autoReverts, .overlap: overlaps, .resize: resizesInPlace,
      .constraint: !avoidedRack.isEmpty, .distinct: distinct != .anywhere, .severalGroups: groups.count > 1,
      .limitedReschedule: reschedule != .soon, .restart: restarts > 0, .disconnect: disconnect != .lose,
      .stickyDisk: disk == .sticky, .migratingDisk: disk == .migrating, .requiredDisk: requiresDisk,
      .template: hasTemplate, .lifecycle: hasLifecycle,
      .gang: isGang, .dependency: !prerequisite.isEmpty, .maxRunning: maxRunning > 0, .timeLimit: timeLimit > 0,
      .leaderGroup: hasLeader, .checkpoint: checkpoints, .portSwap: swapsPorts,
      .spread: spreads, .pool: pool != .default, .namespace: namespace == ClusterShape.otherNamespace,
    ]
    return uses.filter(\.value).map(\.key) + groups.flatMap(\.features)
  }

  /// The fields that differ from their defaults.
  var summary: String {
    var policies: JobShape = self
    policies.id = ""
    policies.groups = []
    return ([Self.changedFields(of: policies)] + groups.map { "{\(Self.changedFields(of: $0))}" }).joined(
      separator: " ")
  }

  private static func changedFields<Shape: Record>(of shape: Shape) -> String {
    func fields(of shape: Shape) -> [Substring] {
      JSON.text(shape).filter { !"{}\"".contains($0) }.split(separator: ",")
    }
    let defaults: [Substring] = fields(of: Shape())
    return fields(of: shape).filter { !defaults.contains($0) }.joined(separator: " ")
  }
}
