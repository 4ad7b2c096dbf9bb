import Codec
public import Model
public import Scheduler
public import State

/// The wait reasons of a dry run, for `job plan` and the preview of a drain.
extension SchedulingResult {
  /// By group.
  public var waitCodes: [String: WaitCode] { waits.byGroup.compactMapValues { $0.first?.code } }

  /// What keeps groups waiting, as far as the figures of failed placements do not tell it, and the data that they would wait for.
  /// - Parameter namesJobs: whether the reader may know the other jobs of the namespace.
  public func warnings(in state: StateReader, namesJobs: Bool) -> [String] {
    guard let job = state.job(JobKey(plan.namespace, plan.jobID)) else { return [] }
    let words: WaitWords = .init(job: job, state: state, namesJobs: namesJobs)

    let waiting: [String] = waits.byGroup.sorted { $0.key < $1.key }.flatMap { group, reasons in
      let hasFigures: Bool = evaluation.failedTGAllocs[group] != nil
      let untold: [WaitReason] = reasons.filter { !hasFigures || $0.code != .quota && !words.isToldByNodes($0) }
      let ofMissing: [String] = words.sentences(for: untold.filter { !$0.isOfPlacedWork }, of: group)
      let lacksInstances: Bool = reasons.contains { !$0.isOfPlacedWork }
      let obstacles: [WaitReason] = untold.filter { reason in
        // Every rolling update waits for its own steps. That is news only if an instance is sick or missing already.
        guard case .disruptionBudget(let awaited) = reason else { return reason.isOfPlacedWork }
        return awaited.map { !$0.value.passes(in: state) } ?? lacksInstances
      }
      let ofPlaced: [String] = words.sentences(for: obstacles, of: group)

      return ofMissing.map { "not all of group \"\(group)\" starts at once: \($0)" }
        + ofPlaced.map { "group \"\(group)\": \($0)" }
    }
    let spec: Job = job.spec.value
    let ofDisks: [String] = plan.stickyDiskWarnings(of: spec, state)
    return waiting + ofDisks + (spec.hasSafeDefaults ? spec.diskWaitNotes + spec.volumeWaitNotes(in: state) : [])
  }

  /// Why a group has found no node to move to; nil if it has.
  public func obstacleToMove(of group: String, in state: StateReader) -> String? {
    guard let job = state.job(JobKey(plan.namespace, plan.jobID)), evaluation.failedTGAllocs[group] != nil else {
      return nil
    }

    let words: WaitWords = .init(job: job, state: state, isOfMove: true)
    return waits[group].first(where: \.isOfPlacement).map { words.sentence(for: $0, of: group) }
  }
}

extension StoredJob {
  /// Why groups cannot begin to leave their draining nodes. Waiting for one's own previous move is no news.
  public func drainWarnings(_ state: StateReader) -> [String] {
    let words: WaitWords = .init(job: self, state: state)
    return drainRefusals(state).byGroup.sorted { $0.key < $1.key }.flatMap { words.sentences(for: $1, of: $0) }
  }
}
