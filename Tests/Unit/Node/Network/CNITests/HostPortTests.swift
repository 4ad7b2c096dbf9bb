import CNIPlugins
import Glibc
import Linux
import Net
import Netlink
import Testing

@testable import CNI

/// Mapped ports beside the host's own listeners, relayed ports, fixed addresses and labels.
@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct HostPortTests {
  private func request(_ id: String, port: UInt16) -> AttachmentRequest {
    var request = AttachmentRequest(id: id, mode: .bridge)
    request.ports = [.tcp, .udp].map { PortMapping(hostPort: port, containerPort: 80, transport: $0) }
    request.ownAddresses = Set([IPAddress(TestHost.address)].compactMap { $0 })
    return request
  }

  @Test(arguments: ["127.0.0.1", "127.0.0.53", TestHost.addressIPv6])
  func aListenerOfTheHostKeepsItsAddress(_ address: String) throws {
    let host = try TestHost()
    host.settings.bridge.subnetIPv6 = "fd00:a110::/64"
    let listener = try Server(in: host.namespace, port: 9000, address: address)
    let web = try host.agent().attach(request("web", port: 9000))
    let server = try Server(in: web.namespace)
    #expect(web.attachment.sharedPorts == [9000])
    #expect(try listener.answers(host.namespace, at: address, 9000))
    #expect(try server.answers(host.remote, at: TestHost.address, 9000))
    let rules = try host.rules()
    #expect(try host.agent().attach(request("web", port: 9000)).attachment == web.attachment)
    #expect(try host.rules() == rules)
  }

  @Test func aSharedPortOfTheFirstAttachmentAnswersOnTheGateway() throws {
    let host = try TestHost()
    let resolver = try Server(in: host.namespace, port: 9000, address: "127.0.0.53")
    let agent = host.agent()
    let server = try Server(in: agent.attach(request("dns", port: 9000)).namespace)
    let neighbour = try agent.attach("neighbour")

    #expect(try server.answers(neighbour.namespace, at: "172.26.64.1", 9000))
    #expect(try resolver.answers(host.namespace, at: "127.0.0.53", 9000))
  }

  @Test(arguments: [SocketKind.stream, .datagram]) func aPortThatIsTakenOnItsOwnAddressIsRefused(_ kind: SocketKind)
    throws
  {
    let host = try TestHost()
    let place = SocketAddress(IPAddress(.ipv4, value: 0), port: 9000)
    let socket = try host.namespace.run { try kind == .stream ? place.listen().release() : place.bind(kind).release() }
    let text = failure { try host.agent().attach(request("web", port: 9000)) }
    close(socket)
    #expect(text.contains("P port 9000 on \(TestHost.address) is taken"), "\(text)")
    #expect(try host.leftovers() == [])
    #expect(try host.agent().attach(request("web", port: 9000)).attachment.sharedPorts == [])
  }

  @Test func anOlderMappingGivesWayToTheAgentAndNoLabelShowsTheID() throws {
    let host = try TestHost()
    let first = host.agent()
    let server = try Server(in: first.attach("secret-id", ports: [4646]).namespace)
    #expect(try !host.shell("ip link").contains("secret-id"))
    host.settings.bridge.agentListeners = [HostPort(host: "127.0.0.1", port: 4646)]
    let (agent, api) = (host.agent(), try Server(in: host.namespace, port: 4646, address: "127.0.0.1"))
    #expect(try host.namespace.run { try agent.manager.orphans { _ in true } } == [])
    let report = try agent.reconcile(live: ["secret-id"])
    #expect(report.removed.isEmpty && report.broken.isEmpty && report.problems.isEmpty, "\(report)")
    #expect(try api.answers(host.namespace, at: "127.0.0.1", 4646))
    #expect(try server.answers(host.remote, at: TestHost.address, 4646))
    #expect(try agent.reconcile(live: ["secret-id"]) == ReconcileReport())
  }

  @Test func anIPv6PortLeadsToAnIPv4Listener() throws {
    let host = try TestHost()
    let web = try host.agent().attach("web", ports: [9000], on: TestHost.addressIPv6)
    let server = try Server(in: web.namespace, address: "0.0.0.0")
    #expect(try server.sees(host.remote, at: TestHost.addressIPv6, 9000) == "172.26.64.1")

    let agent = host.agent()
    #expect(try agent.reconcile(live: ["web"]) == ReconcileReport())
    try agent.manager.relays.stop("web")
    #expect(try agent.reconcile(live: ["web"]).restored == ["started the port relay of web"])
    #expect(try server.answers(host.remote, at: TestHost.addressIPv6, 9000))
    try agent.detach("web")
    #expect(try !host.namespace.run { HostListeners.hold(9000, on: IPAddress(TestHost.addressIPv6)!, .stream) })
  }

  @Test func aRelayCarriesLongStreamsAndTheirEnds() throws {
    let host = try TestHost()
    let agent = host.agent()
    let web = try agent.attach("web", ports: [9000], on: "::1")
    defer { try? agent.detach("web") }
    // The server answers only after the client's end, and has small buffers.
    let script = """
      import ctypes, os, socket, threading
      def join(file): assert ctypes.CDLL(None).setns(file, 0) == 0
      home = os.open("/proc/self/ns/net", os.O_RDONLY)
      join(os.open("\(web.attachment.namespacePath)", os.O_RDONLY))
      listener = socket.create_server(("0.0.0.0", 80))
      listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
      join(home)
      def echo():
          with listener.accept()[0] as peer: peer.sendall(peer.makefile("rb").read())
      threading.Thread(target=echo, daemon=True).start()
      client, data = socket.create_connection(("::1", 9000), 30), os.urandom(20 << 20)
      client.sendall(data)
      client.shutdown(socket.SHUT_WR)
      assert client.makefile("rb").read() == data
      """
    let outcome = try host.run("/usr/bin/python3", ["-c", script])
    #expect(outcome.succeeded, "\(excerpt(outcome.errors))")
  }

  @Test(arguments: [false, true]) func aCNINetworkGivesTheAddressesThatAreAskedFor(isReference: Bool) throws {
    let host = try TestHost()
    if isReference { host.settings.pluginPath = [TestHost.referencePlugins] }
    try host.write(host.conflist(), to: "config/test.conflist")
    var request = AttachmentRequest(id: "fixed", mode: .cni("test"))
    request.addresses = [IPAddress("10.88.0.77")!, IPAddress("fd00:88::77")!]
    let fixed = try host.agent().attach(request)
    #expect([fixed.address, fixed.addressIPv6] == ["10.88.0.77", "fd00:88::77"])
    #expect(try host.agent().attach(request).attachment == fixed.attachment)
    (request.id, request.addresses) = ("outside", [IPAddress("10.89.0.1")!])
    #expect(failure { try host.agent().attach(request) }.contains("10.89.0.1"))
  }

  @Test func aFlushIsToldAndTheAgentsOwnChangesAreKnown() throws {
    let host = try TestHost()
    let agent = host.agent()
    let deletions = try host.namespace.run { try NftablesDeletions() }
    for id in ["a", "b"] { try agent.attach(id, ports: [id == "a" ? 9000 : 9001]) }
    _ = try agent.reconcile(live: ["a", "b"])
    try agent.detach("b")
    #expect(deletions.wait())
    #expect(try host.namespace.run { agent.manager.isFirewallUntouched })
    try host.shell("iptables -t nat -F OUTPUT")
    #expect(try !host.namespace.run { agent.manager.isFirewallUntouched })
  }
}
