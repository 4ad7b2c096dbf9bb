/// Promise 9: what an operator asks for happens, unless something has gone wrong.
///
/// Only simulations check this. On real agents a loaded machine can lose a command or miss a deadline, with no fault in the history.
extension ClusterHistory {
  private static let harmlessActions: [Action] = [.submit, .scale, .promote, .dispatch, .stop]

  package var ignoredCommands: [Violation] {
    Set(steps.compactMap(\.shape?.id)).sorted().compactMap(ignoredCommand) + unfoundedFailures
  }

  /// The last view shows the effect of a job's last submission, stop or purge.
  private func ignoredCommand(ofJob id: String) -> Violation? {
    guard let view = views.last,
      let command = steps([.submit, .stop, .purge], from: 0, to: view.time).last(where: { $0.job == id }),
      command.until + cluster.latency < view.time
    else { return nil }

    let job = view.job(id)
    let mayBeCollected = !steps([.collectOnServers, .stepClock], from: command.time, to: view.time).isEmpty
    let isDone =
      switch command.action {
      case .submit: job.map { !$0.isStopped } ?? mayBeCollected
      case .stop: job?.isStopped != false
      default: job == nil
      }

    let faults = steps(Self.serverFaults, from: command.time - cluster.latency, to: command.until + cluster.latency)
    guard !isDone, !excuses(.noLeader, if: !faults.isEmpty), !wasRestored(from: command.time, to: view.time) else {
      return nil
    }
    return Violation(.commandIgnored, at: view.time, "\(id) shows nothing of its \(command.action)")
  }

  /// Before the first fault, flaw or wait of a history, no deployment fails.
  private var unfoundedFailures: [Violation] {
    let firstTrouble = steps.first { step in
      !Self.harmlessActions.contains(step.action) || step.shape?.groups.contains { $0.flaw != .sound } == true
    }

    for view in views.prefix(while: { $0.time < firstTrouble?.time ?? Run.never }) {
      let reasons = view.jobs.flatMap(\.groups).map(\.waitReason)
      guard reasons.allSatisfy({ $0.isEmpty || $0 == "evaluation" }) else { break }

      if let job = view.jobs.first(where: { $0.deployment?.status == "failed" }) {
        return [
          Violation(.soundVersionFails, at: view.time, "version \(job.version) of \(job.id) fails: \(job.reason)")
        ]
      }
    }
    return []
  }
}
