package import Codec
package import Model

/// What the reconciler, the scheduler and the views all read in an allocation.
extension StoredAllocation {
  package var version: UInt64 { job.value.version ?? 0 }

  /// Whether it is of this version of the job.
  package func runs(_ version: Job) -> Bool {
    job.value.version == version.version && job.value.createIndex == version.createIndex
  }

  /// A promotion clears the mark.
  package var isCanary: Bool { deploymentStatus?.canary == true }

  package var isForcedToMove: Bool { desiredTransition.migrate == true && desiredTransition.prepare != true }

  /// When the last of its tasks ended; the last change where no task says, or one still runs.
  package var failureTime: Timestamp {
    guard isClientTerminal else { return modifyTime }
    let last = taskStates.values.map(\.finishedAt).max() ?? .zeroValue
    guard last != .zeroValue else { return modifyTime }

    // A node whose clock is behind would otherwise have every delay over before it begins.
    return max(last, createTime)
  }

  /// Whether its tasks may have written to its directory.
  package var hasData: Bool {
    if let diskOrder { return diskOrder.action == .use || diskOrder.retains && condition.disk?.phase == .inUse }

    // A poststop task also runs in an allocation that was stopped before it had any data.
    let states: [String: TaskState] = taskStates
    return (group?.tasks ?? []).contains { task in
      guard task.lifecycle?.hook != "poststop", let state = states[task.name] else { return false }
      return !state.startedAt.isZero || state.restarts > 0
    }
  }

  /// Whether its node has tried in vain to start it, so that no task has written anything.
  package var hasFailedToStart: Bool {
    guard clientStatus == .failed else { return false }

    let states: [TaskState] = Array(taskStates.values)
    return states.allSatisfy(\.startedAt.isZero)
      && states.flatMap(\.events).contains { $0.type == .driverFailure || $0.type == .setupFailure }
  }

  package var templates: TemplateStatus { condition.templates ?? TemplateStatus() }

  /// Whether it holds changes of templates back, and has not been told to take them.
  package var asksForTemplateTurn: Bool { !isTerminal && templates.request != 0 && !hasTemplateTurn }

  /// Whether it holds back a value that has broken an allocation.
  public var isInTemplateHalt: Bool {
    asksForTemplateTurn && templateOrder?.verdict == .halt && templateOrder?.request == templates.request
  }

  /// The answer to its present request for a turn.
  package func order(_ verdict: TemplateOrder.Verdict) -> TemplateOrder {
    var order = TemplateOrder()
    order.allocation = id
    order.request = templates.request
    order.verdict = verdict
    order.changes = templates.waiting
    return order
  }
}

extension TaskGroup {
  /// The `max_parallel` of its `migrate` block. With 0 a drain could never begin.
  package var parallelMoves: Int { max(migrate?.maxParallel ?? 1, 1) }

  /// Whether an allocation's replacement reads what that allocation has written.
  package var writesLastingData: Bool { keepsData || volumes.values.contains { !$0.readOnly } }

  /// Whether an allocation on another node would start without what this one has written.
  package var leavesDataBehind: Bool {
    let isSticky = ephemeralDisk?.sticky == true && ephemeralDisk?.migrate != true
    return isSticky || volumes.values.contains { $0.type != "csi" && !$0.readOnly }
  }
}

extension Job {
  /// Whether an instance finds its disk or its volume by its index.
  package func hasDataForEachIndex(in group: TaskGroup) -> Bool {
    group.keepsData || group.volumes.values.contains(where: \.perAlloc) || !claimedVolumes(of: group).isEmpty
  }
}

extension DeploymentState {
  /// Its canaries have to be promoted before the rest is replaced.
  package var awaitsPromotion: Bool { desiredCanaries > 0 && !promoted }
}
