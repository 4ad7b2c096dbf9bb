import Codec
import HTTP
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct RouteMetricsTests {
  @Test func everyNamedOperationIsARoute() {
    let keys = Set(API.routes.map(RouteMetrics.key))
    #expect(RouteMetrics.operations.keys.filter { !keys.contains($0) } == [])
  }
}
