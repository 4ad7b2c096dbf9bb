internal import Codec
internal import ConsulAPI
internal import Lifecycle
internal import Model

/// What Consul says of an allocation's checks, and what follows: whether its health can count on them, and which tasks are to
/// start again. Pure.
struct ExternalChecks: Sendable {
  private struct Entry {
    var check: PlannedCheck
    /// Nil until Consul has the check.
    var status: CheckStatus?
    /// Failures before this time don't count for `check_restart`.
    var graceEnd: Timestamp
    var failingSince: Timestamp?
  }

  /// The ids of the checks that the allocation's health depends on, whether their services run or not.
  private var needed: Set<String> = []
  /// Those whose services run, by id.
  private var entries: [String: Entry] = [:]
  /// By id. They outlast a restart of the task, after which Consul may have nothing new to say.
  private var findings: [String: CheckFinding] = [:]

  var isPassing: Bool {
    needed.allSatisfy { id in
      entries[id].map { $0.status == .passing || $0.status == .warning && $0.check.isHealthyWithWarning } ?? false
    }
  }

  /// What the servers are told of a check; nil while its service does not run.
  func finding(of id: String) -> CheckFinding? { entries[id].map { _ in findings[id] ?? CheckFinding() } }

  /// - Parameters:
  ///   - all: the checks of the job.
  ///   - running: the ids of those whose services run.
  mutating func follow(_ all: [(id: String, check: PlannedCheck)], running: Set<String>, now: Moment) {
    needed = Set(all.filter(\.check.countsForHealth).map(\.id))
    entries = entries.filter { running.contains($0.key) }
    findings = findings.filter { id, _ in all.contains { $0.id == id } }
    for (id, check) in all where running.contains(id) {
      let known: CheckStatus? = findings[id].flatMap { CheckStatus(rawValue: $0.status.rawValue) }
      entries[id, default: Entry(check: check, status: known, graceEnd: now.steady + check.restartGrace)].check = check
    }
  }

  /// Takes over what one cluster says. While that is away, states stay as they were and nothing is restarted.
  /// - Parameter ids: of the checks in that cluster.
  /// - Returns: the checks that ask for a restart.
  mutating func record(_ observation: ConsulObservation, of ids: [String], now: Moment) -> [(
    check: PlannedCheck, output: String
  )] {
    var failed: [(check: PlannedCheck, output: String)] = []
    for id in ids {
      note(observation, of: id, now: now)
      guard var entry = entries[id] else { continue }
      defer { entries[id] = entry }
      let check = entry.check
      guard observation.outage == nil else {
        // A Consul that comes back has every check critical until its next run.
        entry.graceEnd = max(entry.graceEnd, now.steady + check.interval + check.interval + check.timeout)
        entry.failingSince = nil
        continue
      }
      let found = observation.checks[id]
      entry.status = found.map { CheckStatus(rawValue: $0.status) ?? .critical }
      let fails = entry.status == .critical || entry.status == .warning && !check.restartIgnoresWarnings
      // Without an output it has not run yet.
      guard fails, found?.output.isEmpty == false, check.restartLimit > 0, now.steady >= entry.graceEnd else {
        entry.failingSince = nil
        continue
      }
      let since = entry.failingSince ?? now.steady
      entry.failingSince = since
      // Consul tells the state and not each run, so failures in a row are counted by the time they take.
      guard (now.steady - since).count / max(check.interval.count, 1) >= check.restartLimit - 1 else { continue }
      (entry.graceEnd, entry.failingSince) = (now.steady + max(check.restartGrace, check.interval), nil)
      failed.append((check, found?.output ?? ""))
    }
    return failed
  }

  private mutating func note(_ observation: ConsulObservation, of id: String, now: Moment) {
    guard observation.outage == nil else {
      return findings[id] = CheckFinding(status: .unknown, output: "Consul does not answer")
    }
    let (output, status) = (observation.checks[id]?.output ?? "", observation.checks[id]?.status ?? "")
    let result: CheckStatus = CheckStatus(rawValue: status) ?? .critical
    // Without an output, a critical check has not run yet.
    if result == .critical, output.isEmpty { return findings[id] = nil }
    findings[id, default: CheckFinding()].note(result, output, now: now)
  }
}
