import Codec
import HCL
import Jobspec
import Model
import State
import TLS
import Testing
import Transport

@testable import Server

private func meshJob(_ service: String, network: String = "network { mode = \"bridge\" }", name: String = "api") throws
  -> Job
{
  let parser = JobspecParser(host: FunctionHost(now: { 0 }, random: { [UInt8](repeating: 0, count: $0) }))
  let text = """
    job "shop" {
      group "g" {
        \(network)
        service {
          name = "\(name)"
          \(service.replacing(";", with: "\n"))
        }
        task "t" {
          driver = "exec"
          config { command = "x" }
        }
      }
    }
    """
  return try parser.parse(SourceFile(name: "shop.hcl", text: text))
}

private let sidecar = "connect {; sidecar_service {}; }"
private let exposed =
  "check {; expose = true; type = \"http\"; path = \"/up?a=b\"; interval = \"1s\"; timeout = \"1s\"; }"

/// What the servers add to a job for its `connect` blocks, and what they refuse.
@Suite struct MeshAdmissionTests {
  private func admitted(_ job: Job) -> Job {
    var job = job
    job.canonicalize()
    job.addMeshTasks()
    return job
  }

  @Test func aSidecarGetsATaskAPortAndItsExposedChecks() throws {
    let job = admitted(try meshJob("port = \"80\"; \(sidecar); \(exposed)", name: "${JOB}-api"))
    let (group, service) = (job.taskGroups[0], job.taskGroups[0].services[0])
    #expect(job.validate() == [] && job.warnings() == [])
    #expect(group.tasks.map(\.name) == ["t", "connect-proxy-shop-api"])
    #expect(group.tasks[1].kind == "connect-proxy:shop-api" && group.tasks[1].isBuiltInProxy)
    #expect(group.tasks[1].lifecycle?.hook == "prestart" && group.tasks[1].lifecycle?.sidecar == true)
    let path = try #require(service.connect?.sidecarService?.proxy?.expose?.paths.first)
    #expect(path.path == "/up" && path.localPathPort == 80 && path.listenerPort == service.checks[0].portLabel)
    #expect(group.networks[0].dynamicPorts.map(\.label) == ["connect-proxy-shop-api", path.listenerPort])
    #expect(
      path.listenerPort.hasPrefix("svc_shop-api_ck_") && group.networks[0].dynamicPorts.allSatisfy { $0.to == -1 })
    #expect(admitted(job) == job)
  }

  @Test func aPrivateServiceAndUsesShareOneSidecar() throws {
    let check = "check {; type = \"tcp\"; interval = \"1s\"; timeout = \"1s\"; }"
    let job = admitted(try meshJob("port = 80; private = true; \(check)", network: "uses = [\"db\", \"Cache\"]"))
    let group = job.taskGroups[0]

    #expect(job.validate() == [] && job.warnings() == [])
    #expect(
      group.tasks.map(\.name) == ["t", "connect-proxy-api.default.private"] && group.networks[0].mode == "bridge")
    let upstreams = group.services[0].upstreams.map { "\($0.destinationName) \($0.localBindAddress)" }
    #expect(upstreams == ["cache.default.private 127.77.0.1", "db.default.private 127.77.0.2"])
    #expect(group.localNames == ["api": "127.0.0.1", "cache": "127.77.0.1", "db": "127.77.0.2"])
    #expect(job.claimedNames(meshOnly: false).isEmpty)
    #expect(admitted(try JSON.decode(Job.self, from: JSON.encode(job))) == job)
    #expect(LogEntry.jobRegistration(JobRegistration.with { $0.job = job }).format == 7)
  }

  @Test func theShorthandOfAStoredJobDecides() throws {
    var stored = admitted(try meshJob("", network: "uses = [\"db\"]"))
    #expect(stored.validate() == [] && stored.taskGroups[0].networks[0].dynamicPorts.isEmpty)
    #expect(admitted(stored) == stored)

    stored.namespace = "other"
    let moved = admitted(stored).taskGroups[0]
    #expect(moved.services.flatMap(\.callees) == ["db.other.private"] && moved.tasks.count == 2)

    stored.taskGroups[0].uses = []
    let withdrawn = admitted(stored).taskGroups[0]
    #expect(withdrawn.services.map(\.name) == ["api"] && withdrawn.tasks.count == 1 && withdrawn.constraints.isEmpty)
  }

  @Test(arguments: [
    ("private = true", "", "needs the number"), ("", "uses = [\"db.other\"]", "uses has \"db.other\""),
    ("port = 80; private = true", "network { mode = \"host\" }", "a network of the group's own"),
    ("port = 80; private = true; provider = \"nomad\"", "", "remove private"),
    (
      "connect {; sidecar_service {; proxy {; upstreams { destination_name = \"db.other.private\" }; }; }; }", "",
      "reserved for a private service"
    ),
  ])
  func aMistakeWithPrivateServicesIsNamed(service: String, group: String, problem: String) throws {
    let problems = admitted(try meshJob(service, network: group)).validate()
    #expect(problems.contains { $0.problem.contains(problem) }, "\(problems)")
  }

  @Test func pathsInTheFieldsOfOlderClientsAreExposed() throws {
    var job = try meshJob(sidecar)
    var (proxy, old, path) = (ConsulProxy(), ConsulExposeConfig(), ConsulExposePath())
    (path.path, path.localPathPort, path.listenerPort) = ("/metrics", 80, "9100")
    old.path = [path]
    proxy.exposeConfig = old
    job.taskGroups[0].services[0].connect?.sidecarService?.proxy = proxy
    let stored = admitted(job).taskGroups[0].services[0].connect?.sidecarService?.proxy
    #expect(stored?.expose?.paths == [path] && stored?.exposeConfig == nil)
  }

  @Test func gatewaysListenOnEveryAddressOfABridge() throws {
    let terminating = admitted(try meshJob("connect {; gateway {; terminating {; service { name = \"db\" }; }; }; }"))
    let service = terminating.taskGroups[0].services[0]
    #expect(service.portLabel == "connect-terminating-api")
    #expect(service.connect?.gateway?.proxy?.envoyGatewayBindAddresses["default"]?.port == -1)
    #expect(terminating.taskGroups[0].tasks[1].lifecycle == nil && admitted(terminating) == terminating)
    let ingress = admitted(
      try meshJob("connect {; gateway {; ingress {; listener {; port = 80; service { name = \"db\" }; }; }; }; }"))
    #expect(ingress.validate() == [] && ingress.taskGroups[0].tasks[1].kind == "connect-ingress:api")
  }

  @Test(arguments: [
    ("resources { cpu = 33 }", "connect", ""), ("driver = \"podman\"", "connect", "driver has no effect"),
    ("config { image = \"envoyproxy/envoy:v1\" }", "connect", "config.image has no effect"),
    ("config { image = \"haproxy\" }", "docker", ""), ("driver = \"exec\"; config { command = \"p\" }", "exec", ""),
  ])
  func aSidecarTaskChangesOrReplacesTheProxy(block: String, driver: String, warning: String) throws {
    let job = admitted(try meshJob("connect {; sidecar_service {}; sidecar_task {; name = \"p\"; \(block); }; }"))
    let task = job.taskGroups[0].tasks[1]
    #expect(task.name == "p" && task.driver == driver && task.config.keys.isEmpty == (driver == "connect"))
    #expect(task.resources?.cpu == (block.hasPrefix("resources") ? 33 : 100))
    #expect(job.warnings().map { $0.problem.hasPrefix(warning) } == (warning.isEmpty ? [] : [true]))
    #expect(admitted(job) == job)
  }

  @Test func theEnvoyTaskOfAJobThatNomadStoredBecomesTheProxy() throws {
    var job = admitted(try meshJob(sidecar))
    let expected = job
    job.taskGroups[0].tasks[1].driver = "docker"
    job.taskGroups[0].tasks[1].config = ["image": "${meta.connect.sidecar_image}", "args": ["-c"]]
    #expect(admitted(job) == expected)
  }

  @Test(arguments: [
    (sidecar, "network { mode = \"host\" }", "needs one network block"), (sidecar, "", "needs one network block"),
    ("connect { native = true }", "", "needs a port"), (exposed, "", "expose needs a sidecar_service"),
    ("\(sidecar); \(exposed)", "network { mode = \"bridge\" }", "number of the service's port"),
    ("port = \"1\"; \(sidecar); \(exposed.replacing("http", with: "tcp"))", "", "tcp check is not valid"),
    (
      "connect {; sidecar_service {; proxy {; upstreams { destination_name = \"a\" }; }; }; }", "",
      "local_bind_port is 0"
    ),
    ("connect {; gateway {; ingress {; listener { port = 80 }; }; }; }", "", "exactly one service"),
  ])
  func aMistakeIsNamed(service: String, network: String, problem: String) throws {
    let problems = admitted(try meshJob(service, network: network)).validate()
    #expect(problems.contains { $0.problem.contains(problem) }, "\(problems)")
  }
}

