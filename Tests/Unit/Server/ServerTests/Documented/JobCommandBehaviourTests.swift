import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// Versions of jobs and the commands about them (`job run`, `stop`, `revert`, `tag`, `eval`) as their pages describe them.
@Suite(.timeLimit(.minutes(10))) struct JobCommandBehaviourTests {
  enum Step: Sendable {
    /// Registers the job with this content.
    case run(Int)
    case stop, purge, evaluate
    case revert(UInt64), revertChecked(UInt64, from: UInt64), revertTag(String)
    case tag(String, UInt64)
  }

  struct Row: Behaviour {
    let sentence: String
    let steps: [Step]
    /// The job's version and content then; nil when there is none.
    let version: UInt64?
    let content: Int
    let isStopped: Bool
    /// What the last step's refusal says.
    let refusal: String?
    /// The versions that are kept, newest first; nil: not looked at.
    let versions: [UInt64]?
    let kept: Int
    init(
      _ sentence: String, _ steps: [Step], version: UInt64?, content: Int = 1, isStopped: Bool = false,
      refusal: String? = nil, versions: [UInt64]? = nil, kept: Int = 6
    ) {
      (self.sentence, self.steps, self.version, self.content) = (sentence, steps, version, content)
      (self.isStopped, self.refusal, self.versions, self.kept) = (isStopped, refusal, versions, kept)
    }
  }

  static let rows = [
    Row("the first registration is version 0", [.run(1)], version: 0),
    Row("another content is another version", [.run(1), .run(2)], version: 1, content: 2),
    Row("the same content is none", [.run(1), .run(1)], version: 0),
    Row("the end of a job is a version, and the job is kept", [.run(1), .stop], version: 1, isStopped: true),
    Row("a purged job is forgotten", [.run(1), .purge], version: nil),
    Row("a stopped job can be purged", [.run(1), .stop, .purge], version: nil),
    Row("a stopped job that is registered runs again", [.run(1), .stop, .run(1)], version: 2),
    Row("a purged job begins at version 0 again", [.run(1), .run(2), .purge, .run(1)], version: 0),
    Row("going back makes a version with the old content", [.run(1), .run(2), .revert(0)], version: 2),
    Row("going back is possible again and again", [.run(1), .run(2), .revert(0), .revert(1)], version: 3, content: 2),
    Row("a stopped job that goes back runs again", [.run(1), .stop, .revert(0)], version: 2),
    Row(
      "nobody goes back to the version that is there", [.run(1), .run(2), .revert(1)], version: 1, content: 2,
      refusal: "current version"),
    Row(
      "nor to one that is not kept", [.run(1), .run(2), .revert(7)], version: 1, content: 2, refusal: "no such version"),
    Row(
      "going back can depend on the version that is there", [.run(1), .run(2), .revertChecked(0, from: 1)], version: 2),
    Row(
      "and is refused at another one", [.run(1), .run(2), .revertChecked(0, from: 0)], version: 1, content: 2,
      refusal: "at version 1"),
    Row(
      "a version with a name is found by it", [.run(1), .tag("golden", 0), .run(2), .revertTag("golden")], version: 2),
    Row(
      "a name that no version has is refused", [.run(1), .run(2), .revertTag("golden")], version: 1, content: 2,
      refusal: "no such version"),
    Row("an evaluation makes no version", [.run(1), .evaluate], version: 0),
    Row(
      "six versions are kept", (1...9).map { .run($0) }, version: 8, content: 9, versions: [8, 7, 6, 5, 4, 3]),
    Row(
      "one with a name is kept beside them", [.run(1), .tag("first", 0)] + (2...9).map { .run($0) }, version: 8,
      content: 9, versions: [8, 7, 6, 5, 4, 3, 0]),
    Row(
      "job_tracked_versions says how many", (1...5).map { .run($0) }, version: 4, content: 5, versions: [4, 3], kept: 2),
  ]

  private let key = JobKey("default", "a")

  private func take(_ step: Step, _ server: TestServer) async throws {
    func revert(_ change: (inout JobRevertRequest) -> Void) async throws {
      var request = JobRevertRequest()
      change(&request)
      _ = try await server.server.jobs.register(
        try server.server.jobs.registration(reverting: key, request), namespace: key.namespace)
    }
    switch step {
    case .run(let content):
      try await server.register(
        Jobfile(task: "env { CONTENT = \"\(content)\" }", resources: "cpu = 10\nmemory = 10"))
    case .stop: _ = try await server.server.jobs.deregister(key, purge: false)
    case .purge: _ = try await server.server.jobs.deregister(key, purge: true)
    case .evaluate: _ = try await server.server.jobs.evaluate(key, EvalOptions())
    case .revert(let version): try await revert { $0.jobVersion = version }
    case .revertChecked(let version, let prior):
      try await revert {
        $0.jobVersion = version
        $0.enforcePriorVersion = prior
      }
    case .revertTag(let name): try await revert { $0.taggedVersion = name }
    case .tag(let name, let version):
      var tag = JobVersionTag()
      tag.name = name
      _ = try await server.server.jobs.tag(key, tag, version: version)
    }
    try await server.settle()
  }

  @Test(arguments: rows) func aJob(_ row: Row) async throws {
    let server = try await TestServer { $0.jobTrackedVersions = row.kept }
    let node = try await FakeNode(server, "one")
    var refusal: String?
    for step in row.steps {
      refusal = nil
      do { try await take(step, server) } catch let error as ServerError { refusal = error.message }
    }
    #expect(
      (refusal == nil) == (row.refusal == nil) && refusal?.contains(row.refusal ?? "") ?? true, "\(refusal ?? "")")
    let job = server.job("a")
    #expect(job?.spec.value.version == row.version)
    if let job {
      #expect(job.spec.value.taskGroups[0].tasks[0].env["CONTENT"] == "\(row.content)")
      #expect(job.isStopped == row.isStopped)
      if let versions = row.versions { #expect(job.allVersions.map(\.version) == versions) }
    }
    #expect(server.running("a").count == (row.version == nil || row.isStopped ? 0 : 1))
    await node.close()
    try await server.remove()
  }
}
