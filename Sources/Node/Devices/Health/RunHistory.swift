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

  /// The latest success and quick failure of each piece of work on each device, oldest first.
  private var runs: [Run] = []

  mutating func record(_ work: DeviceWork, on device: String, succeeded: Bool, now: Timestamp) {
    if succeeded { forgetFailures(on: device) }
    runs.removeAll { now - $0.time > Self.window }
    runs.removeAll { $0.device == device && $0.work == work && $0.succeeded == succeeded }

    runs.append(Run(work: work, device: device, succeeded: succeeded, time: now))
    if runs.count > Self.capacity { runs.removeFirst() }
  }

  mutating func forgetFailures(on device: String) { runs.removeAll { $0.device == device && !$0.succeeded } }

  /// How many jobs have failed on a device since its last success, and succeeded on another of `peers`.
  func jobsFailingOnly(on device: String, among peers: [String]) -> Int {
    let failed: [DeviceWork] = runs.filter { !$0.succeeded && $0.device == device }.map(\.work)
    if failed.isEmpty { return 0 }

    let elsewhere: [Run] = runs.filter { $0.succeeded && $0.device != device && peers.contains($0.device) }
    return Set(Set(failed).intersection(elsewhere.map(\.work)).map(\.job)).count
  }
}
