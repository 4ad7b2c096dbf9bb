/// What a job's reason tells an operator to do. It is read from the sentence, as the operator would read it.
package enum Advice: CaseIterable, Sendable {
  case purgeNode, giveUpDisk, makeEligible, setNewValue, promoteTemplates, promote, runNewVersion, forceReschedule
  case cancelMove

  private var phrases: [String] {
    switch self {
    case .purgeNode: ["/purge`"]
    case .giveUpDisk: ["`required = false`"]
    case .makeEligible: ["until it is made eligible", "feasible but ineligible"]
    case .setNewValue: ["set a new value"]
    case .promoteTemplates: ["`serai job promote -templates "]
    case .promote: ["`serai deployment promote "]
    case .runNewVersion: ["a new version of the job"]
    case .cancelMove: ["`serai volume move -cancel "]
    case .forceReschedule: ["`serai job eval -force-reschedule "]
    }
  }

  /// Returns every remedy that a reason names.
  static func all(in reason: String) -> [Advice] { allCases.filter { $0.phrases.contains { reason.contains($0) } } }
}

/// Property 7: a job that misses its goal says what to do, and doing that is enough.
extension ClusterHistory {
  /// The jobs of the last view that still need an operator, each with its advice if it has any.
  package var openJobs: [(job: JobView, advice: [Advice])] {
    guard let view = views.last else { return [] }

    return view.jobs.compactMap { job in
      // Periodic launches come and go without an operator.
      guard !job.reason.isEmpty, !job.isStopped, shape(of: job).launch == .once else { return nil }
      let offered = Advice.all(in: job.reason).filter { $0 != .cancelMove || isVolumeHeld(in: view) }
      let advice = remedy(for: job, in: view).map { [$0] } ?? offered
      if !advice.isEmpty { return (job, advice) }

      // A batch job may end in failure, and `unsettled` judges one that does not end.
      if shape(of: job).isBatch { return nil }
      let reasons = Set(job.groups.map(\.waitReason))
      if excuses(.noCapacity, if: !reasons.isDisjoint(with: Self.shortages)) { return nil }
      let hasLongDelay = shape(of: job).reschedule != .soon || shape(of: job).isOnEveryNode
      if excuses(.askedToWait, if: reasons.contains("delay") && hasLongDelay) { return nil }
      if excuses(.askedToWait, if: reasons.contains("disconnected")) { return nil }

      // After a restore, the servers may not know which node that is off has the volume.
      if reasons.contains("volume"), job.reason.contains("`serai volume status "), wasRestored(from: 0, to: view.time) {
        return nil
      }
      return (job, [])
    }
  }

  /// Whether a job that uses the volume cannot spare an instance. Otherwise the volume's move has to end by itself.
  private func isVolumeHeld(in view: ClusterView) -> Bool {
    view.jobs.contains { job in
      job.groups.contains { group in
        shape(of: job).group(group.number).volume == .movable && !job.live(of: group.number).isEmpty
          && (group.passing < group.count || job.reason.contains("halted"))
      }
    }
  }

  /// Serai can only report a broken program or value. The operator corrects it before trying anything else.
  private func remedy(for job: JobView, in view: ClusterView) -> Advice? {
    let shape = shape(of: job)
    if shape.hasTemplate, !isValid(view.value, at: view.time) { return .setNewValue }
    return shape.groups.contains { $0.flaw != .sound } ? .runNewVersion : nil
  }

  /// Whether a system job's current version does not fit on a node that wants it, by the sums of the last view.
  private func lacksPlaceOnSomeNode(_ job: JobView) -> Bool {
    guard let view = views.last, shape(of: job).isOnEveryNode else { return false }

    return job.groups.map(\.number).contains { group in
      view.nodes.filter(\.takesWork).map(\.number).contains { node in
        let present = job.live(of: group).first { $0.node == node }
        return present?.version != job.version && isFeasible(node, for: group, of: shape(of: job))
          && !nodes(fitting: group, of: job, in: view, replacing: present).contains(node)
      }
    }
  }

  /// What is left once the operator has followed all advice, and waited.
  package var deadEnds: [Violation] {
    guard let view = views.last else { return [] }

    // No new version helps a system job onto a node that is full. Its wait reason may name a graver lack.
    let open = openJobs.filter { job, _ in
      let lacksCapacity = job.deployment?.status == "failed" && job.reason.contains("could not be placed")
      return !excuses(.noCapacity, if: lacksCapacity && lacksPlaceOnSomeNode(job))
    }

    let stuck = open.map { job, advice in
      let rule: Rule = advice.isEmpty ? .noAdvice : .adviceFails
      return Violation(rule, at: view.time, "\(job.id) stays \(job.health): \(job.reason)")
    }

    // A reason that has gone proves nothing.
    let silent = view.jobs.filter { $0.reason.isEmpty && !shape(of: $0).isBatch }.compactMap { job in
      lack(of: job, in: view).map { Violation(.adviceFails, at: view.time, "\(job.id) \($0), and gives no reason") }
    }
    return stuck + silent
  }
}
