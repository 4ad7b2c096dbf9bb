internal import Async
internal import Codec
internal import Explain
internal import Locks
internal import Model
internal import State

/// Follows the health of jobs, for events and metrics. The core only notes which jobs an entry has touched. They are judged
/// on another thread, once for many entries.
final class JobHealthWatch: Sendable {
  private struct Contents {
    /// Jobs that may be doing otherwise than `known` says.
    var touched: Set<JobKey> = []
    /// Those that are being judged.
    var judging: Set<JobKey> = []
    /// The state was replaced, or is the first.
    var isAllTouched: Bool = true
    /// The state after the last change that was noted; nil once that is judged.
    var state: Shared<StateReader>?
    var known: [JobKey: Known] = [:]
    /// The jobs whose health also changes with nodes and other jobs. They are judged again in passes.
    var waiting: Set<JobKey> = []
    /// The jobs that the current pass has not reached.
    var restOfPass: [JobKey] = []
    /// The `statusIndex` at which that pass began.
    var passIndex: UInt64 = 0

    func needsPass(at state: Shared<StateReader>) -> Bool { !waiting.isEmpty && state.value.statusIndex > passIndex }

    /// Takes the next waiting jobs to judge again, and keeps the state if more will follow.
    mutating func continuePass(at current: Shared<StateReader>) -> [JobKey] {
      if restOfPass.isEmpty, needsPass(at: current) {
        restOfPass = Array(waiting)
        passIndex = current.value.statusIndex
      }

      let next: [JobKey] = restOfPass.suffix(JobHealthWatch.waitingJobsAtOnce)
      restOfPass.removeLast(next.count)
      if !restOfPass.isEmpty || needsPass(at: current) { state = state ?? current }
      return next
    }
  }

  /// A long queue must not delay the events of the jobs that have changed.
  private static let waitingJobsAtOnce: Int = 100
  /// Bounds how long an old state and the keys of purged jobs are kept while nobody follows.
  private static let longestUnfollowedPause: Duration = .seconds(5)

  private struct Known {
    let health: JobHealth
    /// The periodic job whose health follows this one's.
    let parent: JobKey?
    /// The private services that it offers, which the health of their users follows.
    let offers: Set<String>
  }

  private let contents: Mutex<Contents> = Mutex(Contents())
  private let noted: Signal = Signal()
  private let pool: BlockingPool = BlockingPool(named: "job-health", threads: 1)

  /// Takes in what has become durable.
  func note(_ all: [Changes], leadingTo state: Shared<StateReader>) {
    let isNews: Bool = contents.withLock { contents in
      var isTouched: Bool = false
      for changes in all {
        changes.forEachJob {
          contents.touched.insert($0)
          isTouched = true
        }
      }
      if all.contains(where: \.hasNewServiceOwners) {
        contents.touched.formUnion(state.value.jobs.lazy.map(\.key))
        isTouched = true
      }
      guard isTouched || contents.needsPass(at: state) else { return false }
      defer { contents.state = state }
      return contents.state == nil
    }
    if isNews { noted.notify() }
  }

  /// Every job may have changed.
  func noteReplacement(by state: Shared<StateReader>) {
    contents.withLock { ($0.isAllTouched, $0.state) = (true, state) }
    noted.notify()
  }

  /// The last judgement of a job, if nothing has touched the job since. Why a job waits changes with other jobs too.
  func current(_ key: JobKey) -> JobHealth? {
    contents.withLock {
      let isTouched: Bool = $0.touched.contains(key) || $0.judging.contains(key) || $0.isAllTouched
      guard !isTouched, let health = $0.known[key]?.health else { return nil }
      return health.dependsOnOthers ? nil : health
    }
  }

