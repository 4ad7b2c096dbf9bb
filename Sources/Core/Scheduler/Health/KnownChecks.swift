import Codec
public import Model
public import State

extension StoredAllocation {
  /// The checks that the servers know of, and whether those are all. An older client tells only those in the catalog.
  var checks: (known: [ReportedCheck], areAll: Bool) {
    let reported: [ReportedCheck] = condition.checks
    guard reported.isEmpty else { return (reported, true) }
    let known: [ReportedCheck] = catalogServices.flatMap(\.catalogChecks)
    let declared: [Service] = (group?.allServices ?? []).filter { !$0.checks.isEmpty }
    return (known, declared.isEmpty || !known.isEmpty && declared.allSatisfy(\.isConsul))
  }

  /// The status of the worst check of one of its services, and that in words unless it passes. For a service in the catalog it
  /// is the status that DNS and proxies act on, except that they keep the last known status of a silent node.
  public func health(of service: OfferedService, in state: StateReader) -> (
    status: ReportedCheck.Status, reason: String
  ) {
    if let silence = silence(in: state) { return (.unknown, silence) }

    let (known, areAll) = checks
    let own: [ReportedCheck] =
      service.catalog != nil
      ? service.catalogChecks
      : known.filter { $0.service == service.name && $0.task == service.task && $0.portLabel == service.portLabel }
    let worst: ReportedCheck? = own.max { $0.status.gravity < $1.status.gravity }
    if let worst, worst.status != .passing, worst.status != .pending { return (worst.status, worst.sentence) }
    // A group's service stays registered while its tasks start again.
    if let failure = taskTrouble, failure.kind == .fault, !isServing { return (.critical, failure.text()) }
    if let worst, worst.status == .pending { return (.pending, worst.sentence) }
    return areAll || service.catalog != nil ? (.passing, "") : (.unknown, unreportedChecks)
  }

  var unreportedChecks: String { "node \"\(nodeName)\" has not reported its checks, which takes release 0.3" }

  private var isServing: Bool {
    let states: [String: TaskState] = taskStates
    return group?.tasks.contains { $0.lifecycle == nil && states[$0.name]?.state == .running } ?? false
  }

  private var taskTrouble: Trouble? { AllocationHealth.trouble(of: group?.tasks ?? [], taskStates, in: self) }
}

extension OfferedService {
  fileprivate var catalogChecks: [ReportedCheck] {
    (catalog?.checks ?? []).map { listed in
      var check = ReportedCheck()
      (check.name, check.service, check.task, check.portLabel) = (listed.name, name, task, portLabel)
      (check.status, check.output) = (ReportedCheck.Status(rawValue: listed.status) ?? .unknown, listed.output)
      return check
    }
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
    return "\(subject) of service \"\(service)\" \(verb)" + (line.isEmpty ? "" : ": \(line)")
  }
}

extension String {
  /// The first line that is not blank, without control characters.
  var firstLine: String {
    let line: Substring = split(whereSeparator: \.isNewline).first { !$0.allSatisfy(\.isWhitespace) } ?? ""
    let words = line.split {
      $0.isWhitespace || $0.unicodeScalars.contains { $0.properties.generalCategory == .control }
    }
    return words.joined(separator: " ")
  }
}
