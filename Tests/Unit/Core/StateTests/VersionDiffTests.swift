import Codec
import Model
import State
import Testing

struct VersionDiffTests {
  private static func job(_ change: (inout JobTask) -> Void = { _ in }) -> Job {
    var task = JobTask()
    task.name = "server"
    task.driver = "exec"
    task.config = ["command": "/bin/server", "args": [80]]
    task.env = ["A": "1"]
    change(&task)

    var group = TaskGroup()
    group.name = "web"
    group.tasks = [task]

    var job = Job()
    job.id = "web"
    job.taskGroups = [group]
    job.canonicalize()
    return job
  }

  private static func lines(from old: Job, to new: Job) -> [String] {
    let diff = JobDiff.betweenVersions(old, new)
    #expect(diff.type == .edited)
    return diff.fields.map { "\($0.type.rawValue) \($0.name) \($0.old)>\($0.new)" }
  }

  @Test func whatNomadsDiffMissesIsListedByPath() {
    let task = "TaskGroups[0].Tasks[0]"
    let emptyValue = Self.job { $0.env["B"] = "" }
    #expect(Self.lines(from: Self.job(), to: emptyValue) == ["Added \(task).Env.B >"])
    #expect(Self.lines(from: emptyValue, to: Self.job()) == ["Deleted \(task).Env.B >"])

    let emptyArgument = Self.job { $0.config["args"] = [80, ""] }
    #expect(Self.lines(from: Self.job(), to: emptyArgument) == ["Added \(task).Config.args[1] >"])

    let otherType = Self.job { $0.config["args"] = ["80"] }
    #expect(Self.lines(from: Self.job(), to: otherType) == ["Edited \(task).Config.args[0] 80>\"80\""])
  }

  @Test func anOrdinaryChangeKeepsNomadsDiff() {
    let new = Self.job { $0.env["A"] = "2" }
    #expect(JobDiff.betweenVersions(Self.job(), new) == JobDiff(from: Self.job(), to: new))
  }

  @Test func whatServersFillInIsNoChange() {
    var stored = Self.job()
    stored.version = 7
    stored.stable = true
    stored.jobModifyIndex = 100
    stored.taskGroups[0].pinnedImages = ["web:1": "sha256:00"]
    #expect(JobDiff.betweenVersions(stored, Self.job()).type == .none)
  }
}
