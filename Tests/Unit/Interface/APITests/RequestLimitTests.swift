import Codec
import HTTP
import Model
import Testing

@testable import API

/// Requests at and beyond the limits.
@Suite(.timeLimit(.minutes(10))) struct RequestLimitTests {
  private func registration(groups: [String], task: String = "t", job: String = "") -> String {
    let tasks = #""Tasks": [{"Name": "\#(task)", "Driver": "exec", "Config": {"command": "/bin/true"}}]"#
    let list = groups.enumerated().map { #"{"Name": "g\#($0)", \#($1), \#(tasks)}"# }.joined(separator: ", ")
    return #"{"Job": {"ID": "x", \#(job) "TaskGroups": [\#(list)]}}"#
  }

  @Test func countsAndCanariesAreBoundedWithoutOverflow() async throws {
    let api = try await TestAPI()
    let (count, canary) = (#""Count": \#(Int.max)"#, #""Update": {"Canary": \#(Int.max)}"#)
    for groups in [[count, #""Count": 1"#], [count, count], [canary, canary], [#""Update": {"Canary": 50001}"#]] {
      for path in ["/v1/jobs", "/v1/job/x/plan", "/v1/validate/job"] {
        #expect(try await api.ask(.put, path, registration(groups: groups)).text.contains("job_max_count"))
      }
    }
    try await api.remove()
  }

  @Test func aSlashBeforeACombiningMarkIsASlash() async throws {
    let api = try await TestAPI()
    let answer = try await api.ask(.put, "/v1/jobs", registration(groups: [#""Count": 1"#], task: #"../\u0301x"#))
    #expect(answer.status == 400 && answer.text.contains("no slash"))
    try await api.remove()
  }

  @Test func keysThatDifferInNormalizationAreNotMerged() async throws {
    let api = try await TestAPI()
    let answer = try await api.ask(.put, "/v1/var/keys", #"{"Items": {"caf\u00e9": "1", "cafe\u0301": "2"}}"#)
    #expect(answer.status == 200)
    let stored = try JSON.decode(Variable.self, from: try await api.get("/v1/var/keys").text)
    #expect(stored.items.entries.map(\.value) == ["2", "1"])
    let job = try await api.ask(.put, "/v1/jobs", #"{"Job": {"Meta": {"caf\u00e9": "1", "cafe\u0301": "2"}}}"#)
    #expect(job.status == 400 && job.text.contains("normalization"))
    #expect(try await api.ask(.put, "/v1/var/keys", #"{"Items": {"a": "1", "a": "2"}}"#).status == 200)
    try await api.remove()
  }

  @Test func aShortBodyDoesNotBecomeGigabytesOfRecords() async throws {
    let api = try await TestAPI()
    let body = #"{"Job": {"TaskGroups": ["# + String(repeating: "{},", count: 1_000_000) + "{}]}}"
    let answer = try await api.ask(.put, "/v1/jobs", body)
    #expect(answer.status == 400 && answer.text.contains("128 MiB"))
    try await api.remove()
  }

  @Test func aNameThatEveryAllocationWouldCopyHasALimit() async throws {
    let api = try await TestAPI()
    #expect(try await api.register(String(repeating: "a", count: 1024)).status == 200)
    let answer = try await api.register(String(repeating: "a", count: 1025))
    #expect(answer.status == 400 && answer.text.contains("longer than 1024 bytes"))
    try await api.remove()
  }

  @Test(arguments: [false, true]) func pagesPassEveryName(isReversed: Bool) async throws {
    let api = try await TestAPI()
    // In the order of their bytes.
    let names = [#"a%0D"#, #"b\r\nc"#, #"cafe\u0301"#, #"caf\u00e9"#, "d.e"]
    for name in names { #expect(try await api.register(name).status == 200) }
    let whole = try await api.get("/v1/jobs?reverse=\(isReversed)").members("ID")
    var seen: [String] = []
    var token: String? = ""
    while let next = token, seen.count <= names.count {
      #expect(next.utf8.allSatisfy { $0 > 0x20 })
      let query = next.utf8.map { ($0 < 16 ? "%0" : "%") + String($0, radix: 16) }.joined()
      let answer = try await api.get("/v1/jobs?namespace=*&reverse=\(isReversed)&per_page=1&next_token=\(query)")
      seen += try answer.members("ID")
      token = answer.headers["X-Nomad-NextToken"]
    }
    #expect(whole.count == names.count)
    #expect(seen.map { Array($0.utf8) } == whole.map { Array($0.utf8) })
    try await api.remove()
  }
}
