internal import Codec
internal import HTTP
internal import Model

/// The exit statuses of the commands that wait for a job. They are Nomad's.
enum JobExitStatus {
  static let succeeded: Int32 = 0
  static let failed: Int32 = 1
  static let blocked: Int32 = 2
}

extension JobVerdict {
  /// Whether work waits for the scheduler, and not for a dependency or a deployment.
  var isAboutPlacement: Bool { !["", .dependency, .deployment].contains(waitReason) }

  /// A command that returns before the end has seen nothing go wrong.
  var exitStatus: Int32 {
    switch outcome {
    case .succeeded, .pending: JobExitStatus.succeeded
    case .failed: JobExitStatus.failed
    case .blocked: JobExitStatus.blocked
    }
  }
}

extension APIClient {
  /// Nil if the job is gone, and from Nomad.
  func health(of job: JobIdentity) throws -> JobHealth? {
    try optional("/v1/job/\(job.id.pathEncoded)/health", namespace: job.namespace)
  }

  /// Explains that an allocation on a disconnected node has no replacement. The job's health names the way out.
  func whyNotReplaced(_ allocation: Allocation) throws -> String {
    let reason = try health(of: JobIdentity(allocation.namespace, allocation.jobID))?.reason ?? ""
    return "it is not replaced: " + (reason.isEmpty ? "its node is disconnected" : reason)
  }
}

/// Waits for the servers' verdict on a job, or on one of its allocations.
struct VerdictWatch {
  /// A shorter wait is not worth a line.
  private static let quietTime: Nanoseconds = .seconds(1)
  /// A check whose answer changes all the time must not fill the screen.
  private static let mostMessages: Int = 12

  private let job: JobIdentity
  private let query: [String: String]
  private let invocation: Invocation

  /// - Parameter index: of the registration that is awaited.
  init(_ job: JobIdentity, since index: UInt64, _ invocation: Invocation) {
    self.job = job
    self.invocation = invocation
    query = ["since": "\(index)"]
  }

  init(_ job: JobIdentity, allocation: Identifier, _ invocation: Invocation) {
    self.job = job
    self.invocation = invocation
    query = ["allocation": "\(allocation)"]
  }

  /// Nil from Nomad, which gives no verdicts.
  func current() throws -> JobVerdict? {
    try invocation.client.optional("/v1/job/\(job.id.pathEncoded)/verdict", query, namespace: job.namespace)
  }

  /// Prints what the job waits for, until the verdict is no longer `pending`.
  /// - Parameter isAwaited: false for a pending verdict that is to be returned too.
  func wait(while isAwaited: (JobVerdict) -> Bool = { _ in true }) throws -> JobVerdict? {
    var pacer = PollPacer(invocation.client)
    var shown: Set<String> = [""]

    while let verdict = try current() {
      guard verdict.outcome == .pending, isAwaited(verdict) else { return verdict }

      let maySpeak = pacer.waited >= Self.quietTime && shown.count <= Self.mostMessages
      if maySpeak, shown.insert(verdict.reason).inserted {
        invocation.terminal.print("    Waiting for job \"\(job.id)\": \(verdict.reason)")
      }

      pacer.pause()
    }
    return nil
  }

  /// Prints the cause of a final verdict, if it has one.
  func report(_ verdict: JobVerdict) {
    let terminal = invocation.terminal
    switch verdict.outcome {
    case .pending: break
    case .succeeded:
      if !verdict.reason.isEmpty { terminal.print("Job \"\(job.id)\": \(verdict.reason)") }
    case .blocked:
      terminal.printError("Job \"\(job.id)\" is blocked: \(verdict.reason)")
    case .failed:
      terminal.printError("Job \"\(job.id)\" does not work: \(verdict.reason)")
      if verdict.allocID.isNone { return }
      for line in invocation.lastOutput(of: verdict.allocID, namespace: job.namespace) { terminal.printError(line) }
    }
  }
}
