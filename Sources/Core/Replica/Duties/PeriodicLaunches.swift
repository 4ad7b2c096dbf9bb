public import Codec
internal import Cron
public import Model
internal import Scheduler
public import State

/// Launches periodic jobs when it is time.
///
/// Each launch is a job of its own, `<id>/periodic-<seconds since 1970>`. Times that passed while no server led are made up
/// for once, not one by one.
public struct PeriodicLaunches: Sendable {
  /// What to do now.
  enum Step {
    case launch(ChildJobLaunch)
    /// Nothing is launched, which the entry notes: no later leader makes up for it. Why, for the log.
    case skip(ChildJobLaunch, String)
  }

  private struct Tracked {
    let schedule: CronSchedule
    let prohibitsOverlap: Bool
    var next: Timestamp?
  }

  /// A launch that came earlier than this does not count for the time that it was meant for.
  private static let earliestLaunch: Nanoseconds = .hours(3)

  private let timeZone: @Sendable (String) -> TimeZone?
  private var jobs: [JobKey: Tracked] = [:]
  /// No later than the earliest launch; recomputed when it is reached.
  private(set) var nextDeadline: Timestamp?

  /// Knows no job yet.
  /// - Parameter timeZone: the zone of a name; nil where there is none.
  init(timeZone: @escaping @Sendable (String) -> TimeZone?) { self.timeZone = timeZone }

  mutating func begin(_ state: StateReader, now: Timestamp) {
    (jobs, nextDeadline) = ([:], nil)
    for (key, job) in state.jobs { note(key, job, now: now) }
  }

  mutating func note(_ key: JobKey, _ job: StoredJob, now: Timestamp) {
    let spec = job.spec.value
    guard spec.isPeriodic, !spec.isParameterized, !job.isStopped, let periodic = spec.periodic,
      let schedule = periodic.schedule(timeZone: timeZone)
    else { return forget(key) }
    let next = schedule.nextLaunch(after: Self.coveredUntil(job, now: now))
    jobs[key] = Tracked(schedule: schedule, prohibitsOverlap: periodic.prohibitOverlap ?? false, next: next)
    if let next { nextDeadline = nextDeadline.map { min($0, next) } ?? next }
  }

  /// The time up to which a job needs no launch.
  private static func coveredUntil(_ job: StoredJob, now: Timestamp) -> Timestamp {
    let submitted: Timestamp = .init(nanoseconds: job.spec.value.submitTime ?? 0)

    // A `ClockCorrection` cannot change the time of submission. It sets `lastLaunch` in its place.
    if submitted.isAhead(of: now), !job.lastLaunch.isZero { return job.lastLaunch }
    return max(job.lastLaunch, submitted)
  }

  /// The jobs that would miss a launch because they were launched or submitted while the clock was ahead.
  func stalledJobs(_ state: StateReader, now: Timestamp) -> [JobName] {
    state.jobs.compactMap { key, job -> JobName? in
      guard job.spec.value.periodic != nil else { return nil }
      let covered: Timestamp = Self.coveredUntil(job, now: now)
      guard covered.isAhead(of: now) else { return nil }

      // The next launch has been made already, a little early. It is not made twice.
      let next: Timestamp? = jobs[key].flatMap { $0.schedule.nextLaunch(after: now) }
      if next == job.lastLaunch, covered - now <= Self.earliestLaunch { return nil }

      var name: JobName = .init()
      name.namespace = key.namespace
      name.id = key.id
      return name
    }
  }

  mutating func forget(_ key: JobKey) { jobs[key] = nil }

  /// The launch that is due; nil when none is.
  mutating func next(_ state: StateReader, now: Timestamp, random: inout RandomBits) -> Step? {
    guard let deadline = nextDeadline, deadline <= now else { return nil }
    defer { nextDeadline = jobs.values.compactMap(\.next).min() }
    let due = jobs.filter { $0.value.next.map { $0 <= now } ?? false }
    guard let (key, tracked) = due.min(by: { ($0.value.next ?? now, $0.key) < ($1.value.next ?? now, $1.key) }),
      let time = tracked.next
    else { return nil }
    jobs[key]?.next = tracked.schedule.nextLaunch(after: now)
    guard let job = state.job(key) else { return nil }
    // More than one time has passed: the launch is for now, and stands for all of them.
    let following = tracked.schedule.nextLaunch(after: time)
    let isLate = following.map { $0 <= now } ?? false
    let moment = isLate ? Timestamp(nanoseconds: now.nanoseconds / 1_000_000_000 * 1_000_000_000) : time
    var skipped: ChildJobLaunch = .init()
    skipped.namespace = key.namespace
    skipped.parentID = key.id
    skipped.launchTime = moment
    if tracked.prohibitsOverlap, let running = state.unfinishedChild(of: key)?.key.id {
      return .skip(
        skipped, "skipped launching periodic job \"\(key)\": \"\(running)\" is still running and overlap is prohibited")
    }

    let launch: ChildJobLaunch = Self.launch(job.spec.value, key, at: moment, state, random: &random)
    if let excess = state.storageExcess(of: .childJobLaunch(launch), region: job.spec.value.region ?? "global") {
      return .skip(skipped, "skipped launching periodic job \"\(key)\": \(excess)")
    }
    return .launch(launch)
  }

  /// The entry that launches a periodic job for a time. Where that second has its launch already, by hand or by the job's
  /// times, the child is called after the next one that has none.
  public static func launch<G: RandomNumberGenerator>(
    _ job: Job, _ key: JobKey, at time: Timestamp, _ state: StateReader, random: inout G
  ) -> ChildJobLaunch {
    var launch = ChildJobLaunch()
    launch.namespace = key.namespace
    launch.parentID = key.id
    var second = time.nanoseconds / 1_000_000_000
    repeat {
      launch.childID = "\(key.id)/periodic-\(second)"
      second += 1
    } while state.job(JobKey(key.namespace, launch.childID)) != nil
    launch.launchTime = time
    var evaluation = Evaluation(of: job, because: .periodicJob, random: &random)
    evaluation.jobID = launch.childID
    launch.evaluations = [evaluation]
    return launch
  }
}
