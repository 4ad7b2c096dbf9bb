package import Codec

/// One version of a job with one group: what it asks for, and how its program behaves.
package struct JobShape: Record {
  package enum Kind: String, ClosedText { case service, system, batch, sysbatch }
  package enum Launch: String, ClosedText { case once, periodic, dispatch }
  package enum Flaw: String, ClosedText { case sound, crashes, failsCheck, missingProgram, missingArtifact }
  package enum Distinct: String, ClosedText { case anywhere, hosts, racks }
  package enum Reschedule: String, ClosedText { case soon, afterAnHour, never }
  package enum Disconnect: String, ClosedText { case lose, replace, wait, stopOnClient }
  package enum Disk: String, ClosedText { case ephemeral, sticky, migrating }

  package var id: String = ""
  /// Unique in a scenario.
  package var revision: Int = 0
  /// Names the program. Two revisions with the same release differ only in what is updated in place.
  package var release: Int = 0
  package var kind: Kind = .service
  package var launch: Launch = .once
  package var count: Int = 1
  package var cpu: Int = 100
  package var priority: Int = 50

  package var maxParallel: Int = 1
  package var hasCanary: Bool = false
  package var autoPromotes: Bool = false
  package var autoReverts: Bool = false

  package var avoidedRack: String = ""
  package var distinct: Distinct = .anywhere
  /// 0 for a dynamic port.
  package var staticPort: Int = 0

  package var restarts: Int = 0
  package var reschedule: Reschedule = .soon
  package var disconnect: Disconnect = .lose
  /// The `reconcile` of its `disconnect` block.
  package var reconcile: String = "best_score"
  package var disk: Disk = .ephemeral
  package var hasTemplate: Bool = false
  /// A prestart task, a sidecar and a poststop task run around the main task.
  package var hasLifecycle: Bool = false

  package var isGang: Bool = false
  /// The job that must be successful first.
  package var prerequisite: String = ""
  /// 0 for no limit.
  package var maxRunning: Int = 0
  /// `max_run_duration`; 0 for none.
  package var timeLimit: Milliseconds = 0

  package var flaw: Flaw = .sound
  /// From its start until a service serves. Batch work with the index `i` is done after `i + 1` times as long.
  package var workTime: Milliseconds = 0
  /// From its signal until it exits, with status 0.
  package var stopTime: Milliseconds = 0

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Revision", &revision)
    v.field(3, "Release", &release)
    v.field(4, "Kind", &kind)
    v.field(5, "Launch", &launch)
    v.field(6, "Count", &count)
    v.field(7, "CPU", &cpu)
    v.field(8, "Priority", &priority)
    v.field(9, "MaxParallel", &maxParallel)
    v.field(10, "HasCanary", &hasCanary)
    v.field(11, "AutoPromotes", &autoPromotes)
    v.field(12, "AutoReverts", &autoReverts)
    v.field(13, "AvoidedRack", &avoidedRack)
    v.field(14, "Distinct", &distinct)
    v.field(15, "StaticPort", &staticPort)
    v.field(16, "Restarts", &restarts)
    v.field(17, "Reschedule", &reschedule)
    v.field(18, "Disconnect", &disconnect)
    v.field(19, "Reconcile", &reconcile)
    v.field(20, "Disk", &disk)
    v.field(21, "HasTemplate", &hasTemplate)
    v.field(22, "HasLifecycle", &hasLifecycle)
    v.field(23, "IsGang", &isGang)
    v.field(24, "Prerequisite", &prerequisite)
    v.field(25, "MaxRunning", &maxRunning)
    v.field(26, "TimeLimit", &timeLimit)
    v.field(27, "Flaw", &flaw)
    v.field(28, "WorkTime", &workTime)
    v.field(29, "StopTime", &stopTime)
  }
}

extension JobShape {
  static let period: Milliseconds = 10_000
  package static let killTimeout: Milliseconds = 5_000
  static let sidecarCPU: Int = 10

  package var isBatch: Bool { kind == .batch || kind == .sysbatch }
  var isOnEveryNode: Bool { kind == .system || kind == .sysbatch }

  /// MHz of one allocation.
  var demand: Int { cpu + (hasLifecycle ? Self.sidecarCPU : 0) }

  /// Nil if a failed allocation is never replaced.
  var rescheduleDelay: Milliseconds? {
    switch reschedule {
    case .soon: 5_000
    case .afterAnHour: 3_600_000
    case .never: nil
    }
  }

  /// Whether an allocation on a silent node must not get a replacement.
  var forbidsSecondCopy: Bool { disconnect == .wait || disconnect == .replace && reschedule == .never }

  var features: [Feature] {
    let uses: KeyValuePairs<Feature, Bool> = [
      .service: kind == .service, .system: kind == .system, .batch: kind == .batch, .sysbatch: kind == .sysbatch,
      .periodic: launch == .periodic, .dispatch: launch == .dispatch,
      .canary: hasCanary, .autoRevert: autoReverts,
      .constraint: !avoidedRack.isEmpty, .distinct: distinct != .anywhere, .staticPort: staticPort != 0,
      .limitedReschedule: reschedule != .soon, .restart: restarts > 0, .disconnect: disconnect != .lose,
      .stickyDisk: disk == .sticky, .migratingDisk: disk == .migrating,
      .template: hasTemplate, .lifecycle: hasLifecycle,
      .gang: isGang, .dependency: !prerequisite.isEmpty, .maxRunning: maxRunning > 0, .timeLimit: timeLimit > 0,
      .slowStop: stopTime > 0, .brokenRelease: flaw != .sound,
    ]
    return uses.filter(\.value).map(\.key)
  }

  /// The fields that differ from their defaults.
  var summary: String {
    func fields(of shape: JobShape) -> [Substring] {
      JSON.text(shape).filter { !"{}\"".contains($0) }.split(separator: ",")
    }
    let defaults: [Substring] = fields(of: JobShape())
    return fields(of: self).dropFirst().filter { !defaults.contains($0) }.joined(separator: " ")
  }
}
