import Codec
import HTTP
import Testing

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
