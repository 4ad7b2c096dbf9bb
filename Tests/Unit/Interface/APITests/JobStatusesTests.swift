import Codec
import Explain
import HTTP
import Model
import State
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct JobStatusesTests {
  @Test func theLastChangedJobComesFirstAndPagesJoin() async throws {
    let api = try await TestAPI()
    for name in ["b", "c", "a"] { try await api.register(name) }
    let first = try await api.get("/v1/jobs/statuses?per_page=2")
    #expect(try first.members("ID") == ["a", "c"])
    let token = try #require(first.headers["X-Nomad-NextToken"])
    #expect(try await api.get("/v1/jobs/statuses?next_token=\(token)").members("ID") == ["b"])
    // Nomad's web interface makes its tokens from ModifyIndex.
    let index = try #require(try first.json.arrayValue?.last?["ModifyIndex"]?.intValue)
    #expect(try await api.get("/v1/jobs/statuses?next_token=\(index)").members("ID") == ["c", "b"])
    #expect(try await api.get("/v1/jobs/statuses?filter=ID+==+b").members("ID") == ["b"])
    #expect(try await api.ask(.post, "/v1/jobs/statuses", #"{"Jobs": [{"ID": "c"}]}"#).members("ID") == ["c"])
    #expect(try await api.ask(.post, "/v1/jobs/statuses", "{}").status == 400)
    try await api.remove()
  }

  @Test func aPageJudgesItsOwnJobsOnceForEachState() async throws {
    let api = try await TestAPI()
    for name in ["a", "b", "c", "d", "e"] { try await api.register(name) }
    let page = "/v1/jobs/statuses?per_page=2"

    // The leader may write an entry of its own between two requests. The count then begins again.
    var misses: [Int] = []
    try await until("the state has stood still for six requests") {
      try #require(try await api.ask(.put, "/v1/namespace/n", #"{"Name": "n"}"#).status == 200)
      let index = api.server.reader.statusIndex
      misses = []
      for path in [page, page, page + "&pretty", "/v1/jobs/health", "/v1/jobs/health", "/v1/job/a/health"] {
        let before = api.server.dryRuns.statuses.misses
        #expect(try await api.get(path).text.contains("WaitReason"))
        misses.append(api.server.dryRuns.statuses.misses - before)

        // No status depends on a variable.
        #expect(try await api.ask(.put, "/v1/var/v", #"{"Items": {"n": "\#(misses.count)"}}"#).status == 200)
      }
      return api.server.reader.statusIndex == index
    }
    #expect(misses == [2, 0, 0, 3, 0, 0])

    #expect(try await api.ask(.delete, "/v1/job/e", "").status == 200)
    let stopped = try await api.get(page).json.arrayValue?.first { $0["ID"] == "e" }
    #expect(stopped?["Stop"] == true)
    #expect(stopped?["Health"]?["Status"] == "stopped")
    try await api.remove()
  }

  @Test func aLackOfNodesOutlastsOnlyTheWritesOfOtherJobs() async throws {
    let api = try await TestAPI()
    for name in ["a", "b"] { try await api.register(name) }

    func judgements(after path: String, _ body: String = "{}") async throws -> Int {
      try await until("the job is blocked") {
        try await api.get("/v1/job/a/health").json["WaitReason"] == "constraints"
      }
      try #require(try await api.ask(.put, path, body).status == 200)

      let before = api.server.dryRuns.statuses.misses
      _ = try await api.get("/v1/job/a/health")
      return api.server.dryRuns.statuses.misses - before
    }

    // The leader may write an entry of its own in between.
    try await until("another job's write costs nothing") { try await judgements(after: "/v1/job/b/evaluate") == 0 }
    #expect(try await judgements(after: "/v1/job/a/evaluate") == 1)
    #expect(try await judgements(after: "/v1/operator/scheduler/configuration", #"{"PauseEvalBroker": true}"#) == 1)
    #expect(try await api.get("/v1/job/a/health").json["WaitReason"] == "scheduler-paused")
    try await api.remove()
  }

  @Test(arguments: ["/v1/job/a/why", "/v1/queue/jobs", "/v1/job/a/health"])
  func everyViewLeavesTheSchedulersAnswerForTheOthers(path: String) async throws {
    let api = try await TestAPI()
    try await api.register("a")
    let dryRuns = api.server.dryRuns

    var kept: [Int] = []
    try await until("the state has stood still for one request") {
      try #require(try await api.ask(.put, "/v1/job/a/evaluate", "{}").status == 200)
      let index = api.server.reader.statusIndex
      let answers = dryRuns.statuses.waits(at: dryRuns.version(at: index))

      kept = [answers.count]
      #expect(try await api.get(path).text.contains("WaitReason"))
      kept.append(answers.count)

      // This entry is committed after all that was under way.
      _ = try await api.server.core.propose(.noOperation)
      return api.server.reader.statusIndex == index
    }
    #expect(kept == [0, 1])
    try await api.remove()
  }

  @Test func answersEndWithTheirStateTheirLeadershipAndTheirAge() {
    let start = Timestamp(nanoseconds: 1_700_000_000_000_000_000)
    func version(_ index: UInt64, isLeading: Bool = true, after age: Nanoseconds = .zero) -> StatusCache.Version {
      .init(index: index, isLeading: isLeading, time: start + age)
    }

    let cache = StatusCache()
    cache.keep(.init(queuedJobCounts: [.evaluation: 7]), at: version(7))
    cache.keep(.init(queuedJobCounts: [.evaluation: 6]), at: version(6))
    #expect(cache.answers(at: version(7, after: .seconds(59))).queuedJobCounts == [.evaluation: 7])

    let others = [
      version(6), version(8), version(7, isLeading: false), version(7, after: .seconds(60)),
      version(7, after: .seconds(-60)),
    ]
    for other in others { #expect(cache.answers(at: other).queuedJobCounts == nil) }

    let waits = cache.waits(at: version(7))
    #expect(cache.waits(at: version(6)) !== waits)
    #expect(cache.waits(at: version(7)) === waits)
    #expect(cache.waits(at: version(8)) !== waits)
  }

  @Test func launchedJobsAreCountedUnderTheirParent() async throws {
    let api = try await TestAPI()
    let parent = """
      {"Job": {"ID": "p", "Type": "batch", "ParameterizedJob": {}, "TaskGroups": [
        {"Name": "g", "Tasks": [{"Name": "main", "Driver": "exec", "Config": {"command": "/bin/true"}}]}]}}
      """
    #expect(try await api.ask(.put, "/v1/jobs", parent).status == 200)
    #expect(try await api.ask(.put, "/v1/job/p/dispatch", #"{"JobID": "p"}"#).status == 200)
    let answer = try await api.get("/v1/jobs/statuses")
    #expect(try answer.members("ID") == ["p"])
    #expect(try answer.json.arrayValue?.first?["ChildStatuses"] == ["pending"])
    #expect(try await api.get("/v1/jobs/statuses?include_children=true").members("ID").count == 2)
    try await api.remove()
  }

  @Test func clientsLearnThatACLsAreOff() async throws {
    let api = try await TestAPI()
    #expect(try await api.get("/v1/acl/token/self").json["AccessorID"] == "acls-disabled")
    let tokens = try await api.get("/v1/acl/tokens")
    #expect(tokens.status == 400 && tokens.text == "ACL support disabled")
    try await api.remove()
  }
}
