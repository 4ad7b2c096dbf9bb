import Codec
public import Model
import Scheduler
public import State

/// Finds what is wrong with a deployment. What is found when it fails is stored with it.
public enum DeploymentFailures {
  /// Allocations that fail alike are told once, and no more than so many of a group.
  static let mostOfGroup: Int = 3
  static let most: Int = 12
  /// Of a sentence, and of an output.
  static let longestText: Int = 2 << 10
  static let outputLines: Int = 15

  /// What is wrong now, newest first, without anything from logs.
  /// - Parameter waits: to say why a group finds no node.
  public static func find(in deployment: Deployment, state: StateReader, waits: WaitReport?) -> [DeploymentFailure] {
    let allocations: [String: [StoredAllocation]] = newestByGroup(deployment, state)
    var found: [DeploymentFailure] = []
    for (name, group) in deployment.taskGroups.sorted(by: { $0.key < $1.key }) where found.count < most {
      let isProven: Bool = group.healthyAllocs >= (group.awaitsPromotion ? group.desiredCanaries : group.desiredTotal)
      if isProven { continue }
      let unproven: [StoredAllocation] = (allocations[name] ?? []).filter {
        $0.deploymentStatus?.healthy != true || $0.clientStatus == .failed || $0.clientStatus == .lost
      }
      var own: [DeploymentFailure] = distinct(unproven, deployment, TaskFailure.init(of:))
      if let reason = lackOfPlace(for: name, deployment, state, waits) {
        var failure = DeploymentFailure()
        failure.group = name
        failure.jobVersion = deployment.jobVersion
        failure.reason = shortened(reason)
        own.insert(failure, at: 0)
      }
      found += own.prefix(mostOfGroup)
    }
    return found
  }

  /// What is stored with a deployment that fails now: `find`, or else what its allocations still wait for, and what has gone
  /// wrong with those that were healthy.
  public static func atFailure(
    of deployment: Deployment, state: StateReader, waits: WaitReport?
  ) -> [DeploymentFailure] {
    let found: [DeploymentFailure] = find(in: deployment, state: state, waits: waits)
    guard found.isEmpty else { return found }

    let live = newestByGroup(deployment, state).sorted { $0.key < $1.key }.flatMap(\.value).filter { !$0.isTerminal }
    let undecided = live.filter { $0.deploymentStatus?.healthy == nil }
    let onceHealthy = live.filter { $0.deploymentStatus?.healthy == true }
    return distinct(undecided, deployment, TaskFailure.delay(of:))
      + distinct(onceHealthy, deployment, TaskFailure.init(of:))
  }

  /// The answer of the API for a deployment in any state.
  /// - Parameter withLogs: whether the caller may read what tasks wrote.
  public static func report(
    _ deployment: Deployment, state: StateReader, waits: WaitReport?, withLogs: Bool
  ) -> [DeploymentFailure] {
    var failures: [DeploymentFailure] = deployment.failures
    if deployment.isActive {
      failures = find(in: deployment, state: state, waits: waits)
    } else if failures.isEmpty, deployment.status != .successful {
      // It was cancelled, failed by the API's word on an allocation, or was stored without its failures.
      failures = newestByGroup(deployment, state).sorted { $0.key < $1.key }.flatMap { _, all in
        distinct(all.filter { $0.deploymentStatus?.healthy == false }, deployment, TaskFailure.init(of:))
      }
    }
    let runs: [Shared<TaskRun>] = withLogs ? state.runs(ofJob: JobKey(deployment.namespace, deployment.jobID)) : []
    return failures.prefix(most).map { failure in
      guard failure.outputSource == DeploymentFailure.stderr else { return failure }
      var failure: DeploymentFailure = failure
      let own: [TaskRun] = runs.map(\.value).filter {
        $0.allocationID == failure.allocationID && $0.task == failure.task
      }
      if let run = own.first(where: \.isFailure) ?? own.first {
        let (source, log) = run.stderr.bytes.isEmpty ? ("stdout", run.stdout) : (DeploymentFailure.stderr, run.stderr)
        failure.output = end(of: log.bytes)
        failure.outputSource = failure.output.isEmpty ? "" : source
        if !run.stderr.bytes.isEmpty { failure.stdout = end(of: run.stdout.bytes) }
      } else if !withLogs {
        failure.outputSource = ""
      }
      return failure
    }
  }

  private static func newestByGroup(_ deployment: Deployment, _ state: StateReader) -> [String: [StoredAllocation]] {
    let all: [StoredAllocation] = state.allocations(ofDeployment: deployment.id).map(\.value).filter {
      !$0.isStandby || !$0.isTerminal || $0.clientStatus == .failed
    }
    return Dictionary(grouping: all.sorted { ($1.createIndex, $0.id) < ($0.createIndex, $1.id) }, by: \.groupName)
  }

  private static func distinct(
    _ allocations: [StoredAllocation], _ deployment: Deployment, _ examine: (StoredAllocation) -> TaskFailure?
  ) -> [DeploymentFailure] {
    var found: [DeploymentFailure] = []
    for allocation in allocations where found.count < mostOfGroup {
      guard let problem = examine(allocation) else { continue }
      var failure = DeploymentFailure()
      failure.allocationID = allocation.id
      failure.group = allocation.groupName
      failure.task = problem.task
      failure.nodeName = allocation.nodeName
      failure.jobVersion = deployment.jobVersion
      failure.reason = shortened(problem.reason)
      failure.output = shortened(problem.output)
      failure.outputSource = problem.outputSource
      if !found.contains(where: { $0.reason == failure.reason && $0.group == failure.group }) { found.append(failure) }
    }
    return found
  }

  private static func lackOfPlace(
    for group: String, _ deployment: Deployment, _ state: StateReader, _ waits: WaitReport?
  ) -> String? {
    guard let job = state.job(JobKey(deployment.namespace, deployment.jobID)),
      job.spec.value.version == deployment.jobVersion, let count = job.queued[group], count > 0
    else { return nil }
    let cause: String? = waits.flatMap { PlacementExplanation.firstReason(of: group, in: job.key, $0) }
    return "\(counted(count, "allocation")) could not be placed" + (cause.map { ": \($0)" } ?? "")
  }

  private static func shortened(_ text: String) -> String {
    var text: String = String(decoding: text.utf8.prefix(longestText), as: UTF8.self)
    while text.last?.isNewline == true { text.removeLast() }
    return text
  }

  private static func end(of log: [UInt8]) -> String {
    let newline = UInt8(ascii: "\n")
    var tail: ArraySlice<UInt8> = log.suffix(longestText)
    while tail.last == newline { tail.removeLast() }
    let lines: [ArraySlice<UInt8>] = tail.split(separator: newline, omittingEmptySubsequences: false)
    let beginsInALine: Bool = lines.count <= outputLines && log[..<tail.startIndex].last.map { $0 != newline } ?? false
    let shown: [UInt8] = Array(lines.suffix(outputLines).joined(separator: [newline]))
    return (beginsInALine ? "…" : "") + String(decoding: shown, as: UTF8.self)
  }
}
