import DNS
import Model
import ServerConnection
import Testing

@testable import Services

/// A gate that has not heard from the servers, as in a standby.
@Suite struct EgressGateTests {
  private let gate: EgressGate

  init() {
    var settings = EgressSettings()
    settings.namespace = "shop"
    settings.policy.default = "deny"
    settings.policy.egress = ["db.service.consul"]
    gate = EgressGate(settings, feed: nil, catalog: nil)
  }

  private func instance(at host: String, in namespace: String) -> CatalogInstance {
    var instance = CatalogInstance()
    instance.namespace = namespace
    instance.service.address = host
    instance.service.port = 5432
    return instance
  }

  @Test(arguments: [("db.example", true), ("own.example", false), ("unknown.example", false), ("other.example", false)])
  func theHostNameOfANamedServiceResolves(_ host: String, _ isAllowed: Bool) throws {
    var snapshot = DNSCatalog.Snapshot()
    snapshot.parts["service/db", default: CatalogRecords()].instances = [
      instance(at: "db.example", in: "data"), instance(at: "own.example", in: "shop"),
      instance(at: "unknown.example", in: ""),
    ]
    snapshot.parts["service/other", default: CatalogRecords()].instances = [instance(at: "other.example", in: "data")]
    gate.fallBack(on: DNSCatalog(snapshot))

    let name = try #require(DNSName(host))
    #expect(gate.permits(name) == isAllowed)
  }

  @Test(arguments: [("DB.example.", true), ("*.example", false), ("*", false)])
  func aServicesAddressIsReadAsOneHostName(_ address: String, _ isAllowed: Bool) throws {
    var snapshot = DNSCatalog.Snapshot()
    snapshot.parts["service/db", default: CatalogRecords()].instances = [instance(at: address, in: "data")]
    gate.fallBack(on: DNSCatalog(snapshot))

    let name = try #require(DNSName("db.example"))
    #expect(gate.permits(name) == isAllowed)
  }

  @Test func theNameOfANodeResolves() {
    var node = CatalogNode()
    node.name = "box"
    node.address = "10.0.0.9"
    var contents = CatalogContents()
    contents.nodes = [node]

    let name = CatalogName.node("box", datacenter: "")
    let zone = gate.narrow(CatalogZone(region: "global", contents: contents), for: name)
    #expect(zone.resolves(name))
  }
}
