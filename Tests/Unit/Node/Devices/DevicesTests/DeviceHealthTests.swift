import Codec
import Testing

@testable import Devices

@Suite struct DeviceHealthTests {
  @Test func onlyAFatalProblemEndsRunningWork() {
    func moving(after waited: Duration, besideWork: Bool) -> [DeviceProblem.Severity] {
      DeviceProblem.Severity.allCases.filter {
        DeviceProblem($0, cause: "", "").movesStart(afterWaiting: waited, endsRunningWork: besideWork)
      }
    }
    #expect(moving(after: .seconds(3600), besideWork: true) == [.fatal])
    #expect(moving(after: .seconds(29), besideWork: false) == [.withdrawn, .faulty, .fatal])
    #expect(moving(after: .seconds(30), besideWork: false) == [.unavailable, .withdrawn, .faulty, .fatal])
  }

  @Test func aFailureCountsIfTheSameWorkSucceedsOnAPeer() {
    var history = RunHistory()
    var now = Timestamp(nanoseconds: 1)
    func run(_ job: String, on device: String, _ succeeded: Bool, version: UInt64 = 0) -> Int {
      history.record(DeviceWork(job: job, version: version, task: "t"), on: device, succeeded: succeeded, now: now)
      return history.jobsFailingOnly(on: "a", among: ["a", "b"])
    }

    #expect([run("buggy", on: "a", false), run("buggy", on: "b", false)] == [0, 0])
    #expect([run("buggy", on: "b", true, version: 1), run("buggy", on: "larger", true)] == [0, 0])
    #expect([run("one", on: "a", false), run("one", on: "b", true), run("one", on: "a", false)] == [0, 1, 1])
    #expect([run("two", on: "b", true), run("two", on: "a", false)] == [1, 2])
    #expect([run("any", on: "a", true), run("two", on: "a", false)] == [0, 1])

    now = now + .hours(2)
    #expect(run("two", on: "a", false) == 0)
  }

  @Test func aDeviceOnWhichJobsKeepFailingPausesForLongerEachTime() {
    var history: RunHistory = .init()
    func pause(after job: String, on device: String = "a", succeeded: Bool = false) -> Nanoseconds? {
      let work: DeviceWork = .init(job: job, version: 0, task: "t")
      guard history.record(work, on: device, succeeded: succeeded, now: Timestamp(nanoseconds: 1)) else { return nil }
      return history.pause(of: device, among: ["a", "b"], afterJobs: 2)?.length
    }

    #expect((1...7).map { pause(after: "job \($0)") } == [nil] + [1, 2, 4, 8, 16, 16].map(Nanoseconds.minutes))
    #expect(pause(after: "job 7") == nil)

    // Jobs that fail everywhere take no device away.
    #expect(
      [pause(after: "bug 1", on: "b"), pause(after: "bug 2", on: "b"), pause(after: "bug 3")] == [nil, nil, nil])
    #expect([pause(after: "good", on: "b", succeeded: true), pause(after: "job 8")] == [nil, .minutes(16)])

    #expect(pause(after: "good", succeeded: true) == nil)
    #expect([pause(after: "job 1"), pause(after: "job 2")] == [nil, .minutes(1)])
  }

  @Test func quarantineLeavesHalfOfTheDevices() {
    var withdrawn = WithdrawnDevices()
    let all: [String] = ["a", "b", "c", "d"]
    for id in all { withdrawn.quarantine(id, among: all, afterJobs: 3) }
    #expect(withdrawn.ids == ["a", "b"])
  }
}
