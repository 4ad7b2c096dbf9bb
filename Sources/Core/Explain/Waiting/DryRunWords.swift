import Codec
public import Model
public import Scheduler
public import State

/// The wait reasons of a dry run, for `job plan` and the preview of a drain.
extension SchedulingResult {
  /// By group.
  public func waitCodes(in state: StateReader) -> [String: WaitCode] {
    var codes: [String: WaitCode] = waits.byGroup.compactMapValues { $0.first?.code }
    for (group, _) in diskWaits(state) where codes[group] == nil || codes[group] == .disruptionBudget {
      codes[group] = .disk
    }
    return codes
  }

  /// Of the placed allocations whose data the planned version requires too.
  private func diskWaits(_ state: StateReader) -> [(group: String, sentence: String)] {
    guard let job = state.job(JobKey(plan.namespace, plan.jobID)) else { return [] }

    return state.allocations(ofJob: job.key).map(\.value).compactMap { allocation in
      guard job.spec.value.group(named: allocation.groupName)?.requiresData == true else { return nil }
      return allocation.diskWait(state).map { (allocation.groupName, $0) }
    }
  }

  /// What keeps groups waiting, as far as the figures of failed placements do not tell it, and volumes that they could mistake.
  /// - Parameter namesJobs: whether the reader may know the other jobs of the namespace.
  public func warnings(in state: StateReader, namesJobs: Bool) -> [String] {
    guard let job = state.job(JobKey(plan.namespace, plan.jobID)) else { return [] }
    let words: WaitWords = .init(job: job, state: state, namesJobs: namesJobs)

    let waiting: [String] = waits.byGroup.sorted { $0.key < $1.key }.flatMap { group, reasons in
      let hasFigures: Bool = evaluation.failedTGAllocs[group] != nil
      let untold: [WaitReason] = reasons.filter { !hasFigures || $0.code != .quota && !words.isToldByNodes($0) }
      return words.sentences(for: untold, of: group).map { "not all of group \"\(group)\" starts at once: \($0)" }
    }
    let ofDisks: [String] =
      diskWaits(state).map(\.sentence)
      + plan.stickyDiskWarnings(of: job.spec.value, state)
    return waiting + ofDisks + job.spec.value.taskGroups.flatMap { $0.twinVolumeWarnings(in: job.spec.value, state) }
  }

  /// Why a group has found no node to move to; nil if it has.
  public func obstacleToMove(of group: String, in state: StateReader) -> String? {
    guard let job = state.job(JobKey(plan.namespace, plan.jobID)), evaluation.failedTGAllocs[group] != nil else {
      return nil
    }

    let words: WaitWords = .init(job: job, state: state, nodeNoun: "other node")
    return waits[group].first(where: \.isOfPlacement).map { words.sentence(for: $0, of: group) }
  }
}
