import ProxyConfig
import Testing

@testable import Proxy

struct ProxyBalancerTests {
  @Test func aSilentInstanceComesLastForAWhile() {
    let (first, second) = (MeshAddress("10.0.0.1", 1), MeshAddress("10.0.0.2", 1))
    var balancer = Balancer()
    #expect(balancer.pick(besides: [], now: 0) == nil)
    balancer.update([second, first, first])
    balancer.suspect(first, now: 0)
    #expect((0..<2).map { _ in balancer.pick(besides: [], now: 1) } == [second, second])
    #expect(balancer.pick(besides: [second], now: 1) == first)
    #expect(balancer.pick(besides: [first, second], now: 1) == nil)
    #expect((0..<3).map { _ in balancer.pick(besides: [], now: 11_000_000_000) } == [second, first, second])
  }

  @Test func onlyAServicesURIIsAnIdentity() {
    let id = SPIFFEID(Array("spiffe://A.consul/ns/default/dc/dc1/svc/a%20b".utf8))
    #expect(id?.service == "a b" && id?.trustDomain == "a.consul")
    #expect(id?.serverName(of: "db", in: "") == "db.default.dc1.internal.a.consul")
    for path in [
      "", "/agent/client/dc/dc1/id/x", "/ns/default/dc/dc1/svc/", "/ns/default/dc/dc1/svc/a/b", "/ns/d/dc/d/svc/%f",
    ] {
      #expect(SPIFFEID(Array("spiffe://a.consul\(path)".utf8)) == nil)
    }
  }
}
