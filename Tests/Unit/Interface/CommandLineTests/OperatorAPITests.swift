import Codec
import HTTP
import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct OperatorAPITests {
  struct Row: Sendable, CustomStringConvertible {
    let arguments: [String]
    let asked: String
    var description: String { arguments.joined(separator: " ") }
    init(_ arguments: [String], _ asked: String) { (self.arguments, self.asked) = (arguments, asked) }
  }

  @Test(arguments: [
    Row(["/v1/jobs?prefix=a&namespace=%2A"], "GET /v1/jobs?prefix=a&namespace=%2A"),
    Row(["-filter", "ID == x", "jobs"], "GET /v1/jobs?filter=ID%20%3D%3D%20x"),
    Row(["-X", "put", "-H", "X-One: two", "job/a%2Fb/evaluate"], "PUT /v1/job/a%2Fb/evaluate"),
    Row(["-d", "{\"Prefix\":\"x\"}", "/search"], "POST /v1/search"),
    Row(["/.well-known/jwks.json"], "GET /.well-known/jwks.json"),
  ]) func aRequestIsSentAsItIsWritten(_ row: Row) async throws {
    let path = try #require(row.asked.split(separator: "?").first)
    let (outcome, agent) = try await FakeAgent.run(["operator", "api"] + row.arguments, [String(path): ["{\"a\": 1}"]])
    #expect(outcome.status == 0 && outcome.output == "{\"a\": 1}\n")
    #expect(agent.asked == [row.asked])
    let request = try #require(agent.requests.first)
    #expect(request.headers["X-One"] == (row.arguments.contains("-H") ? "two" : nil))
    if row.arguments.contains("-d") { #expect(try agent.body(0)["Prefix"] == "x") }
  }

  @Test func aRefusalIsPrintedAndToldByTheStatus() async throws {
    let (outcome, _) = try await FakeAgent.run(
      ["operator", "api", "-verbose", "nowhere"], ["GET /v1/nowhere": [.init("no such thing", status: .notFound)]])
    #expect(outcome.status == 1 && outcome.output.hasPrefix("HTTP 404"))
    #expect(outcome.output.hasSuffix("no such thing\n"))
  }

  @Test(arguments: ["http://127.0.0.1:9/v1/jobs?prefix=a", "https://[::1]:9/.well-known/jwks.json"])
  func aWholeURLSetsTheAddress(url: String) async throws {
    let (outcome, _) = try await FakeAgent.run(["operator", "api", "-dryrun", url])
    #expect(outcome.output == "GET \(url)\n")
  }

  @Test func aDryRunAsksNobody() async throws {
    let (outcome, agent) = try await FakeAgent.run(
      ["operator", "api", "-dryrun", "-region", "eu", "-X", "DELETE", "job/a"])
    #expect(outcome.status == 0 && outcome.output.hasPrefix("DELETE http://"))
    #expect(outcome.output.contains("/v1/job/a?region=eu") && agent.requests.isEmpty)
    #expect(await runTool(["operator", "api", "-X", "BREW", "jobs"]).status == 1)
  }
}
