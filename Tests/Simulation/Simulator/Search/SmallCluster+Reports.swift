import Codec
import Model
import Promises
import Scheduler
import State

/// The nodes of a small history keep nothing of their own. Their next report follows from the servers' record.
extension SmallCluster {
  enum News {
    case prepared, started, judged, sick, recovered, failed, stopped, reconnected, restarting, restarted
    /// It asks for a turn with the newest value, restarts with that, and has its result.
    case asked, took, tried
  }

  /// Returns false if no allocation has a step left.
  mutating func stepAllocations() -> Bool {
    let steps = allocations.compactMap { allocation in nextStep(of: allocation).map { (allocation, $0) } }
    for (allocation, news) in steps { report(news, of: allocation) }
    return !steps.isEmpty
  }

  func nextStep(of allocation: StoredAllocation) -> News? {
    guard !allocation.isClientTerminal, state.reader.node(allocation.nodeID)?.value.status == .ready else { return nil }
    if allocation.isServerTerminal { return .stopped }
    if allocation.clientStatus == .unknown, rendered[allocation.id] != nil { return .reconnected }
    if allocation.isStandby { return allocation.condition.preparation == .ready ? nil : .prepared }

    if rendered[allocation.id] == nil {
      let isBlocked = allocation.startsAfter.contains { state.reader.allocation($0)?.value.isClientTerminal == false }
      if isBlocked || allocation.awaitsPredecessor { return nil }
      return allocation.job.value.flaw == .crashes ? .failed : .started
    }

    if allocation.hasRestartGrant { return .restarting }
    if allocation.taskStates[SimulatedProcess.mainTask]?.state == .pending { return .restarted }
    if allocation.hasTemplateTurn { return allocation.condition.templates?.phase == .trying ? .tried : .took }
    if lacksNewestValue(allocation), allocation.condition.templates?.waiting != [change(to: values.count - 1)] {
      return .asked
    }
    return awaitsVerdict(allocation) ? .judged : nil
  }

  func lacksNewestValue(_ allocation: StoredAllocation) -> Bool {
    rendered[allocation.id].map { $0 != values.count - 1 } ?? false
  }

  private func change(to mark: Int) -> SourceChange { SourceChange(template: "env", source: "variable", mark: mark) }

  private func checkStatus(of allocation: StoredAllocation) -> ReportedCheck {
    var check = ReportedCheck()
    let works =
      allocation.job.value.flaw == .sound && values[rendered[allocation.id] ?? 0] && !sick.contains(allocation.id)
    check.status = works ? .passing : .critical
    return check
  }

  private func awaitsVerdict(_ allocation: StoredAllocation) -> Bool {
    allocation.deploymentStatus?.healthy == nil
      && (allocation.job.value.type == .service || !allocation.deploymentID.isNone)
  }

  mutating func report(_ news: News, of allocation: StoredAllocation?) {
    guard let allocation else { return }

    var change = AllocationStatusChange()
    var task = allocation.taskStates[SimulatedProcess.mainTask] ?? TaskState()
    var condition = allocation.condition
    change.id = allocation.id
    change.clientStatus = allocation.clientStatus

    switch news {
    case .prepared: condition.preparation = .ready
    case .started:
      change.clientStatus = .running
      task.state = .running
      task.startedAt = now

      let halted = TemplateRollouts.changesToAvoid(inGroup: allocation.groupName, of: Self.key, in: state.reader)
      rendered[allocation.id] = values.indices.last { !halted.has(self.change(to: $0)) }
      condition.checks = [checkStatus(of: allocation)]
    case .judged: break
    case .reconnected: change.clientStatus = .running
    case .sick:
      sick.insert(allocation.id)
      condition.checks = [checkStatus(of: allocation)]
    case .restarting:
      task.state = .pending
      condition.checks[0].status = .pending
      condition.isVerifying = true
    case .restarted:
      task.state = .running
      condition.checks = [checkStatus(of: allocation)]
      condition.isVerifying = false
    case .asked, .took, .tried: advanceTurn(by: news, of: allocation, &condition)
    case .recovered:
      task.restarts = 2
      condition.unsettledTasks = [SimulatedProcess.mainTask]
    case .failed, .stopped:
      change.clientStatus = news == .failed ? .failed : .complete
      task.state = .dead
      task.failed = news == .failed
      task.finishedAt = now
    }

    if news == .judged || news == .failed, awaitsVerdict(allocation) {
      change.deploymentStatus = allocation.deploymentStatus ?? AllocDeploymentStatus()
      change.deploymentStatus?.healthy = news == .judged && condition.checks[0].status == .passing
      change.deploymentStatus?.timestamp = now
    }

    change.taskStates = [SimulatedProcess.mainTask: task]
    change.condition = condition
    command { $0.report([change], from: allocation.nodeID) }
  }

  private mutating func advanceTurn(
    by news: News, of allocation: StoredAllocation, _ condition: inout AllocationCondition
  ) {
    var status = condition.templates ?? TemplateStatus()
    switch news {
    case .asked:
      status.waiting = [change(to: values.count - 1)]
      status.request = UInt64(values.count)
    case .took:
      status.taken = exchange(&status.waiting, with: [])
      status.request = 0
      status.phase = .trying
      rendered[allocation.id] = status.taken.first?.mark
      condition.checks[0].status = .critical
    default:
      condition.checks = [checkStatus(of: allocation)]
      status.phase = condition.checks[0].status == .passing ? .idle : .broken
      if status.phase == .broken { status.failed = status.taken }
    }
    condition.templates = status
  }
}
