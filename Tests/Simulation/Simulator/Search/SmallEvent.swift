import Codec
import Model
import Promises
import Scheduler
import State

/// One step of a small history. An event with a node hits the oldest allocation that serves there.
enum SmallEvent {
  case submit(GroupShape.Flaw)
  /// Each allocation takes its next step: it is prepared, starts, gets its verdict, or stops.
  case step
  /// Allocations take all their steps, and time passes beyond a progress deadline.
  case wait
  /// A new leader alone changes no record, so its state would be merged with the old one before it had to remember anything.
  case waitUnderNewLeader
  case promote, failDeployment
  case scale(by: Int)
  case setValue(works: Bool)
  /// `job restart` asks for an allocation.
  case restart(node: Int)
  case crash(node: Int)
  /// The task crashes twice, is restarted, and serves again.
  case recover(node: Int)
  case fallSick(node: Int)
  case drain(node: Int)
  case lose(node: Int)
  /// A lost node returns, and a drained one is made eligible.
  case reopen(node: Int)
  case purge(node: Int)
}

extension SmallCluster {
  private static let waitingTime: Nanoseconds = .seconds(16)
  private static let mostStepsAtOnce: Int = 100

  /// The events that can change something now.
  /// - Parameter areLast: whether the history ends with them. A version then never starts, so its flaw makes no difference, and
  ///   a step shows nothing that a wait, which begins with it, does not.
  func possibleEvents(areLast: Bool) -> [SmallEvent] {
    var events: [SmallEvent] = (areLast ? [] : [.step]) + [.wait, .waitUnderNewLeader]
    if submissions < SmallSetup.mostVersions {
      events += (areLast ? [.sound] : SmallSetup.flaws).map(SmallEvent.submit)
    }

    if deployment?.isActive == true {
      events += [.promote, .failDeployment]
    } else if job?.spec.value.type == .service {
      events.append(.scale(by: count > 1 && count >= setup.nodes.count ? -1 : 1))
    }

    if [.templates, .systemTemplates].contains(setup.policy), values.count <= SmallSetup.mostValues {
      events += [.setValue(works: true), .setValue(works: false)]
    }

    // Of nodes that are alike, one stands for all.
    let kinds = nodeFingerprints
    for (number, id) in setup.nodes.map(\.id).enumerated() where kinds.firstIndex(of: kinds[number]) == number {
      guard let node = state.reader.node(id)?.value else { continue }

      if target(on: number) != nil {
        events += [.crash(node: number), .recover(node: number), .fallSick(node: number)]
        if setup.policy == .restart { events.append(.restart(node: number)) }
      }
      let isOpen = node.status == .ready && node.schedulingEligibility == .eligible
      events.append(isOpen ? .drain(node: number) : .reopen(node: number))
      events.append(node.status == .ready ? .lose(node: number) : .purge(node: number))
    }
    return events
  }

  var count: Int { job?.spec.value.taskGroups[0].count ?? 1 }

  private func target(on node: Int) -> StoredAllocation? {
    allocations.first { $0.nodeID == setup.nodes[node].id && $0.passesChecks(in: state.reader) }
  }

  mutating func play(_ event: SmallEvent) {
    let ids = setup.nodes.map(\.id)

    switch event {
    case .submit(let flaw):
      let version = setup.versions[submissions][flaw]
      submissions += 1
      command { commands in version.map { commands.register($0) } }
    case .step: _ = stepAllocations()
    case .wait:
      wait()
      checkGoal()
    case .promote: command { $0.promote(Self.key.id) }
    case .failDeployment: command { $0.failDeployment(of: Self.key.id) }
    case .waitUnderNewLeader:
      if let difference = state.differenceOfNewLeader(at: now) { fail(.leaderDiffers, difference) }
      changeLeader()
      play(.wait)
    case .scale(let change): command { [count] in $0.scale(Self.key.id, to: count + change) }
    case .setValue(let works):
      values.append(works)
      for allocation in allocations where nextStep(of: allocation) == .asked { report(.asked, of: allocation) }
    case .restart(let node): askForRestart(of: target(on: node))
    case .crash(let node): report(.failed, of: target(on: node))
    case .recover(let node): report(.recovered, of: target(on: node))
    case .fallSick(let node): report(.sick, of: target(on: node))
    case .drain(let node): command { $0.drain(ids[node], deadline: .hours(1)) }
    case .lose(let node):
      let isAwaited = setup.policy == .disconnect && allocations.contains { $0.nodeID == ids[node] && !$0.isTerminal }
      command { $0.markDown(ids[node], as: isAwaited ? .disconnected : .down) }
    case .purge(let node): command { $0.purge(ids[node]) }
    case .reopen(let node) where state.reader.node(ids[node])?.value.status != .ready:
      command { $0.markReady(ids[node]) }
    case .reopen(let node): command { $0.endDrain(ids[node]) ?? $0.setEligible(ids[node], true) }
    }
  }

  private mutating func askForRestart(of allocation: StoredAllocation?) {
    guard let job, let allocation else { return }

    var grant = AllocationTransitions()
    grant.allocations = RestartStep(of: job, among: [allocation.id], size: 1, state.reader).batch
    grant.grantsRestart = true
    command { [grant] _ in grant.allocations.isEmpty ? nil : .allocationTransitions(grant) }
  }

  private mutating func wait() {
    let end = now + Self.waitingTime

    for _ in 0..<Self.mostStepsAtOnce {
      if stepAllocations() { continue }
      if now >= end { return }
      advance(to: min(nextDeadline ?? end, end))
    }
    fail(.unsettled, "allocations come and go without end")
  }

  /// How many instances a service may have. A new count waits for its canaries and standbys, so until a deployment has
  /// succeeded, those since the last stable version hold too.
  private var rightCounts: ClosedRange<Int> {
    let versions = job?.versions ?? []
    let recent = versions.prefix((versions.firstIndex(where: \.stable) ?? versions.count) + 1)
    let counts = recent.compactMap(\.spec.value.taskGroups[0].count)
    return (counts.min() ?? count)...(counts.max() ?? count)
  }

  /// After a wait, a job whose programs are sound has reached its goal, or says why not.
  private mutating func checkGoal() {
    guard let job = job?.spec.value else { return }

    let all = allocations.filter { !$0.isStandby && !$0.isExtraCanary }
    let live = all.filter { !$0.isTerminal && $0.clientStatus != .unknown }
    let serving = live.filter { $0.passesChecks(in: state.reader) }
    let open = state.reader.nodes.map(\.value.value).filter {
      $0.status == .ready && $0.schedulingEligibility == .eligible
    }

    let isComplete =
      job.type == .service
      ? rightCounts.contains(Set(serving.map(\.nameIndex)).count)
      : Set(serving.map(\.nodeID)).isSuperset(of: open.map(\.id))
    let isDone = isComplete && live.allSatisfy { $0.job.value.version == job.version && !lacksNewestValue($0) }
    guard !isDone || deployment?.isActive == true, let health else { return }

    let text = "\(serving.count) serve, and the job is \(health.status.rawValue): \(health.reason)"
    if health.reason.isEmpty { return fail(.unsettled, text) }

    // Capacity is never scarce here, so nothing else may keep an instance of a sound version away.
    guard !isComplete, !open.isEmpty, serving.count == live.count, job.flaw == .sound, health.waitReason != .delay
    else { return }
    fail(.fitsButWaits, text)
  }
}
