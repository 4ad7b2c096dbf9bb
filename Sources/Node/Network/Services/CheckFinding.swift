internal import Codec
internal import Lifecycle
internal import Model

/// What the servers are told of a check. Each change is an entry in their log, so an output that changes while the status
/// stays is taken over less and less often. Pure.
struct CheckFinding: Sendable, Equatable {
  private(set) var status: ReportedCheck.Status
  private(set) var output: String
  /// On the steady clock.
  private var keptUntil: Timestamp = .zeroValue
  private var pause: Nanoseconds = .zero

  init(status: ReportedCheck.Status = .pending, output: String = "") { (self.status, self.output) = (status, output) }

  /// So many bytes of an output go into the servers' log.
  private static let longestReason: Int = 256

  /// As much of an output as the servers get.
  static func excerpt(_ output: String) -> String { String(decoding: output.utf8.prefix(longestReason), as: UTF8.self) }

  /// Takes over a result.
  mutating func note(_ result: CheckStatus, _ text: String, now: Moment) {
    let new: ReportedCheck.Status = result == .passing ? .passing : result == .warning ? .warning : .critical
    let text: String = result == .passing ? "" : Self.excerpt(text)
    guard new != status || text != output && now.steady >= keptUntil else { return }
    pause = new == status ? min(pause + pause, .minutes(10)) : .seconds(2)
    (status, output, keptUntil) = (new, text, now.steady + pause)
  }
}

extension ReportedCheck {
  /// - Parameter finding: nil for a check that is not being asked.
  init(_ check: PlannedCheck, of service: PlannedService, _ finding: CheckFinding?) {
    self.init()
    (name, self.service, task, portLabel) = (check.name, check.service, check.task, service.offered.portLabel)
    (isReadiness, ignoresWarnings) = (!check.countsForHealth, check.isHealthyWithWarning)
    (status, output) = (finding?.status ?? .pending, finding?.output ?? "")
  }
}
