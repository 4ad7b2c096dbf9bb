import DNS
import Model
import Net
import Netlink
import ServerConnection
import Synchronization
import Testing

@testable import Services
@testable import Workload

private func instance(
  _ name: String, _ address: String, port: Int = 80, tags: [String] = [], status: String = "passing",
  datacenter: String = "dc1"
) -> CatalogInstance {
  var (instance, details, check) = (CatalogInstance(), CatalogDetails(), CatalogCheck())
  check.status = status
  (details.checks, details.passingWeight, details.warningWeight) = ([check], 10, 2)
  (instance.service.name, instance.service.address, instance.service.port) = (name, address, port)
  (instance.service.tags, instance.service.catalog, instance.node.datacenter) = (tags, details, datacenter)
  return instance
}

private func contents(of instances: [CatalogInstance]) -> CatalogContents {
  var contents = CatalogContents()
  contents.services = Dictionary(grouping: instances) { $0.service.name.lowercased() }
  return contents
}

@Suite struct CatalogZoneTests {
  private func ask(_ text: String, _ type: DNSType) throws -> DNSMessage {
    var contents = contents(of: [
      instance("Web", "10.0.0.1", tags: ["v1.2", "Blue"]), instance("web", "10.0.0.1", port: 81),
      instance("web", "10.0.0.2", status: "warning", datacenter: "east"), instance("web", "fd00::3"),
      instance("web", "10.0.0.4", status: "critical"), instance("ill", "10.0.0.5", status: "critical"),
      instance("db", "db.example"),
    ])
    var node = CatalogNode()
    (node.name, node.address, node.datacenter) = ("Box.lan", "10.0.0.9", "dc1")
    contents.nodes = [node]
    var (query, random) = (DNSMessage(), SystemRandomNumberGenerator())
    query.questions = [DNSQuestion(try #require(DNSName(text)), type)]
    let name = try #require(CatalogName(query.questions[0].name))
    return CatalogZone(region: "global", contents: contents).response(to: query, for: name, using: &random)
  }

  private func texts(_ records: [DNSRecord]) -> [String] {
    records.map { record in
      switch record.content {
      case .address(let bytes): IPAddress(bytes: bytes)?.description ?? ""
      case .alias(let name): "\(name)"
      case .service(_, let weight, let port, let target): "\(target):\(port)*\(weight)"
      default: "other"
      }
    }.sorted()
  }

  @Test(arguments: [
    ("web.service.consul", ["10.0.0.1", "10.0.0.2"]), ("WEB.Service.Global.Consul.", ["10.0.0.1", "10.0.0.2"]),
    ("web.service.east.consul", ["10.0.0.2"]), ("blue.web.service.consul", ["10.0.0.1"]),
    ("v1.2.web.service.dc1.consul", ["10.0.0.1"]), ("_web._blue.service.consul", ["10.0.0.1"]),
    ("_web._tcp.east.consul", ["10.0.0.2"]), ("_web._blue.consul", ["10.0.0.1"]), ("box.lan.node.consul", ["10.0.0.9"]),
    ("0a000007.addr.dc1.consul", ["10.0.0.7"]), ("db.service.consul", ["db.example."]),
  ])
  func aNameHasTheAddressesOfItsHealthyInstances(_ name: String, _ expected: [String]) throws {
    let response = try ask(name, .a)
    #expect(texts(response.answers) == expected && response.code == 0 && response.flags.contains(.authoritative))
  }

  @Test func serviceRecordsHavePortsWeightsAndTheirTargetsAddresses() throws {
    let response = try ask("web.service.consul", .srv)
    #expect(
      texts(response.answers) == [
        "0a000001.addr.consul.:80*10", "0a000001.addr.consul.:81*10", "0a000002.addr.consul.:80*2",
        "fd000000000000000000000000000003.addr.consul.:80*10",
      ])
    #expect(texts(response.additionals) == ["10.0.0.1", "10.0.0.2", "fd00::3"])
    #expect(texts(try ask("fd000000000000000000000000000003.addr.consul", .aaaa).answers) == ["fd00::3"])
  }

  @Test(arguments: [
    "ill.service.consul", "nobody.service.consul", "red.web.service.consul", "web.service.west.consul",
    "web.query.dc1.consul", "0a0000.addr.consul", "+a000007.addr.consul", "other.node.consul",
  ])
  func aNameWithoutAHealthyInstanceDoesNotExist(_ name: String) throws {
    let response = try ask(name, .a)
    #expect(response.code == DNSMessage.Code.nameError.rawValue && response.authorities.map(\.type) == [.soa])
  }

  /// NXDOMAIN would tell a resolver that there is no other type either, and nothing below the name.
  @Test(arguments: ["blue.web.service.consul", "service.consul", "service.dc1.consul", "consul"])
  func aNameWithoutRecordsOfTheTypeExists(_ name: String) throws {
    let response = try ask(name, .aaaa)
    #expect(response.code == 0 && response.answers.isEmpty)
  }

  @Test func theNamesThatAJobSpellsOutAreFound() {
    let text =
      "pg://u@DB.service.consul:5432 ${Q:-v1.queue.service.dc1.consul.} box.node.consul a.service.consul.example consul x.y"
    #expect(
      NamedServicesHook.topics(in: text).map(\.description) == [
        "service/db", "service/queue", "service/v1.queue", "node/box",
      ])
  }

