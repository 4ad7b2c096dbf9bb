internal import Codec
package import Lifecycle
package import Model

/// What the checks of an allocation's services have said, and what follows: whether the allocation's health can count on
/// them, and which tasks are to start again. Pure.
package struct CheckBoard: Sendable {
  /// What asking a service once has shown.
  package struct Outcome: Sendable, Equatable {
    package var status: CheckStatus
    /// 0 for what is not HTTP, and without an answer.
    var statusCode = 0
    var output: String

    var isSuccess: Bool { status == .passing }

    /// The output, after the HTTP status of an answer that does not pass: an error page need not name it.
    var explanation: String {
      guard !isSuccess, statusCode != 0, output != "nomad: http status \(statusCode)" else { return output }
      let body: Substring = output.drop(while: \.isWhitespace)
      // Reasons quote the first line, where markup would say nothing.
      return "HTTP \(statusCode)\(body.hasPrefix("<") ? "\n" : ": ")" + body
    }
  }

  private struct Entry {
    var check: PlannedCheck
    var result: CheckResult
    /// When its service began.
    var since: Moment
    /// After the check's thresholds.
    var status: CheckStatus
    /// What the check said when it reached `status`.
    var reason = ""
    var finding: CheckFinding = CheckFinding()
    /// Outcomes in a row, for the thresholds.
    var successStreak = 0
    var failureStreak = 0
    /// Failures in a row that count for `check_restart`.
    var failures = 0

    /// Counts an outcome and returns the status that follows from it.
    mutating func status(after outcome: CheckStatus) -> CheckStatus {
      guard outcome == .critical else {
        (successStreak, failureStreak) = (successStreak + 1, 0)
        return successStreak >= check.successesBeforePassing ? outcome : status
      }
      (successStreak, failureStreak) = (0, failureStreak + 1)
      if failureStreak >= check.failuresBeforeCritical { return .critical }
      let warns = check.failuresBeforeWarning > 0 && failureStreak >= check.failuresBeforeWarning
      return warns ? max(status, .warning) : status
    }

    var isHealthy: Bool { status == .passing || status == .warning && check.isHealthyWithWarning }
  }

  /// The checks that the allocation's health depends on, whether their services run or not.
  private var needed: Set<String> = []
  private var entries: [Entry] = []
  /// The places in `entries`, by the check's id.
  private var places: [String: [Int]] = [:]
  /// What an earlier agent knew of checks that have not begun again. They go on from there, so that a restart of the agent
  /// takes no service out of the catalog.
  package var inherited: [CatalogCheck] = []

  /// Takes over what the job says, at first and after each change of it.
  mutating func expect(_ checks: [PlannedCheck]) { needed = Set(checks.filter(\.countsForHealth).map(\.id)) }

  /// Takes over which checks are to be asked now; one that was asked before, and has not changed, keeps its result.
  /// - Returns: the ids of those that end, and those that begin.
  package mutating func follow(
    _ checks: [PlannedCheck], allocation: String, now: Moment
  ) -> (ended: [String], begun: [PlannedCheck]) {
    let due: [String: [Int]] = Dictionary(grouping: checks.indices) { checks[$0].id }
    let ended = entries.map(\.check).filter { check in due[check.id]?.contains { checks[$0] == check } != true }.map(
      \.id)
    let begun = checks.filter { place(of: $0) == nil }
    if ended.isEmpty && begun.isEmpty { return ([], []) }
    entries = checks.map { check in
      place(of: check).map { entries[$0] } ?? entry(for: check, allocation: allocation, now: now)
    }
    places = due
    let resumed: Set<String> = Set(begun.map(\.catalogID))
    inherited.removeAll { resumed.contains($0.id) }
    return (ended, begun)
  }

  private func place(of check: PlannedCheck) -> Int? { places[check.id]?.first { entries[$0].check == check } }

  private func entry(for check: PlannedCheck, allocation: String, now: Moment) -> Entry {
    var result = CheckResult()
    result.id = check.id
    result.mode = check.countsForHealth ? "healthiness" : "readiness"
    result.status = "pending"
    result.output = "nomad: waiting to run"
    result.timestamp = now.wall.nanoseconds / 1_000_000_000
    result.group = allocation
    result.task = check.task
    result.service = check.service
    result.check = check.name
    let known = inherited.first { $0.id == check.catalogID }
    let status = known.flatMap { CheckStatus(rawValue: $0.status) } ?? check.initialStatus
    var entry = Entry(check: check, result: result, since: now, status: status, reason: known?.output ?? "")
    // Without an output, a critical check had not run yet.
    if known != nil, status != .critical || !entry.reason.isEmpty { entry.finding.note(status, entry.reason, now: now) }
    return entry
  }

  /// Writes down what asking has shown; passed over when the check has ended or changed meanwhile.
  /// - Returns: whether the check asks for a restart.
  mutating func record(_ outcome: Outcome, of check: PlannedCheck, now: Moment) -> Bool {
    guard let place = place(of: check) else { return false }
    var entry = entries[place]
    defer { entries[place] = entry }
    let status = entry.status(after: outcome.status)
    if status != entry.status || entry.reason.isEmpty && status == outcome.status {
      entry.reason = CheckFinding.excerpt(outcome.explanation)
    }
    if status != entry.status || status == outcome.status {
      let isFailure: Bool = status == .warning && !check.isConsul && !check.isHealthyWithWarning
      entry.finding.note(isFailure ? .critical : status, outcome.explanation, now: now)
    }
    entry.status = status
    // Provider nomad knows no warning.
    entry.result.status = status == .passing ? "success" : status == .warning && check.isConsul ? "warning" : "failure"
    entry.result.statusCode = outcome.statusCode
    entry.result.output = outcome.output
    entry.result.timestamp = now.wall.nanoseconds / 1_000_000_000
    guard status == .critical || status == .warning && !check.restartIgnoresWarnings else {
      entry.failures = 0
      return false
    }
    guard check.restartLimit > 0, now.steady - entry.since.steady >= check.restartGrace else { return false }
    entry.failures += 1
    guard entry.failures >= check.restartLimit else { return false }
    // The service that comes after the restart has its grace, too.
    entry.failures = 0
    entry.since = now
    return true
  }

  /// Whether all checks that the allocation's health depends on are asked and pass.
  var isPassing: Bool { needed.isEmpty || needed.subtracting(entries.lazy.filter(\.isHealthy).map(\.check.id)).isEmpty }

  /// What each check that is asked has said last, in the order of the job.
  package var results: [CheckResult] { entries.map(\.result) }

  /// A check as the catalog has it. One that is not being asked, because its task does not run, is critical.
  func catalogCheck(_ check: PlannedCheck) -> CatalogCheck {
    let entry: Entry? = places[check.id]?.first.map { entries[$0] }
    var result = CatalogCheck()
    (result.id, result.name) = (check.catalogID, check.name)
    (result.type, result.notes) = (check.source.type, check.source.notes)
    result.status = (entry?.status ?? .critical).rawValue
    result.output = entry?.reason ?? "nomad: the task is not running"
    return result
  }

  /// What the servers are told of a check; nil while it is not being asked.
  func finding(of check: PlannedCheck) -> CheckFinding? { places[check.id]?.first.map { entries[$0].finding } }

  /// What the next agent inherits.
  var bequest: [CatalogCheck] { inherited + entries.filter(\.check.isInherited).map { catalogCheck($0.check) } }
}

extension CheckBoard.Outcome {
  /// An outcome without the warning state.
  init(isSuccess: Bool, statusCode: Int = 0, output: String) {
    self.init(status: isSuccess ? .passing : .critical, statusCode: statusCode, output: output)
  }
}
