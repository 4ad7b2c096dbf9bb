import Codec
import ConsulAPI
import Model
import ProxyConfig
import Testing

@testable import Networking
@testable import Workload

struct ProxyPlanTests {
  private func plan(_ connect: String, port: String = "http", isBridged: Bool = true) throws -> ProxyPlan {
    let service = try JSON.decode(
      Service.self, from: #"{"Name": "web", "PortLabel": "\#(port)", "Connect": \#(connect)}"#)
    let ports = [("http", 20001, 8080), ("connect-proxy-web", 20002, 0), ("open", 20003, 0)].map {
      TaskEnvironmentInput.Port(label: $0, hostIP: "10.0.0.1", hostPort: $1, to: $2, allocationIP: "")
    }
    return try ProxyPlan(
      service, as: try #require(service.meshRole), ports: ports, network: isBridged ? OwnNetwork() : nil,
      Interpolation(values: ["meta.db": "db"]))
  }

  private func sidecar(_ proxy: String) -> String { #"{"SidecarService": {"Proxy": {\#(proxy)}}}"# }

  @Test func aPrivateServiceAdmitsOnlyItsCallersAndAsksForNoIntentions() throws {
    let connect = sidecar(#""Upstreams": [{"DestinationName": "db.shop.private", "LocalBindPort": 61077}]"#)
    var network = OwnNetwork()
    network.status.address = "172.26.64.2"
    func plan(of name: String) throws -> ProxyPlan {
      let json = #"{"Name": "\#(name)", "Private": true, "PortLabel": "80", "Connect": \#(connect)}"#
      let port = TaskEnvironmentInput.Port(
        label: "connect-proxy-\(name)", hostIP: "10.0.0.1", hostPort: 20002, to: 0, allocationIP: "")
      return try ProxyPlan(
        try JSON.decode(Service.self, from: json), as: .sidecar, ports: [port], network: network,
        Interpolation(values: [:]))
    }

    let offering = try plan(of: "web.shop.private")
    #expect(offering.configuration.inbound?.services.flatMap(\.targets).map(\.text) == ["172.26.64.2:80"])
    #expect(offering.configuration.inbound?.services.first?.fallback?.text == "127.0.0.1:80")
    let intentions = try #require(offering.configuration.inbound?.services.first?.intentions)
    #expect(intentions.rules.map(\.source) == ["web.shop.private-caller"] && !intentions.allowsByDefault)

    let calling = try plan(of: "uses.shop.private-caller")
    let instances = ProxyKnowledge.Question.instances(MeshUpstreamName(service: "db.shop.private", datacenter: ""))
    let questions: Set<ProxyKnowledge.Question> = [.roots, .certificate("db.shop.private-caller"), instances]
    #expect(calling.configuration.inbound == nil && ProxyKnowledge.questions(of: calling) == questions)
    #expect(ProxyKnowledge.questions(of: offering) == questions.union([.certificate("web.shop.private")]))
  }

  @Test func aSidecarHasItsPortsAndOptions() throws {
    let proxy = """
      "Config": {"local_connect_timeout_ms": "250", "envoy_prometheus_bind_addr": ":9102"},
      "Upstreams": [{"DestinationName": "${meta.db}", "LocalBindPort": 5432, "Config": {"connect_timeout_ms": 100}}],
      "Expose": {"Paths": [
        {"Path": "/a", "LocalPathPort": 9, "ListenerPort": "open"}, {"Path": "/b", "LocalPathPort": 9, "ListenerPort": "open"}]}
      """
    let planned = try plan(sidecar(proxy)).configuration
    #expect(planned.inbound?.address.text == "0.0.0.0:20002" && planned.inbound?.connectTimeout == .milliseconds(250))
    #expect(planned.inbound?.services.flatMap(\.targets).map(\.text) == ["127.0.0.1:8080"])
    #expect(
      planned.upstreams.map { "\($0.service) \($0.address.text) \($0.connectTimeout)" } == ["db 127.0.0.1:5432 100ms"])
    #expect(planned.exposed.map(\.paths) == [["/a", "/b"]] && planned.metrics?.text == "0.0.0.0:9102")
    #expect(try plan(sidecar(""), port: "").configuration.inbound?.services.first?.targets == [])
    #expect(
      try plan(sidecar(#""LocalServicePort": 7"#)).configuration.inbound?.services.first?.targets.first?.port == 7)
  }

  @Test(arguments: [
    #""Config": {"envoy_prometheus_bind_addr": "0.0.0.0"}"#, #""Expose": {"Paths": [{"ListenerPort": "none"}]}"#,
    #""Expose": {"Paths": [{"LocalPathPort": 1, "ListenerPort": "open"}, {"LocalPathPort": 2, "ListenerPort": "open"}]}"#,
  ]) func aMistakeIsNamed(proxy: String) { #expect(throws: ClientError.self) { try plan(sidecar(proxy)) } }

  @Test func aGatewayWaitsForAllItsServicesAndTheNextAgentKnowsAsMuch() throws {
    let gateway = try plan(
      #"{"Gateway": {"Terminating": {"Services": [{"Name": "a"}, {"Name": "b"}]}}}"#, isBridged: false)
    #expect(gateway.configuration.inbound?.address.text == "10.0.0.1:20001")
    #expect(!ProxyKnowledge.questions(of: gateway).contains(.certificate("web")))
    var known = ProxyKnowledge()
    (known.roots, known.certificates) = (MeshRoots(), ["a": MeshCertificate(), "b": MeshCertificate()])
    (known.intentions["a"], known.instances[.externalInstances("a")]) = (MeshIntentions(), [MeshAddress("10.0.0.9", 1)])
    #expect(known.configuration(of: gateway) == nil)
    known.intentions["b"] = MeshIntentions()
    let configuration = try #require(known.configuration(of: gateway))
    #expect(configuration.inbound?.services.map(\.targets.count) == [1, 0])
    let stored = try JSON.decode(ProxyConfiguration.self, from: JSON.encode(configuration))
    #expect(ProxyKnowledge(stored).configuration(of: gateway) == configuration)
  }

  @Test func consulsAddressesAreRead() {
    #expect(SocketForwarder.Target("unix:///run/c.sock", defaultPort: 1) == .unix("/run/c.sock"))
    #expect(SocketForwarder.Target("https://[::1]:8501/", defaultPort: 1) == .tcp(ConsulAddress("::1", 8501)))
    #expect(SocketForwarder.Target("consul", defaultPort: 8502) == .tcp(ConsulAddress("consul", 8502)))
  }
}
