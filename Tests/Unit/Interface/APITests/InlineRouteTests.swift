import Codec
import HTTP
import Server
import Testing

@testable import API

/// Routes that are answered on the thread that read the request, asked over a connection.
@Suite(.timeLimit(.minutes(10))) struct InlineRouteTests {
  /// One after the other: method, target, body, and what the status is to be.
  private static let requests: [(HTTPMethod, String, String, Int)] = [
    (.get, "/v1/namespace/db", "", 404),
    (.put, "/v1/namespace/db", #"{"Description": "a"}"#, 200),
    (.get, "/v1/namespace/db", "", 200),
    (.head, "/v1/namespace/db", "", 200),
    (.get, "/v1/namespaces", "", 200),
    (.get, "/v1/node/pools", "", 200),
    (.get, "/v1/operator/scheduler/configuration", "", 200),
    (.get, "/v1/service/web", "", 200),
    (.get, "/v1/jobs?prefix=web", "", 200),
    (.get, "/v1/job/web/summary", "", 404),
    (.put, "/v1/namespace/db", #"{"Name": "other"}"#, 400),
    (.put, "/v1/namespace/db", #"{"Name": "#, 400),
    (.put, "/v1/namespace/db", "", 400),
    (.get, "/v1/namespace/db?region=mars", "", 500),
    (.get, "/v1/namespace/db?filter=x", "", 400),
    (.patch, "/v1/namespace/db", "", 405),
    (.delete, "/v1/namespace/db", "", 200),
    (.get, "/v1/nothing", "", 404),
  ]

  @Test func answersAreTheSameAsOnThePool() async throws {
    let inline = try await answers { api, request in api.handling(of: request) }
    let pool = try await answers { api, request in .onPool { await api.respond(to: request) } }
    #expect(inline == pool)
    #expect(inline.map(\.status) == Self.requests.map(\.3))
  }

  @Test func aReadLeavesTheThreadWhenItsAnswerGrows() async throws {
    let test = try await TestAPI()
    func runsInline(_ target: String) throws -> Bool {
      let request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: target))
      guard case .route(let route, let parameters) = test.api.router.find(.get, request.target.segments) else {
        Issue.record("\(target) has no route")
        return false
      }
      return route.runsInline(APIRequest(http: request, parameters: parameters), in: test.server.reader)
    }

    #expect(try await test.register("web").status == 200)
    for target in ["/v1/jobs", "/v1/evaluations", "/v1/job/web/evaluations", "/v1/namespace/db", "/v1/vars"] {
      #expect(try runsInline(target), "\(target)")
    }
    for target in ["/v1/jobs?index=5", "/v1/jobs?filter=Stop", "/v1/job/web/versions", "/v1/service/web?namespace=*"] {
      #expect(try !runsInline(target), "\(target)")
    }

    // One record can be large, too.
    let text = String(repeating: "x", count: 256 << 10)
    let large = job("large").replacing(#""Driver""#, with: #""Env": {"TEXT": "\#(text)"}, "Driver""#)
    #expect(try await test.ask(.put, "/v1/jobs", large).status == 200)
    #expect(try runsInline("/v1/job/web"))
    for target in ["/v1/job/large", "/v1/jobs?meta=true", "/v1/jobs?namespace=*"] {
      #expect(try !runsInline(target), "\(target)")
    }

    for number in 0...Route.mostInlineRecords { #expect(try await test.register("job-\(number)").status == 200) }
    for target in ["/v1/jobs?prefix=web", "/v1/job/web/evaluations"] { #expect(try runsInline(target), "\(target)") }
    for target in ["/v1/jobs", "/v1/jobs?prefix=job", "/v1/jobs?prefix=web&namespace=*", "/v1/evaluations"] {
      #expect(try !runsInline(target), "\(target)")
    }
    try await test.remove()
  }

  private struct Seen: Equatable {
    var status: Int
    var headers: [String]
    var text: String
  }

  /// What a new server answers to all requests.
  private func answers(_ handling: @escaping @Sendable (API, HTTPRequest) -> HTTPHandling) async throws -> [Seen] {
    let test = try await TestAPI()
    let server = try HTTPServer(
      configuration: HTTPServerConfiguration(addresses: [.tcp(host: "127.0.0.1", port: 0)]),
      dispatch: { [api = test.api] in handling(api, $0) })
    let address = try #require(try server.start().first)
    let client = HTTPClient()
    var answers: [Seen] = []
    for (method, target, body, _) in Self.requests {
      let response = try await client.request(
        HTTPClientRequest(
          method: method, url: "http://\(address)\(target)", body: body.isEmpty ? nil : Array(body.utf8)))
      var bytes: [UInt8] = []
      for try await part in response { bytes += part }
      answers.append(
        Seen(
          status: response.status.rawValue,
          headers: response.headers.filter { $0.name != "Date" }.map { "\($0.name): \($0.value)" },
          // The times of changes differ.
          text: String(decoding: bytes, as: UTF8.self).filter { !$0.isNumber }))
    }
    await server.stop()
    try await test.remove()
    return answers
  }
}
