import Drivers
import Model
import Services
import Testing

@testable import Networking
@testable import Workload

@Suite struct ResolverFilesTests {
  private let stub: ResolverConfiguration = ResolverConfiguration(
    parsing:
      "# stub\nnameserver 127.0.0.53 # local\noptions edns0\noptions trust-ad\ndomain old.test\nsearch a.test b.test\n")

  private var onBridge: ResolverFiles {
    var network = OwnNetwork()
    network.status.address = "172.26.64.2"
    return ResolverFiles(network: network, isOnHost: false, shortID: "0123abcd", gateway: "172.26.64.1")
  }

  @Test func aTaskKeepsTheHostsFilesWhenTheyWork() throws {
    let host = ResolverConfiguration(parsing: "nameserver 10.0.0.53\n")
    #expect(try onBridge.resolver(host: host, relay: nil, upstream: []) == nil)
    #expect(try onBridge.hosts { "" } == nil)
    #expect(try ResolverFiles().resolver(host: stub, relay: nil, upstream: []) == nil)
  }

  @Test func localNamesBypassAnInheritedProxy() {
    func added(to inherited: [String: String]) -> [String?] {
      let variables = NetworkHook.exempting(["cache", "db"], fromProxyIn: inherited)
      return [variables["no_proxy"], variables["NO_PROXY"]]
    }
    #expect(added(to: ["http_proxy": "p:3128"]) == ["cache,db", "cache,db"])
    #expect(added(to: ["HTTPS_PROXY": "p:3128", "NO_PROXY": ".a"]) == [".a,cache,db", ".a,cache,db"])
    #expect(added(to: ["http_proxy": "p:3128", "no_proxy": "*"]) == ["*", "*"])
    #expect(added(to: ["no_proxy": ".a"]) == [".a", nil])
  }

  @Test func localNamesGiveWayToTheJobsOwnEntries() throws {
    var files = onBridge
    files.localNames = ["db": "127.77.0.1", "app": "127.0.0.1", "cache": "127.0.0.1"]
    files.request.extraHosts = ["cache:10.0.0.9"]
    #expect(try files.hosts { "" } == "10.0.0.9\tcache\n127.0.0.1\tlocalhost app\n127.77.0.1\tdb\n")
  }

  @Test func aDotStandsForNoSearchDomains() {
    var dns: DNSConfig = DNSConfig()
    dns.searches = ["."]
    #expect(!stub.overridden(by: dns).text.contains("search"))
  }