/// Certificates and intentions of the mesh without Consul.
@Suite(.timeLimit(.minutes(10))) struct MeshServerTests {
  private func server(acl: Bool = false) async throws -> TestServer {
    try await TestServer {
      $0.variableCipher = VariableCipher(
        seal: { plain, _ in plain.reversed() }, open: { sealed, _ in sealed.reversed() })
      $0.acl.isEnabled = acl
    }
  }

  private func sign(_ service: String, _ allocation: Identifier, by node: FakeNode, key: [UInt8]? = nil) async throws
    -> SignedMeshCertificate
  {
    var request = NodeMeshCertificateRequest()
    (request.nodeID, request.secretID, request.allocationID) = (node.id, node.secret, allocation)
    (request.service, request.publicKey) = (service, String(decoding: try key ?? KeyPair().publicKey, as: UTF8.self))
    return try await node.call(ClientRPC.signMeshCertificate, request, SignedMeshCertificate.self)
  }

  @Test func privateNamesAreCertifiedOnlyForPrivateAndUses() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one") {
      $0.attributes["driver.connect"] = "1"
      $0.attributes[PrivateUpstreams.nodeAttribute] = "true"
      let address = NodeNetworkAddress.with {
        $0.family = "ipv4"
        $0.alias = "default"
        $0.address = "10.0.0.1"
      }
      $0.nodeResources?.nodeNetworks = [
        NodeNetworkResource.with {
          $0.mode = "host"
          $0.addresses = [address]
        },
        NodeNetworkResource.with { $0.mode = "bridge" },
      ]
      $0.nodeResources?.memory.memoryMB = 4096
      $0.drivers["connect"] = $0.drivers["exec"]
    }
    // The gateway spells a private name with a variable, which registration does not refuse.
    let gateway = "connect {; gateway {; terminating {; service { name = \"${NOMAD_META_n}\" }; }; }; }"
    var job = try meshJob("port = \"80\"; \(gateway)", network: "network {}")
    job.meta = ["n": "queue.default.private-caller"]
    try await server.run(job)
    let ordinary = try #require(server.allocations("shop").first).id
    let spelled = await #expect(throws: RPCError.self) {
      try await sign("queue.default.private-caller", ordinary, by: node)
    }
    #expect(spelled?.code == .permissionDenied)

    job = try meshJob("port = 80; private = true", network: "uses = [\"db\"]")
    job.id = "private"
    try await server.run(job)
    let allocation = try #require(server.allocations("private").first).id
    for name in ["api.default.private", "db.default.private-caller"] {
      #expect(try await !sign(name, allocation, by: node).chain.isEmpty)
    }
    for name in ["db.default.private", "db.other.private-caller", "api.default.private-caller", "api"] {
      let refusal = await #expect(throws: RPCError.self) { try await sign(name, allocation, by: node) }
      #expect(refusal?.code == .permissionDenied, "\(name)")
    }

    let state = server.reader
    #expect(state.isClosed("api.default.private", to: "other") && !state.isClosed("api.default.private", to: "default"))
    #expect(!state.isMeshNameOpen("api.default.private", to: "Default", enforcesACLs: false))
    let group = TaskGroup.with { $0.uses = ["api", "db"] }
    #expect(state.unofferedNames(usedBy: group, in: "default") == ["db"])
    #expect(state.unofferedNames(usedBy: group, in: "other") == ["api", "db"])
    await node.close()
    try await server.remove()
  }

  @Test func onlyOneJobOfANamespaceOffersAPrivateName() async throws {
    let server = try await server()
    var first = try meshJob("port = 80; private = true")
    var second: Job = first
    second.id = "second"
    for _ in 1...2 { try await server.run(first) }

    let refusal = await #expect(throws: ServerError.self) { _ = try await server.run(second) }
    #expect(refusal?.message.contains("job \"shop\" already offers the private service \"api\"") == true)

    first.taskGroups[0].services[0].name = "renamed"
    try await server.run(first)
    try await server.run(second)
    try await server.remove()
  }

  @Test func onlyTheServicesOfANodesOwnLiveAllocationGetCertificates() async throws {
    let server = try await server()
    let other = try await FakeNode(server, "other")
    let node = try await FakeNode(server, "one") {
      $0.attributes["driver.connect"] = "1"
      $0.drivers["connect"] = $0.drivers["exec"]
    }
    let gateway = "port = \"80\"; connect {; gateway {; terminating {; service { name = \"db\" }; }; }; }"
    try await server.run(try meshJob(gateway, network: "network {}", name: "out-${NOMAD_ALLOC_INDEX}"))
    let allocation = try #require(server.allocations("shop").first).id
    for name in ["out-0", "db"] {
      let signed = try await sign(name, allocation, by: node)
      let certificate = try Certificate(pem: Array(signed.chain.utf8))
      let (subject, lifetime, isAuthority) = (
        certificate.subject, certificate.notAfter - certificate.notBefore, certificate.isAuthority
      )
      #expect(subject == "CN=\(name)" && lifetime == 72 * 3600 + 60 && !isAuthority)
      #expect(signed.rootID == server.reader.meshRoots.activeRootID)
    }
    func refusal(_ name: String, by node: FakeNode, key: [UInt8]? = nil) async -> RPCError? {
      await #expect(throws: RPCError.self) { try await sign(name, allocation, by: node, key: key) }
    }
    for name in ["out-1", "DB", "*", ""] { #expect(await refusal(name, by: node)?.code == .permissionDenied) }
    #expect(await refusal("db", by: other)?.code == .conflict)
    #expect(await refusal("db", by: node, key: Array("no key".utf8))?.code == .invalid)
    let stored = server.reader.meshAuthoritiesByAge
    #expect(stored.count == 1 && !String(decoding: stored[0].sealed.bytes, as: UTF8.self).contains("PRIVATE KEY"))
    _ = try await server.server.jobs.deregister(JobKey("default", "shop"), purge: false)
    try await server.settle()
    try await node.runAll(server)
    #expect(await refusal("db", by: node)?.code == .conflict)
    for node in [other, node] { await node.close() }
    try await server.remove()
  }

  @Test(arguments: [false, true]) func aNodeJoinsAndBadIntentionsAreRefused(acl: Bool) async throws {
    let server = try await server(acl: acl)
    let node = try await FakeNode(server, "one")
    var request = NodeMeshRequest()
    (request.nodeID, request.secretID, request.wait) = (node.id, node.secret, .minutes(5))
    let first = try await node.call(ClientRPC.joinMesh, request, MeshTrust.self)
    #expect(first.roots.roots.count == 1 && first.allowsByDefault == !acl)
    let intention = Intention(from: "web", to: "*", allows: false)
    _ = try await server.server.mesh.write(intention, replaces: false)
    for (wrong, kind) in [
      (intention, ServerError.Kind.conflict), (Intention(from: "a/b", to: "c", allows: true), .invalid),
    ] {
      #expect(
        await #expect(throws: ServerError.self) { try await server.server.mesh.write(wrong, replaces: false) }?.kind
          == kind)
    }
    await node.close()
    try await server.remove()
  }

  @Test func theMostExactDestinationDecidesBeforeTheSource() {
    var intentions = [
      Intention(from: "*", to: "*", allows: true), Intention(from: "web", to: "*", allows: false),
      Intention(from: "*", to: "db", allows: true), Intention(from: "web", to: "db", allows: false),
      Intention(from: "other", to: "db", allows: true),
    ].byPrecedence
    intentions.removeFirst()
    for isAllowed in [false, true, false, true, false] {
      #expect(IntentionDecision(from: "web", to: "db", by: intentions, allowsByDefault: false).isAllowed == isAllowed)
      intentions = Array(intentions.dropFirst())
    }
  }
}
