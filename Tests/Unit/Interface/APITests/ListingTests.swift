import Codec
import HTTP
import Model
import Server
import State
import TestKit
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct ListingTests {
  @Test func pagesJoinToTheWholeList() async throws {
    let api = try await TestAPI()
    let names = (0..<7).map { "job-\($0)" }
    for name in names { try await api.register(name) }
    var seen: [String] = []
    var token: String? = ""
    while let next = token {
      let answer = try await api.get("/v1/jobs?per_page=3&next_token=\(next)")
      let page = try answer.members("ID")
      #expect(page.count <= 3)
      seen += page
      token = answer.headers["X-Nomad-NextToken"]
    }
    #expect(seen == names)
    try await api.remove()
  }

  @Test func aListShowsEveryChangeOfAJob() async throws {
    let api = try await TestAPI()
    for name in ["a", "b"] { try await api.register(name) }
    let withMeta: String = #"{"Job": {"Meta": {"k": "v"},"# + job("a").dropFirst(#"{"Job": {"#.count)
    let changes: [(method: HTTPMethod, path: String, body: String)] = [
      (.put, "/v1/jobs", withMeta), (.put, "/v1/job/a/versions/first/tag", #"{"Version": 1}"#),
      (.delete, "/v1/job/a/versions/first/tag", ""), (.delete, "/v1/job/a", ""),
      (.delete, "/v1/job/a?purge=true", ""), (.put, "/v1/jobs", job("a")),
    ]
    for change in changes {
      #expect(try await api.ask(change.method, change.path, change.body).status == 200, "\(change.path)")
      for path in ["/v1/jobs?meta=true", "/v1/jobs?meta=false"] {
        // A pretty list is encoded afresh. The scheduler may change a job between the two requests.
        try await until("\(path) shows \(change.path)") {
          try await api.get(path).json == api.get(path + "&pretty").json
        }
      }
    }
    try await api.remove()
  }

  @Test func encodedJobsKeepToTheirBudgetAndDropPurgedJobs() async throws {
    let api = try await TestAPI()
    let names: [String] = ["a", "b", "c"]
    for name in names { try await api.register(name) }
    func list(with cache: EncodedJobs) throws -> [String?] {
      let state: StateReader = api.server.reader
      var writer: JSONWriter = .init()
      cache.write(state.jobs.map { (key: $0.key, row: $0.value) }, of: state, withMeta: false, to: &writer)
      return try JSON.decode([JobListStub].self, from: writer.bytes()).map(\.id)
    }

    let (small, large): (EncodedJobs, EncodedJobs) = (.init(budget: 1000), .init())
    #expect(try list(with: small) == names && list(with: large) == names)
    #expect((1...1000).contains(small.keptBytes) && large.keptBytes > 1000)

    for name in names { _ = try await api.ask(.delete, "/v1/job/\(name)?purge=true") }
    #expect(try list(with: large).isEmpty && large.keptBytes == 0)
    try await api.remove()
  }

  @Test func aPageGoesOnBehindAnElementThatIsGone() async throws {
    let api = try await TestAPI()
    for name in ["a", "b", "c", "d"] { try await api.register(name) }
    let first = try await api.get("/v1/jobs?per_page=2")
    let token = try #require(first.headers["X-Nomad-NextToken"])
    _ = try await api.ask(.delete, "/v1/job/c?purge=true")
    #expect(try await api.get("/v1/jobs?per_page=2&next_token=\(token)").members("ID") == ["d"])
    try await api.remove()
  }

  @Test(arguments: [false, true]) func pagesKeepToTheirPrefixAndNamespace(isReversed: Bool) async throws {
    let api = try await TestAPI()
    let namespaces = ["a", "b", "b-b", "bb", "c"]
    for namespace in namespaces {
      _ = try await api.ask(.put, "/v1/namespace", #"{"Name":"\#(namespace)"}"#)
      for name in ["x", "y", "y1", "yz", "z"] {
        try await api.register(name, namespace: namespace)
        _ = try await api.ask(.put, "/v1/var/\(name)?namespace=\(namespace)", #"{"Items":{"k":"v"}}"#)
      }
    }
    for (path, member, expected) in [
      ("namespaces?prefix=b", "Name", ["b", "b-b", "bb"]), ("vars?namespace=b&prefix=y", "Path", ["y", "y1", "yz"]),
      ("jobs?namespace=b&prefix=y", "ID", ["y", "y1", "yz"]), ("vars?namespace=*&prefix=z", "Namespace", namespaces),
      ("jobs/statuses?namespace=b", "ID", ["z", "yz", "y1", "y", "x"]),
    ] {
      var (seen, token): ([String], String?) = ([], "")
      while let next = token, seen.count < 10 {
        let answer = try await api.get("/v1/\(path)&per_page=2&reverse=\(isReversed)&next_token=\(next)")
        seen += try answer.members(member)
        token = answer.headers["X-Nomad-NextToken"]
      }
      #expect(seen == (isReversed ? expected.reversed() : expected), "\(path)")
    }
    let statuses = "/v1/jobs/statuses?namespace=b&reverse=\(isReversed)"
    let index = try #require(try await api.get(statuses).json.arrayValue?[2]["ModifyIndex"]?.intValue)
    #expect(try await api.get(statuses + "&per_page=1&next_token=\(index)").members("ID") == ["y1"])
    try await api.remove()
  }

  @Test func aListCanBeReversed() async throws {
    let api = try await TestAPI()
    for name in ["a", "b", "c"] { try await api.register(name) }
    let first = try await api.get("/v1/jobs?reverse=true&per_page=2")
    #expect(try first.members("ID") == ["c", "b"])
    let token = try #require(first.headers["X-Nomad-NextToken"])
    #expect(try await api.get("/v1/jobs?reverse=true&per_page=2&next_token=\(token)").members("ID") == ["a"])
    try await api.remove()
  }

  /// More evaluations than one leaf of the index holds.
  @Test(arguments: ["", "&reverse=true", "&status=blocked", "&reverse=true&filter=JobID+matches+%221%22"])
  func pagesFromTheIndexJoinToTheWholeList(_ query: String) async throws {
    let api = try await TestAPI()
    for number in 0..<60 { try await api.register("job-\(number)") }
    while try await api.get("/v1/evaluations?status=pending").members("ID") != [] { await Task.yield() }
    let whole = try await api.get("/v1/evaluations?pretty=false\(query)").members("ID")
    var (seen, token): ([String], String?) = ([], "")
    while let next = token {
      let answer = try await api.get("/v1/evaluations?per_page=7&next_token=\(next)\(query)")
      seen += try answer.members("ID")
      token = answer.headers["X-Nomad-NextToken"]
    }
    #expect(seen == whole && whole.count > 14)
    try await api.remove()
  }

  @Test func evaluationsAreListedFromTheOldestOn() async throws {
    let api = try await TestAPI()
    let names = (0..<12).map { "job-\($0)" }
    for name in names { try await api.register(name) }
    // Without nodes each job has two: its registration's, and the one that waits for room.
    let all = try await api.get("/v1/evaluations")
    let whole = try all.members("ID")
    let jobs = try all.members("JobID")
    #expect(jobs.enumerated().filter { jobs.firstIndex(of: $1) == $0 }.map(\.element) == names)
    #expect(try await api.get("/v1/evaluations?reverse=true").members("ID") == whole.reversed())
    var seen: [String] = []
    var token: String? = ""
    while let next = token {
      let answer = try await api.get("/v1/evaluations?per_page=5&next_token=\(next)")
      seen += try answer.members("ID")
      token = answer.headers["X-Nomad-NextToken"]
    }
    #expect(seen == whole)
    // Where a page began with an evaluation that is gone, the next page goes on behind its place.
    let first = try await api.get("/v1/evaluations?per_page=5")
    let place = try #require(first.headers["X-Nomad-NextToken"])
    let gone = place.replacing(/\..*/, with: ".ffffffff-ffff-ffff-ffff-ffffffffffff")
    #expect(try await api.get("/v1/evaluations?next_token=\(gone)").members("ID") == Array(whole[6...]))
    // With a prefix they come in the order of their ids.
    let some = try #require(whole.first).prefix(1)
    let matched = try await api.get("/v1/evaluations?prefix=\(some)").members("ID")
    #expect(matched == whole.filter { $0.hasPrefix(some) }.sorted())
    try await api.remove()
  }

  @Test func theQuerysNamespaceGoesBeforeTheJobs() async throws {
    let api = try await TestAPI()
    #expect(try await api.ask(.put, "/v1/namespaces", "{\"Name\": \"team\"}").status == 200)
    // As `/v1/jobs/parse` answers it.
    let body = job("web").replacing("\"Name\": \"web\"", with: "\"Name\": \"web\", \"Namespace\": \"default\"")
    #expect(try await api.ask(.put, "/v1/jobs?namespace=team", body).status == 200)
    #expect(try await api.get("/v1/jobs?namespace=*").members("Namespace") == ["team"])
    #expect(try await api.ask(.put, "/v1/jobs", body).status == 200)
    #expect(try await api.get("/v1/jobs?namespace=*").members("Namespace") == ["default", "team"])
    try await api.remove()
  }

  @Test func aVariableIsWhereTheQueryOrElseItsSpecificationSays() async throws {
    let api = try await TestAPI()
    #expect(try await api.ask(.put, "/v1/namespaces", "{\"Name\": \"team\"}").status == 200)
    let body = #"{"Namespace": "team", "Path": "app/db", "Items": {"user": "me"}}"#
    #expect(try await api.ask(.put, "/v1/var/app/db", body).json["Namespace"] == "team")
    #expect(try await api.ask(.put, "/v1/var/app/db?namespace=default", body).json["Namespace"] == "default")
    #expect(try await api.get("/v1/vars?namespace=*").members("Namespace") == ["default", "team"])
    try await api.remove()
  }

  @Test func prefixAndNamespaceChoose() async throws {
    let api = try await TestAPI()
    #expect(try await api.ask(.put, "/v1/namespaces", "{\"Name\": \"team\"}").status == 200)
    try await api.register("web")
    try await api.register("worker")
    try await api.register("web", namespace: "team")
    #expect(try await api.get("/v1/jobs").members("ID") == ["web", "worker"])
    #expect(try await api.get("/v1/jobs?prefix=we").members("ID") == ["web"])
    #expect(try await api.get("/v1/jobs?namespace=team").members("Namespace") == ["team"])
    #expect(try await api.get("/v1/jobs?namespace=*").members("Namespace") == ["default", "default", "team"])
    #expect(try await api.get("/v1/jobs?namespace=*&prefix=web").members("Namespace") == ["default", "team"])
    let header = try await api.ask(.get, "/v1/jobs", headers: ["X-Nomad-Namespace": "team"])
    #expect(try header.members("ID") == ["web"])
    let evaluation = try #require(try await api.get("/v1/evaluations?namespace=team").members("ID").first)
    #expect(
      try await api.get("/v1/evaluations?namespace=*&prefix=\(evaluation.prefix(6))").members("ID") == [evaluation])
    #expect(try await api.get("/v1/evaluations?prefix=\(evaluation)").members("ID") == [])
    try await api.remove()
  }

  @Test func keysAreMatchedWithoutRegardToCase() async throws {
    let api = try await TestAPI()
    let body = job("web").replacing("\"Job\"", with: "\"job\"").replacing("\"TaskGroups\"", with: "\"taskgroups\"")
    #expect(try await api.ask(.put, "/v1/jobs", body).status == 200)
    #expect(try await api.get("/v1/job/web").json["TaskGroups"]?.arrayValue?.count == 1)
    try await api.remove()
  }

  @Test func prettyAnswersHaveLines() async throws {
    let api = try await TestAPI()
    let plain = try await api.get("/v1/namespaces")
    let pretty = try await api.get("/v1/namespaces?pretty")
    #expect(!plain.text.contains("\n"))
    #expect(pretty.text.contains("\n"))
    #expect(try plain.json == pretty.json)
    #expect(plain.headers["Content-Type"] == "application/json")
    try await api.remove()
  }

  @Test func aVersionCanBeTaggedAndReverted() async throws {
    let api = try await TestAPI()
    try await api.register("web")
    let tagged = try await api.ask(
      .post, "/v1/job/web/versions/golden/tag", "{\"Version\": 0, \"Description\": \"good\"}")
    #expect(tagged.status == 200)
    #expect(try tagged.json["Name"] == "golden")
    #expect(try await api.ask(.put, "/v1/jobs", job("web").replacing("/bin/true", with: "/bin/false")).status == 200)
    let versions = try await api.get("/v1/job/web/versions").json["Versions"]?.arrayValue ?? []
    #expect(versions.map { $0["VersionTag"]?["Name"] } == [nil, "golden"])
    let taken = try await api.ask(.post, "/v1/job/web/versions/golden/tag", "{\"Version\": 1}")
    #expect(taken.status == 409)
    let reverted = try await api.ask(.put, "/v1/job/web/revert", "{\"JobID\": \"web\", \"TaggedVersion\": \"golden\"}")
    #expect(reverted.status == 200)
    #expect(try await api.get("/v1/job/web").json["Version"] == 2)
    #expect(try await api.ask(.delete, "/v1/job/web/versions/golden/tag").status == 200)
    #expect(try await api.ask(.delete, "/v1/job/web/versions/golden/tag").status == 404)
    #expect(try await api.ask(.post, "/v1/job/web/versions/newest/tag", "{\"Latest\": true}").status == 200)
    let after = try await api.get("/v1/job/web/versions").json["Versions"]?.arrayValue ?? []
    #expect(after.map { $0["VersionTag"]?["Name"] } == ["newest", nil, nil])
    try await api.remove()
  }

  @Test func theScaleOfAJobCountsItsGroups() async throws {
    let api = try await TestAPI()
    try await api.register("web")
    let scale = try await api.get("/v1/job/web/scale").json
    #expect(scale["TaskGroups"]?["g"]?["Desired"] == 1)
    #expect(scale["TaskGroups"]?["g"]?["Placed"] == 0)
    #expect(try await api.get("/v1/job/none/scale").status == 404)
    try await api.remove()
  }

  @Test func aSearchForJobsEndsAtItsLimitAndWithItsNamespace() async throws {
    let api = try await TestAPI()
    #expect(try await api.ask(.put, "/v1/namespace/other", #"{"Name": "other"}"#).status == 200)
    for number in 10..<30 { try await api.register("web-\(number)") }
    for name in ["api", "web-30"] { try await api.register(name, namespace: "other") }

    for (namespace, count, isTruncated) in [("default", 20, false), ("other", 1, false), ("*", 20, true)] {
      let found = try await api.ask(.put, "/v1/search?namespace=\(namespace)", #"{"Prefix": "web"}"#).json
      #expect(found["Matches"]?["jobs"]?.arrayValue?.count == count)
      #expect(found["Truncations"]?["jobs"] == .bool(isTruncated))
    }
    try await api.remove()
  }

  @Test func searchFindsIdsByPrefixAndNamesByPart() async throws {
    let api = try await TestAPI()
    try await api.register("web-front")
    try await api.register("back")
    let prefix = try await api.ask(.put, "/v1/search", "{\"Prefix\": \"web\", \"Context\": \"jobs\"}").json
    #expect(prefix["Matches"]?["jobs"] == ["web-front"])
    #expect(prefix["Truncations"]?["jobs"] == false)
    let fuzzy = try await api.ask(.put, "/v1/search/fuzzy", "{\"Text\": \"FRONT\", \"Context\": \"jobs\"}").json
    #expect(fuzzy["Matches"]?["jobs"]?.arrayValue?.first?["ID"] == "web-front")
    #expect(fuzzy["Matches"]?["jobs"]?.arrayValue?.first?["Scope"] == ["default", "web-front"])
    let all = try await api.ask(.put, "/v1/search/fuzzy", "{\"Text\": \"main\", \"Context\": \"all\"}").json
    #expect(all["Matches"]?["tasks"]?.arrayValue?.count == 2)
    let command = try await api.ask(.put, "/v1/search/fuzzy", "{\"Text\": \"true\", \"Context\": \"jobs\"}").json
    #expect(command["Matches"]?["commands"]?.arrayValue?.first?["ID"] == "/bin/true")
    #expect(command["Matches"]?["commands"]?.arrayValue?.first?["Scope"]?.arrayValue?.last == "main")
    try await api.remove()
  }

  @Test func searchFindsVariablesAndScalingPolicies() async throws {
    let api = try await TestAPI()
    #expect(try await api.ask(.put, "/v1/var/app/db", #"{"Path": "app/db", "Items": {"user": "me"}}"#).status == 200)
    let scaled = job("web").replacing("{\"Name\": \"g\",", with: "{\"Name\": \"g\", \"Scaling\": {\"Max\": 5},")
    #expect(try await api.ask(.put, "/v1/jobs", scaled).status == 200)
    let policy = try #require(try await api.get("/v1/scaling/policies").members("ID").first)
    for (context, beginning, id) in [("vars", "app/", "app/db"), ("scaling_policy", String(policy.prefix(8)), policy)] {
      for asked in [context, "all"] {
        let body = "{\"Prefix\": \"\(beginning)\", \"Text\": \"\(beginning)\", \"Context\": \"\(asked)\"}"
        let found = try await api.ask(.put, "/v1/search", body).json
        #expect(found["Matches"]?[context] == [.string(id)], "\(found)")
        let fuzzy = try await api.ask(.put, "/v1/search/fuzzy", body).json
        #expect(fuzzy["Matches"]?[context]?.arrayValue?.first?["ID"] == .string(id), "\(fuzzy)")
      }
    }
    let elsewhere = try await api.ask(.put, "/v1/search?namespace=team", #"{"Prefix": "app/", "Context": "vars"}"#).json
    #expect(elsewhere["Matches"]?["vars"] != ["app/db"])
    try await api.remove()
  }

  @Test func anEvaluationTellsWhichOthersItLeadsTo() async throws {
    let api = try await TestAPI()
    try await api.register("web")
    var blocked: [String] = []
    while blocked.isEmpty { blocked = try await api.get("/v1/evaluations?status=blocked").members("ID") }
    let first = try #require(try await api.get("/v1/evaluations?status=complete").members("ID").first)
    for (id, others) in [(first, blocked), (blocked[0], [first])] {
      let related = try await api.get("/v1/evaluation/\(id)?related=true").json["RelatedEvals"]
      #expect(related?.arrayValue?.compactMap { $0["ID"]?.stringValue } == others)
    }
    try await api.remove()
  }

  @Test func aSnapshotComesWithItsChecksum() async throws {
    let api = try await TestAPI()
    let answer = try await api.get("/v1/operator/snapshot")
    let digest = try #require(answer.headers["Digest"])
    #expect(digest.hasPrefix("sha-256=") && Blob(base64: String(digest.dropFirst(8)))?.bytes.count == 32, "\(digest)")
    #expect(!answer.bytes.isEmpty)
    try await api.remove()
  }

  @Test func theJobsAndNodesOfAPoolCanBeFiltered() async throws {
    let api = try await TestAPI()
    for name in ["a", "b"] { try await api.register(name) }
    #expect(try await api.get("/v1/node/pool/default/jobs?filter=ID%20==%20b").members("ID") == ["b"])
    #expect(try await api.get("/v1/node/pool/default/nodes?filter=Name%20==%20b").status == 200)
    try await api.remove()
  }

  @Test func theActionsOfAJobAreListedWithTheirTasks() async throws {
    let api = try await TestAPI()
    let body = job("web").replacing(
      "\"Name\": \"main\"", with: "\"Name\": \"main\", \"Actions\": [{\"Name\": \"date\", \"Command\": \"/bin/date\"}]")
    #expect(try await api.ask(.put, "/v1/jobs", body).status == 200)
    let actions = try await api.get("/v1/job/web/actions").json
    #expect(
      actions == [
        ["Name": "date", "Command": "/bin/date", "Args": .null, "TaskName": "main", "TaskGroupName": "g"]
      ])
    #expect(try await api.get("/v1/job/other/actions").status == 404)
    #expect(try await api.get("/v1/job/web/action?action=date").text.contains("allocID"))
    try await api.remove()
  }

  @Test func aServerAloneHasNoListOfServersToChange() async throws {
    let api = try await TestAPI()
    #expect(try await api.get("/v1/agent/servers").json == ["127.0.0.1:4647"])
    let refused = try await api.ask(.put, "/v1/agent/servers?address=a:1")
    #expect(refused.status == 400 && refused.text.contains("runs no client"))
    try await api.remove()
  }
}