  @Test func aLoopbackServerIsReplacedByTheRelayOrElseByItsUpstreamServers() throws {
    let upstream = ["127.0.0.1", "fe80::1%eth0", "10.0.0.1", "10.0.0.2", "10.0.0.3"]
    #expect(onBridge.needsRelay(to: stub))
    #expect(
      try onBridge.resolver(host: stub, relay: "127.0.0.11", upstream: upstream) == """
        nameserver 127.0.0.11
        search a.test b.test
        options edns0 trust-ad

        """)
    let withoutRelay: String = try #require(try onBridge.resolver(host: stub, relay: nil, upstream: upstream))
    #expect(ResolverConfiguration(parsing: withoutRelay).servers == ["10.0.0.1", "10.0.0.2", "10.0.0.3"])
    #expect(onBridge.needsRelay(to: ResolverConfiguration()))
  }

  @Test func theClientIsTheOnlyServerWhereItAnswersForTheCatalog() throws {
    var files = onBridge
    files.answersCatalog = true
    let host = ResolverConfiguration(parsing: "nameserver 10.0.0.53\noptions rotate edns0\n")
    let text = try files.resolver(host: host, relay: "127.0.0.11", upstream: [])
    #expect(text == "nameserver 127.0.0.11\noptions edns0\n")
    files.servesDNS = true
    #expect(files.needsRelay(to: host), "a name server asks for services too")
    #expect(!ResolverFiles(answersCatalog: true).needsRelay(to: host), "a task on the host's network")
  }

  @Test func aJobFollowsTheHostUnlessItNamesServers() throws {
    var dns: DNSConfig = .init()
    dns.searches = ["own.test"]
    var files: ResolverFiles = onBridge
    files.network?.status.dns = dns
    #expect(files.followsHost, "a CNI result is not the job's")

    files.group.dns = dns
    #expect(files.followsHost)
    let text: String? = try files.resolver(host: stub, relay: "127.0.0.11", upstream: ["10.0.0.1"])
    #expect(text == "nameserver 127.0.0.11\nsearch own.test\noptions edns0 trust-ad\n")

    files = onBridge
    files.request.dnsOptions = ["ndots:2"]
    #expect(files.followsHost)
    files.request.dnsServers = ["10.0.0.2"]
    #expect(!files.followsHost)
  }

  @Test func theTaskWinsOverTheGroupAndTheGroupOverCNI() throws {
    var (files, plugin, group) = (onBridge, DNSConfig(), DNSConfig())
    (plugin.servers, plugin.searches, plugin.options) = (["10.1.0.1"], ["cni.test"], ["rotate"])
    (group.searches, group.options) = (["group.test"], ["ndots:1"])
    (files.network!.status.dns, files.group.dns, files.request.dnsOptions) = (plugin, group, ["ndots:2"])
    #expect(!files.needsRelay(to: stub))
    let text = try files.resolver(host: stub, relay: nil, upstream: [])
    #expect(text == "nameserver 10.1.0.1\nsearch group.test\noptions ndots:2\n")
    files.request.dnsSearches = ["a\nnameserver 10.9.9.9"]
    #expect(throws: ClientError.self) { try files.resolver(host: stub, relay: nil, upstream: []) }
  }

  @Test func anImageGetsAHostNameAndItsExtraHosts() throws {
    var files = onBridge
    files.request.hasImageRoot = true
    files.request.extraHosts = ["db:fd00::1", "node:host-gateway"]
    let lines = try files.hosts { "10.0.0.9 of-the-host\n" }?.split(separator: "\n").dropFirst(2)
    #expect(lines == ["172.26.64.2\t0123abcd", "fd00::1\tdb", "172.26.64.1\tnode"])
  }

  @Test func theSharedHostsFileGainsWhatItLacks() throws {
    var files = onBridge
    (files.request.hasImageRoot, files.isInGroup, files.sidecarHosts) = (true, true, ["db:10.0.0.1"])
    let own = try #require(try files.hosts { "" })
    #expect(own.hasSuffix("10.0.0.1\tdb\n") && SharedHosts.addition(of: own, to: "") == own)
    #expect(SharedHosts.addition(of: own, to: own + "10.4.4.4 edited") == "")
    #expect(SharedHosts.addition(of: own + "fd00::1\tdb\n", to: own + "10.4.4.4 edited") == "\nfd00::1\tdb\n")
    #expect(SharedHosts.addition(of: "10.0.0.2\tdb\n", to: own) == nil, "a task that disagrees keeps its own")
  }

  @Test(arguments: ["db", ":10.0.0.1", "db:nowhere", "a\nb:10.0.0.1", ""])
  func aBadExtraHostIsRefused(_ entry: String) {
    var files = onBridge
    files.request.extraHosts = [entry]
    #expect(throws: ClientError.self) { try files.hosts { "" } }
  }

  @Test func namesThatAFileOrCNIArgumentsCannotHoldAreFound() {
    var (network, cni) = (NetworkResource(), CNIConfig())
    cni.args = ["a=b": "c", "d": "e;f", "g": "h=i", "j": "${meta.k};"]
    (network.hostname, network.cni) = ("two words", cni)
    #expect(network.problemsWithNames.count == 3)
    #expect(network.problemsWithNames { _ in true }.count == 4)
  }
}