  /// Publishes each change of a job's health, until the task is cancelled.
  func run(beside core: ServerCore) async {
    contents.withLock { $0.state = $0.state ?? Shared(core.committed.reader) }
    while await noted.wait(until: { contents.withLock { $0.state != nil } }) {
      let took: Duration = await judgeTouchedJobs(beside: core)
      // However large and busy the jobs are, this takes a twentieth of a thread at most.
      guard await sleep(for: max(took * 19, .milliseconds(100))) else { return }
      // Without a follower it takes a tenth of that. Whoever needs a job's health meanwhile judges the job itself.
      await core.events.waitForHealthFollower(for: min(took * 180, Self.longestUnfollowedPause))
    }
  }

  /// - Returns: how long the thread was busy.
  private func judgeTouchedJobs(beside core: ServerCore) async -> Duration {
    let (taken, isAll, touched) = contents.withLock { contents in
      defer { (contents.state, contents.judging, contents.touched) = (nil, contents.touched, []) }
      if contents.isAllTouched {
        contents.known = [:]
        contents.waiting = []
        contents.passIndex = 0
      }
      defer { contents.isAllTouched = false }
      return (contents.state, contents.isAllTouched, contents.touched)
    }
    guard let taken else { return .zero }

    let waiting: [JobKey] = contents.withLock { $0.continuePass(at: taken) }

    // Only now, so that it is not older than the state.
    let waits: WaitReport = .init(await core.dryRun)
    return await pool.run {
      ContinuousClock().measure {
        self.judge(touched, and: waiting, isAll: isAll, in: taken.value, waits, to: core.events)
      }
    }
  }

  private func judge(
    _ touched: Set<JobKey>, and waiting: [JobKey], isAll: Bool, in state: StateReader, _ waits: WaitReport,
    to events: EventBroker
  ) {
    var keys: [JobKey] = isAll ? state.jobs.map { $0.key } : touched.union(waiting).sorted()
    var (parents, changed): (Set<JobKey>, [JobHealth]) = ([], [])
    var next: Int = 0
    while next < keys.count {
      let key: JobKey = keys[next]
      next += 1
      let new: Known? = state.job(key).map { job in
        Known(
          health: JobHealth(of: job, in: state, waits: waits), parent: job.spec.value.parentKey,
          offers: job.offeredPrivateNames)
      }
      let old: Known? = contents.withLock { contents in
        if new?.health.dependsOnOthers == true { contents.waiting.insert(key) } else { contents.waiting.remove(key) }
        defer { contents.known[key] = new }
        return contents.known[key]
      }
      let changedOffers: Set<String> = (old?.offers ?? []).symmetricDifference(new?.offers ?? [])
      if !isAll, !changedOffers.isEmpty {
        keys += state.jobs(inNamespace: key.namespace).filter {
          !$0.spec.value.usedNames.isDisjoint(with: changedOffers)
        }.map(\.key)
      }
      guard old?.health != new?.health else { continue }

      // The figures in the reasons of a whole queue change with every placement, which is no news about each job.
      if !touched.contains(key), let old, let new, old.health.differsOnlyInWords(from: new.health) { continue }

      if let health = new?.health ?? old?.health.afterPurge { changed.append(health) }
      if let parent = (new ?? old)?.parent, parents.insert(parent).inserted { keys.append(parent) }
    }
    contents.withLock { $0.judging = [] }
    // Whoever followed before the state was replaced has been let go.
    if !isAll, !changed.isEmpty { events.publish(health: Changes(index: state.index, jobHealth: changed)) }
  }
}

extension JobHealth {
  fileprivate var dependsOnOthers: Bool { !waitReason.isZero && status != .failed }

  fileprivate func differsOnlyInWords(from other: JobHealth) -> Bool {
    dependsOnOthers && status == other.status && waitReason == other.waitReason
      && (wanted, running, passing) == (other.wanted, other.running, other.passing)
  }

  /// The last word on a job that is gone; nil if it was known to have ended.
  fileprivate var afterPurge: JobHealth? {
    if [.stopped, .complete, .failed].contains(status) { return nil }
    return JobHealth.with { ($0.namespace, $0.jobID, $0.status) = (namespace, jobID, .stopped) }
  }
}