  @Test func otherDomainsAreNotTheCatalogs() {
    #expect(CatalogName(DNSName("web.service.consul.example")!) == nil && CatalogName(DNSName()) == nil)
  }
}

@Suite(.timeLimit(.minutes(2))) struct ServerMirrorTests {
  @Test func itFollowsChangesAndStartsOverWhenTheIndexGoesBack() async throws {
    let asked = Mutex<[UInt64]>([])
    let answers: [UInt64] = [5, 7, 3, 4]
    let (turns, turn) = AsyncStream<Void>.makeStream()
    let mirror = ServerMirror<MeshTrust>(pause: .zero) { index, _ throws(ClientError) in
      let count = asked.withLock {
        $0.append(index); return $0.count
      }
      for await _ in turns {
        var trust = MeshTrust()
        trust.version = answers[count - 1]
        return trust
      }
      throw ClientError(.system, "no server")
    }
    defer { mirror.stop() }
    turn.yield()
    #expect(try await mirror.contents(after: 0, wait: .seconds(60)).version == 5)
    turn.yield()
    #expect(try await mirror.contents(after: 5, wait: .seconds(60)).version == 7)
    turn.yield()
    turn.yield()
    #expect(try await mirror.contents(after: 7, wait: .seconds(60)).version == 4)
    #expect(asked.withLock { $0.prefix(4) } == [0, 5, 7, 0])

    turn.finish()
    await #expect(throws: ClientError.self) { try await mirror.contents(after: 4, wait: .seconds(60)) }
    #expect(mirror.contents?.version == 4, "the last copy stays")
  }
}

@Suite struct LocalServicesTests {
  private func vault(_ address: String, isOnHost: Bool = true) -> [String] {
    var local = LocalServices(vaultAddress: address)
    local.node.address = "10.0.0.9"
    return local.instances(of: "vault", agents: nil, isOnHost: isOnHost).map {
      "\($0.service.address) \($0.service.port)"
    }
  }

  @Test func vaultIsWhereTheClientReachesIt() {
    #expect(
      vault("https://vault.example") == ["vault.example 443"] && vault("http://[fd00::1]:8200/") == ["fd00::1 8200"])
    #expect(vault("http://localhost:8200") == ["127.0.0.1 8200"])
    #expect(vault("http://127.0.0.1:8200", isOnHost: false) == ["10.0.0.9 8200"])
    for address in ["", "unix:///run/vault", "https://active.Vault.service.dc1.consul:8200"] {
      #expect(vault(address).isEmpty, "\(address)")
    }
  }

  @Test func aJobsServiceComesFirst() {
    let contents = contents(of: [instance("vault", "10.0.0.1", tags: ["ui"], status: "critical")])
    let zone = CatalogZone(region: "global", contents: contents)
    let asked = [("vault", nil), ("vault", "ui"), ("vault", "active"), ("nomad", nil), ("web", nil)].map {
      zone.agentService(askedBy: .service($0.0, tag: $0.1, datacenter: ""))
    }
    #expect(asked == [nil, nil, "vault", "nomad", nil])
  }
}
