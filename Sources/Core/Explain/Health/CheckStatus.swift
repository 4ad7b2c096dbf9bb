import Codec
public import Model
import Scheduler
public import State

extension StoredAllocation {
  /// The status of the worst check of one of its services, and that in words unless it passes. For a service in the catalog it
  /// is the status that DNS and proxies act on, except that they keep the last known status of a silent node.
  public func health(of service: OfferedService, in state: StateReader) -> (
    status: ReportedCheck.Status, reason: String
  ) {
    let contact: NodeContact = contact(in: state)
    if contact != .heard { return (.unknown, sentence(for: .unreachable(contact))) }

    let (known, areAll) = checks
    let own: [ReportedCheck] =
      service.catalog != nil
      ? service.catalogChecks
      : known.filter { $0.service == service.name && $0.task == service.task && $0.portLabel == service.portLabel }
    let worst: ReportedCheck? = own.max { $0.status.gravity < $1.status.gravity }
    if let worst, worst.status != .passing, worst.status != .pending { return (worst.status, worst.sentence) }
    // A group's service stays registered while its tasks start again.
    if let failure = AllocationHealth.taskProblem(of: self, taskStates), failure.severity == .fault, !isServing {
      return (.critical, sentence(for: failure))
    }
    if let worst, worst.status == .pending { return (.pending, worst.sentence) }
    return areAll || service.catalog != nil ? (.passing, "") : (.unknown, sentence(for: .checksUnreported))
  }

  private var isServing: Bool {
    let states: [String: TaskState] = taskStates
    return group?.tasks.contains { $0.lifecycle == nil && states[$0.name]?.state == .running } ?? false
  }

}

extension ReportedCheck.Status {
  /// Greater for a worse status.
  public var gravity: Int {
    switch self {
    case .passing: 0
    case .pending: 1
    case .warning: 2
    case .unknown: 3
    case .critical: 4
    }
  }
}

extension ReportedCheck {
  /// Its state for people, with the first line of its output.
  var sentence: String {
    let verb: String =
      switch status {
      case .passing: "passes"
      case .pending: "has no result yet"
      case .warning: "warns"
      case .critical: "fails"
      case .unknown: "is not known to pass"
      }
    // A check without a name is called after its service.
    let subject: String = name == "service: \"\(service)\" check" ? "the check" : "check \"\(name)\""
    let line: String = output.firstLine
    let owner: String = service.isEmpty ? "" : " of service \"\(service)\""
    return "\(subject)\(owner) \(verb)" + (line.isEmpty ? "" : ": \(line)")
  }
}

extension JobHealth {
  /// The words with which `ReportedCheck` and `TaskFailure` name a check. What the check has printed follows after a colon.
  private static let mentionsOfCheck: [String] = [" of service \"", " was restarted because "]

  /// The reason for readers outside the cluster. It ends before the output of a check, which may be secret.
  ///
  /// The sentence is cut, not worded anew, because a failed dependency has stored the words of its cause.
  public var reasonWithoutOutput: String {
    // By bytes, or a combining character at the start of an output would hide the separator.
    let text = Array(reason.utf8)
    guard let mention = Self.mentionsOfCheck.compactMap({ text.firstRange(of: $0.utf8)?.upperBound }).min(),
      let separator = text[mention...].firstRange(of: ": ".utf8)
    else { return reason }

    return String(decoding: text[..<separator.lowerBound], as: UTF8.self)
  }
}
