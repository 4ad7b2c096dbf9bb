public import Codec

/// A task of one job version. Its runs on different devices can be compared.
public struct DeviceWork: Hashable, Sendable {
  /// A task that fails within this time has failed quickly. One that outlasts it shows that its device works.
  public static let probation: Nanoseconds = .minutes(1)

  let job: String
  let version: UInt64
  let task: String

  /// `job` includes the namespace, and `task` the group.
  public init(job: String, version: UInt64, task: String) {
    self.job = job
    self.version = version
    self.task = task
  }
}

/// A time in which a device gets no work, because jobs keep failing on it.
struct DevicePause: Equatable {
  let failedJobs: Int
  let length: Nanoseconds

  var problem: DeviceProblem {
    DeviceProblem(.withdrawn, cause: "paused", "paused for \(length): \(failedJobs) jobs in a row failed quickly on it")
  }
}

/// Finds devices that look healthy but fail their tasks. Pure: time is an input.
struct RunHistory {
  private struct Run {
    let work: DeviceWork
    let device: String
    let succeeded: Bool
    let time: Timestamp
  }

  private static let window: Nanoseconds = .hours(1)
  private static let capacity: Int = 4096
  private static let firstPause: Nanoseconds = .minutes(1)
  private static let mostDoublings: Int = 4

  /// The latest success and quick failure of each piece of work on each device, oldest first.
  private var runs: [Run] = []

  /// - Returns: whether it is the job's first failure on the device since the device's last success.
  @discardableResult
  mutating func record(_ work: DeviceWork, on device: String, succeeded: Bool, now: Timestamp) -> Bool {
    if succeeded { forgetFailures(on: device) }
    runs.removeAll { now - $0.time > Self.window }
    let isNewFailure: Bool = !succeeded && !jobsFailing(on: device).contains(work.job)

    runs.removeAll { $0.device == device && $0.work == work && $0.succeeded == succeeded }
    runs.append(Run(work: work, device: device, succeeded: succeeded, time: now))
    if runs.count > Self.capacity { runs.removeFirst() }
    return isNewFailure
  }

  mutating func forgetFailures(on device: String) { runs.removeAll { $0.device == device && !$0.succeeded } }

  /// How many jobs have failed on a device since its last success, and succeeded on another of `peers`.
  func jobsFailingOnly(on device: String, among peers: [String]) -> Int {
    let failed: [DeviceWork] = runs.filter { !$0.succeeded && $0.device == device }.map(\.work)
    if failed.isEmpty { return 0 }

    let elsewhere: [Run] = runs.filter { $0.succeeded && $0.device != device && peers.contains($0.device) }
    return Set(Set(failed).intersection(elsewhere.map(\.work)).map(\.job)).count
  }

  /// How long a device should get no work after a new failure; nil if it is not suspect.
  ///
  /// A device that fails every task at once is always the free one. Without a pause it would consume the whole queue and the
  /// retries too, and no job would get to succeed elsewhere. Failures alone prove nothing, so the pause ends by itself.
  /// - Parameter peers: the node's devices of the same model that are not quarantined, including this one.
  func pause(of device: String, among peers: [String], afterJobs threshold: Int) -> DevicePause? {
    let jobs: Int = jobsFailing(on: device).count
    guard jobs >= threshold else { return nil }

    // Where most devices fail their tasks, the jobs are the likelier cause.
    guard peers.count(where: { !jobsFailing(on: $0).isEmpty }) <= peers.count / 2 else { return nil }

    let doublings: Int = min(jobs - threshold, Self.mostDoublings)
    return DevicePause(failedJobs: jobs, length: Nanoseconds(Self.firstPause.count << doublings))
  }

  /// Those that have failed quickly on a device since its last success.
  private func jobsFailing(on device: String) -> Set<String> {
    Set(runs.lazy.filter { !$0.succeeded && $0.device == device }.map(\.work.job))
  }
}
