import Codec
import HTTP
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct RouteMetricsTests {
  @Test(arguments: [
    (HTTPMethod.get, "v1/jobs", ["job.list", "job.list", nil]),
    (.post, "v1/job/a/plan", ["job.plan", "job.write", nil]),
    (.get, "v1/event/stream", [nil, "event.read", nil]),
    (.get, "v1/client/fs/cat/a", ["file_system.stream", "file_system.read", "file_system.stream"]),
    (.get, "v1/job/a/why", [nil, nil, nil]),
  ])
  func aRouteHasTheNamesOfNomadsRPC(method: HTTPMethod, path: String, names: [String?]) {
    guard
      case .route(let route, _) = Router(routes: API.routes).find(method, path.split(separator: "/").map(String.init))
    else { return #expect(Bool(false), "no route") }
    #expect([route.metrics.timer, route.metrics.rate, route.metrics.clientTimer] == names)
  }

  @Test func aRateIsOfReadsListsOrWrites() {
    let kinds = API.routes.compactMap { $0.metrics.rate?.split(separator: ".").last }
    #expect(Set(kinds) == ["read", "list", "write"])
  }
}
