import HTTP
import Testing

@testable import API

@Suite struct RouterTests {
  private let router = Router(routes: jobRoutes + allocationRoutes + nodeRoutes + namespaceRoutes + agentRoutes)

  private func pattern(_ method: HTTPMethod, _ path: String) throws -> (pattern: String, parameters: [String: String])?
  {
    switch router.find(method, try HTTPTarget(parsing: path).segments) {
    case .route(let route, let parameters): ("/" + route.pattern.joined(separator: "/"), parameters)
    case .wrongMethod, .nothing: nil
    }
  }

  @Test(arguments: [
    ("/v1/jobs", "/v1/jobs", ""),
    ("//v1/job/web", "/v1/job/:id*", "web"),
    ("/v1/job/web", "/v1/job/:id*", "web"),
    ("/v1/job/web/allocations", "/v1/job/:id*/allocations", "web"),
    ("/v1/job/team/web", "/v1/job/:id*", "team/web"),
    ("/v1/job/team/web/summary", "/v1/job/:id*/summary", "team/web"),
    ("/v1/job/team%2Fweb/summary", "/v1/job/:id*/summary", "team/web"),
    ("/v1/job/batch/periodic-1700000000/evaluations", "/v1/job/:id*/evaluations", "batch/periodic-1700000000"),
    ("/v1/job/allocations", "/v1/job/:id*", "allocations"),
    ("/v1/job/allocations/allocations", "/v1/job/:id*/allocations", "allocations"),
    ("/v1/job/%C3%BCber%20alles", "/v1/job/:id*", "über alles"),
  ])
  func aPathLeadsToItsRoute(_ path: String, _ expected: String, _ id: String) throws {
    let found = try #require(try pattern(.get, path))
    #expect(found.pattern == expected)
    #expect(found.parameters["id"] ?? "" == id)
  }

  @Test func aPathWithTwoParametersIsTakenApart() throws {
    let found = try #require(try pattern(.delete, "/v1/job/team/web/versions/v1.0/tag"))
    #expect(found.parameters == ["id": "team/web", "tag": "v1.0"])
  }

  /// With one segment for each parameter, and with two where it takes more.
  @Test func everyRouteIsFoundByItsPath() throws {
    let router = Router(routes: API.routes)
    for route in API.routes {
      for id in ["a1", "a1/b2"] {
        var expected: [String: String] = [:]
        let segments = route.pattern.flatMap { part -> [String] in
          guard part.hasPrefix(":") else { return [part] }
          let value = part.hasSuffix("*") ? id : "c3"
          expected[part.filter { $0 != ":" && $0 != "*" }] = value
          return value.split(separator: "/").map(String.init)
        }
        for method in route.methods {
          guard case .route(let found, let parameters) = router.find(method, segments) else {
            Issue.record("\(method) \(segments) is not found")
            continue
          }
          #expect(found.pattern == route.pattern && found.methods == route.methods && parameters == expected)
        }
      }
    }
  }

  @Test func literalsWinOverParameters() throws {
    #expect(try pattern(.get, "/v1/node/pools")?.pattern == "/v1/node/pools")
    #expect(try pattern(.get, "/v1/node/pool/gpu")?.parameters == ["name": "gpu"])
    #expect(try pattern(.get, "/v1/node/abc")?.parameters == ["id": "abc"])
  }

  /// "/v1/job/web/summary" is no job called "web/summary" for those who delete, nor "/v1/job/web/plan" for those who read.
  @Test(arguments: [
    (HTTPMethod.delete, "/v1/job/web/summary"), (.get, "/v1/job/web/plan"), (.delete, "/v1/node/pools"),
  ])
  func literalsWinForEveryMethod(_ method: HTTPMethod, _ path: String) throws {
    #expect(try pattern(method, path) == nil)
  }

  @Test func headIsAnsweredAsGet() throws { #expect(try pattern(.head, "/v1/jobs") != nil) }

  @Test func postAndPutAreTheSame() throws {
    for method in [HTTPMethod.put, .post] {
      #expect(try pattern(method, "/v1/jobs/parse")?.pattern == "/v1/jobs/parse")
    }
  }

  @Test func anEmptyIdIsNone() throws { #expect(try pattern(.get, "/v1/job/") == nil) }

  @Test func theMethodsOfAPathAreTold() throws {
    guard case .wrongMethod(let allowed) = router.find(.delete, ["v1", "jobs"]) else {
      Issue.record("DELETE /v1/jobs is answered")
      return
    }
    #expect(Set(allowed.map(\.rawValue)) == ["GET", "PUT", "POST"])
  }
}
