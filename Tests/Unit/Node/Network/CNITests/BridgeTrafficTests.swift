import CNIPlugins
import Linux
import Net
import Netlink
import Testing

@testable import CNI

@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct BridgeTrafficTests {
  @Test(arguments: TestHost.Flavour.allCases) func mappedPortsAnswerFromEverywhere(flavour: TestHost.Flavour) throws {
    let host = try TestHost(flavour)
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    try host.shell("iptables -P FORWARD DROP; ip6tables -P FORWARD DROP")
    let agent = host.agent()
    let neighbour = try agent.attach("neighbour")
    let web = try agent.attach("web", ports: Array(9000..<9020))
    #expect((web.address, web.addressIPv6) == ("172.26.64.3", "fd00:a110:c8::3"))
    let server = try Server(in: web.namespace)
    let outside = try Server(in: host.remote)

    #expect(try server.sees(host.remote, at: TestHost.address, 9000) == TestHost.remoteAddress)
    #expect(try server.sees(host.remote, at: TestHost.addressIPv6, 9019) == TestHost.remoteAddressIPv6)
    #expect(try server.answers(host.namespace, at: "127.0.0.1", 9000))
    #expect(try server.sees(neighbour.namespace, at: web.address, 80) == neighbour.address)
    #expect(try server.sees(neighbour.namespace, at: web.addressIPv6, 80) == neighbour.addressIPv6)
    #expect(try outside.sees(web.namespace, at: TestHost.remoteAddress, 80) == TestHost.address)
    #expect(try outside.sees(web.namespace, at: TestHost.remoteAddressIPv6, 80) == TestHost.addressIPv6)
    for filtersBridges in [1, 0] {
      try host.shell(
        "for f in /proc/sys/net/bridge/bridge-nf-call-ip*; do [ ! -e $f ] || echo \(filtersBridges) >$f; done")
      for client in [host.namespace, web.namespace, neighbour.namespace] {
        #expect(try server.answers(client, at: TestHost.address, 9001), "br_netfilter \(filtersBridges)")
        #expect(try server.answers(client, at: TestHost.addressIPv6, 9001), "br_netfilter \(filtersBridges)")
      }
    }
    #expect(try host.rules().contains { $0.hasPrefix("-A CNI-HOSTPORT-DNAT") && $0.contains(#"id: \"web\""#) })
    #expect(try agent.reconcile(live: ["web", "neighbour"]) == ReconcileReport())

    // The namespaces are still open here, as if a process had stayed behind.
    for id in ["web", "neighbour", "web", "unknown"] { try agent.detach(id) }
    #expect(try server.isUnreachable(from: host.remote, at: TestHost.address, 9000))
    #expect(try host.leftovers() == [])
  }

  @Test(arguments: TestHost.Flavour.allCases) func addingAndRemovingTakeOneProcessEach(flavour: TestHost.Flavour) throws
  {
    let host = try TestHost(flavour)
    host.settings.bridge.blockedNetworks = ["10.50.0.0/16"]
    for name in ["iptables-restore", "iptables-save"] {
      let script =
        "#!/bin/sh\necho \(name) >>\(host.folder)/calls\nexec /usr/sbin/xtables-\(flavour.rawValue)-multi \(name) \"$@\"\n"
      try host.write(script, to: "bin/\(name)", executable: true)
    }
    let agent = host.agent()
    try agent.attach("first", ports: [9000])
    try host.write("", to: "calls")
    try agent.attach("second", ports: [9001, 9002])
    try agent.detach("second")
    #expect(try Files.readText(host.folder + "/calls") == "iptables-restore\niptables-restore\n")
  }

  @Test(arguments: TestHost.Flavour.allCases) func aNeighbourWithARouteReachesOnlyMappedPorts(flavour: TestHost.Flavour)
    throws
  {
    let host = try TestHost(flavour)
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    try host.shell(
      "ip route add 172.26.64.0/20 via \(TestHost.address); ip route add fd00:a110:c8::/80 via \(TestHost.addressIPv6)",
      in: host.remote)
    let web = try host.agent().attach("web", ports: [9000])
    let server = try Server(in: web.namespace)
    func expectClosed() throws {
      for (inside, outside) in [(web.address, TestHost.address), (web.addressIPv6, TestHost.addressIPv6)] {
        #expect(try server.isUnreachable(from: host.remote, at: inside, 80))
        #expect(try server.answers(host.remote, at: outside, 9000))
        #expect(try server.answers(host.namespace, at: inside, 80))
      }
    }
    try expectClosed()

    host.settings.bridge.allowsRouting = true
    #expect(try host.agent().reconcile(live: ["web"]).restored.count == 1)
    for inside in [web.address, web.addressIPv6] { #expect(try server.answers(host.remote, at: inside, 80)) }

    // An attachment that runs without the rule gets it from the next agent.
    host.settings.bridge.allowsRouting = false
    #expect(try host.agent().reconcile(live: ["web"]).restored.count == 1)
    try expectClosed()
  }

  @Test(arguments: [NetworkMode.bridge, .cni("test")])
  func theNextAgentLimitsARunningAttachmentsPorts(mode: NetworkMode) throws {
    let host = try TestHost()
    try host.write(host.conflist(), to: "config/test.conflist")
    try host.shell("ip address add 10.213.0.9/24 dev eth0")
    let server = try Server(in: host.agent().attach("web", mode, ports: [9000]).namespace)
    #expect(try server.answers(host.remote, at: "10.213.0.9", 9000))

    var request = AttachmentRequest(id: "web", mode: mode)
    request.ports = [TestHost.address, "127.0.0.1"].flatMap { address in
      [PortMapping.Transport.tcp, .udp].map {
        PortMapping(hostPort: 9000, containerPort: 80, transport: $0, hostAddress: IPAddress(address))
      }
    }
    let next = host.agent()
    try host.namespace.run { try next.manager.narrowPorts(to: request) }
    #expect(try next.reconcile(live: ["web"]).problems == [])
    #expect(try server.isUnreachable(from: host.remote, at: "10.213.0.9", 9000))
    #expect(try server.answers(host.remote, at: TestHost.address, 9000))
    #expect(try server.answers(host.namespace, at: "127.0.0.1", 9000))
  }

  @Test(arguments: TestHost.Flavour.allCases) func theUplinkDoesNotLeadToAPrivateAddress(flavour: TestHost.Flavour)
    throws
  {
    let host = try TestHost(flavour)
    let hidden = "192.168.77.1"
    try host.shell(
      """
      ip link add private up type veth peer name other; ip link set other up
      ip address add \(hidden)/24 dev private
      """)
    try host.shell("ip route add \(hidden) via \(TestHost.address)", in: host.remote)
    host.settings.bridge.privateInterface = "private"
    let agent = host.agent()
    let open = try agent.attach("open", ports: [9000], on: TestHost.address)
    let server = try Server(in: agent.attach("closed", ports: [9000], on: hidden).namespace)

    #expect(try server.isUnreachable(from: host.remote, at: hidden, 9000))
    for client in [host.namespace, open.namespace] { #expect(try server.answers(client, at: hidden, 9000)) }
    #expect(try Server(in: open.namespace).answers(host.remote, at: TestHost.address, 9000))
    #expect(try agent.reconcile(live: ["open", "closed"]) == ReconcileReport())

    host.settings.bridge.allowsRouting = true
    #expect(try host.agent().reconcile(live: ["open", "closed"]).problems == [])
    #expect(try server.answers(host.remote, at: hidden, 9000))
  }

  /// Gives the host a second network, with a machine at 192.168.77.2 that the remote host has a route to.
  private func addNeighbour(to host: TestHost) throws -> NetworkNamespace {
    let neighbour = try NetworkNamespace.create()
    let hidden = "192.168.77.2"
    try #require(
      try host.namespace.routeSocket().addVeth(named: "private", peer: "eth0", peerMAC: nil, in: neighbour, mtu: nil))
    try host.shell("ip address add 192.168.77.1/24 dev private; ip link set private up")
    try host.shell(
      "ip address add \(hidden)/24 dev eth0; ip link set eth0 up; ip route add default via 192.168.77.1", in: neighbour)
    try host.shell("ip route add \(hidden) via \(TestHost.address)", in: host.remote)
    return neighbour
  }

  @Test(arguments: TestHost.Flavour.allCases, [false, true])
  func theBridgeMakesNoRouterOfAHost(flavour: TestHost.Flavour, wasRouter: Bool) throws {
    let host = try TestHost(flavour)
    let neighbour = try addNeighbour(to: host)
    try host.shell("echo \(wasRouter ? 1 : 0) > /proc/sys/net/ipv4/ip_forward")
    let agent = host.agent()
    let task = try agent.attach("task", ports: [9000])
    let server = try Server(in: neighbour)
    #expect(try agent.reconcile(live: ["task"]) == ReconcileReport())

    #expect(try server.answers(task.namespace, at: "192.168.77.2", 80))
    #expect(try Server(in: task.namespace).answers(neighbour, at: "192.168.77.1", 9000))
    if !wasRouter {
      #expect(try server.isUnreachable(from: host.remote, at: "192.168.77.2", 80))

      try host.shell("iptables -t mangle -F")
      #expect(try server.answers(host.remote, at: "192.168.77.2", 80))
      #expect(try host.agent().reconcile(live: ["task"]).problems == [])
      #expect(try server.isUnreachable(from: host.remote, at: "192.168.77.2", 80))

      host.settings.bridge.allowsRouting = true
      #expect(try host.agent().reconcile(live: ["task"]).problems == [])
    }
    #expect(try server.answers(host.remote, at: "192.168.77.2", 80))
  }

  @Test(arguments: TestHost.Flavour.allCases) func theUplinkDoesNotLeadToAnotherNode(flavour: TestHost.Flavour) throws {
    let host = try TestHost(flavour)
    let neighbour = try addNeighbour(to: host)
    let hidden = "192.168.77.2"
    try host.shell("echo 1 > /proc/sys/net/ipv4/ip_forward")
    host.settings.bridge.privateInterface = "private"
    let agent = host.agent()
    let task = try agent.attach("task", ports: [9000], on: "192.168.77.1")
    let server = try Server(in: neighbour)

    #expect(try server.isUnreachable(from: host.remote, at: hidden, 80))
    #expect(try server.answers(task.namespace, at: hidden, 80))
    // A host that is the private network's gateway stays one.
    #expect(try Server(in: host.remote).answers(neighbour, at: TestHost.remoteAddress, 80))
    #expect(try agent.reconcile(live: ["task"]) == ReconcileReport())

    host.settings.bridge.allowsRouting = true
    #expect(try host.agent().reconcile(live: ["task"]).problems == [])
    #expect(try server.answers(host.remote, at: hidden, 80))
  }

  @Test func aHostAddressLimitsAMapping() throws {
    let host = try TestHost()
    try host.shell("ip address add 10.213.0.9/24 dev eth0")
    let agent = host.agent()
    let first = try Server(in: agent.attach("first", ports: [9000], on: TestHost.address).namespace)
    let second = try Server(in: agent.attach("second", ports: [9000], on: "10.213.0.9").namespace)
    #expect(try first.answers(host.remote, at: TestHost.address, 9000))
    #expect(try second.answers(host.remote, at: "10.213.0.9", 9000))
    #expect(try first.isUnreachable(from: host.namespace, at: "127.0.0.1", 9000))
    #expect(try agent.reconcile(live: ["first", "second"]) == ReconcileReport())
  }

  @Test func loopbackStaysPrivateToTheHost() throws {
    let host = try TestHost()
    let agent = host.agent()
    let web = try agent.attach("web", ports: [9000], on: "127.0.0.1")
    let mapped = try Server(in: web.namespace)
    let local = try Server(in: host.namespace, port: 7000, address: "127.0.0.1")
    #expect(try mapped.answers(host.namespace, at: "127.0.0.1", 9000))
    try host.sendLoopback(of: web.namespace, to: "172.26.64.1")
    try host.sendLoopback(of: host.remote, to: TestHost.address)
    #expect(try mapped.isUnreachable(from: host.remote, at: "127.0.0.1", 9000, source: TestHost.remoteAddress))
    #expect(try local.isUnreachable(from: host.remote, at: "127.0.0.1", 7000, source: TestHost.remoteAddress))
    #expect(try local.isUnreachable(from: web.namespace, at: "127.0.0.1", 7000, source: web.address))
    try host.shell("iptables -t raw -F")
    #expect(try local.isUnreachable(from: web.namespace, at: "127.0.0.1", 7000, source: web.address))
    // Without both guards the packets do arrive.
    try host.shell("tc qdisc delete dev vethac1a4002 clsact")
    #expect(try !local.isUnreachable(from: web.namespace, at: "127.0.0.1", 7000, source: web.address))
  }

  @Test func aUDPFlowFollowsItsPort() throws {
    let host = try TestHost()
    let agent = host.agent()
    let other = try agent.attach("other", ports: [8000])
    // A flow through the host to the same port number must keep its translation.
    let outside = try Server(in: host.remote, port: 9000)
    let passing = try TestSocket.client(in: other.namespace, to: TestHost.remoteAddress, 9000, udp: true)
    #expect(outside.echo(passing) == TestHost.address)
    let client = try TestSocket.client(in: host.remote, to: TestHost.address, 9000, udp: true)
    client.send([0])
    for id in ["first", "second"] {
      let server = try Server(in: agent.attach(id, ports: [9000]).namespace)
      #expect(server.echo(client) == TestHost.remoteAddress, "\(id)")
      try agent.detach(id)
    }
    #expect(try host.shell("conntrack -L -p udp 2>/dev/null").contains("src=\(other.address) "))
    #expect(try Server(in: host.namespace, port: 9000).echo(client) == TestHost.remoteAddress)
  }

  @Test func framesInANeighboursNameAreDropped() throws {
    let host = try TestHost()
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    let agent = host.agent()
    let (sender, receiver) = (try agent.attach("sender"), try agent.attach("receiver"))
    // Otherwise the kernel would drop these frames for their lengths and checksums.
    try host.shell(
      """
      for f in /proc/sys/net/bridge/bridge-nf-call-*; do [ ! -e $f ] || echo 0 >$f; done
      ip link set nomad type bridge mcast_snooping 0
      """)
    func mac(_ container: Container) throws -> [UInt8] {
      try #require(try container.namespace.routeSocket().link(named: "eth0")?.mac).bytes
    }
    func zeros(_ count: Int) -> [UInt8] { [UInt8](repeating: 0, count: count) }
    let (ownMAC, otherMAC) = (try mac(sender), try mac(receiver))
    let (own, other): ([UInt8], [UInt8]) = ([172, 26, 64, 2], [172, 26, 64, 1])
    let (own6, other6) = (
      try #require(sender.attachment.addressIPv6).bytes, try #require(IPAddress("fd00:a110:c8::1")).bytes
    )
    func ipv4(_ source: [UInt8]) -> [UInt8] { [[8, 0, 0x45], zeros(11), source, [172, 26, 64, 3]].flatMap { $0 } }
    func arp(_ mac: [UInt8], _ address: [UInt8]) -> [UInt8] {
      [[8, 6, 0, 1, 8, 0, 6, 4, 0, 2], mac, address, zeros(10)].flatMap { $0 }
    }
    func icmpv6(_ source: [UInt8], type: UInt8, target: [UInt8], header: UInt8 = 58) -> [UInt8] {
      [[0x86, 0xdd, 0x60], zeros(5), [header, 255], source, zeros(16), [type], zeros(7), target].flatMap { $0 }
    }
    let cases: [(name: String, source: [UInt8], payload: [UInt8], passes: Bool)] = [
      ("IPv4", ownMAC, ipv4(own), true), ("IPv4 source", ownMAC, ipv4(other), false),
      ("MAC", [2, 1, 1, 1, 1, 1], ipv4(own), false), ("ARP", ownMAC, arp(ownMAC, own), true),
      ("ARP address", ownMAC, arp(ownMAC, other), false), ("ARP MAC", ownMAC, arp(otherMAC, own), false),
      ("VLAN", ownMAC, [0x81, 0, 0, 0] + ipv4(other), false),
      ("two VLANs", ownMAC, [0x81, 0, 0, 0, 0x81, 0, 0, 0] + ipv4(other), false),
      ("advertisement", ownMAC, icmpv6(own6, type: 136, target: own6), true),
      ("advertised target", ownMAC, icmpv6(own6, type: 136, target: other6), false),
      ("IPv6 source", ownMAC, icmpv6(other6, type: 128, target: own6), false),
      ("router advertisement", ownMAC, icmpv6(own6, type: 134, target: own6), false),
      ("redirect", ownMAC, icmpv6(own6, type: 137, target: own6), false),
      ("extension header", ownMAC, icmpv6(own6, type: 58, target: other6, header: 60), false),
    ]
    let (output, input) = (try TestSocket.frames(in: sender.namespace), try TestSocket.frames(in: receiver.namespace))
    let marker = Array("marker:".utf8)
    for (index, frame) in cases.enumerated() {
      output.send([otherMAC, frame.source, frame.payload, zeros(32), marker, [UInt8(index)]].flatMap { $0 })
    }
    var arrived: [String] = []
    while let frame = input.receive(within: 200) {
      if frame.dropLast().suffix(marker.count).elementsEqual(marker), let index = frame.last {
        arrived.append(cases[Int(index)].name)
      }
    }
    #expect(arrived.sorted() == cases.filter(\.passes).map(\.name).sorted())
  }

  @Test func tenantsAreIsolatedExceptForMappedPorts() throws {
    let host = try TestHost()
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    host.settings.bridge.isolatesTenants = true
    let agent = host.agent()
    let web = try agent.attach("web", ports: [9000], tenant: "blue")
    let (friend, stranger) = (try agent.attach("friend", tenant: "blue"), try agent.attach("stranger", tenant: "red"))
    let server = try Server(in: web.namespace)
    for address in [web.address, web.addressIPv6] {
      #expect(try server.answers(friend.namespace, at: address, 80))
      #expect(try server.answers(host.namespace, at: address, 80))
      #expect(try server.isUnreachable(from: stranger.namespace, at: address, 80))
    }
    for address in [TestHost.address, TestHost.addressIPv6] {
      #expect(try server.answers(stranger.namespace, at: address, 9000))
      #expect(try server.answers(host.remote, at: address, 9000))
    }
    try host.shell("ip route add \(web.address) via 172.26.64.1", in: stranger.namespace)
    #expect(try server.isUnreachable(from: stranger.namespace, at: web.address, 80))

    host.settings.bridge.isolatesTenants = false
    try host.agent().attach("web", ports: [9000], tenant: "blue")
    try host.agent().attach("stranger", tenant: "red")
    #expect(try Server(in: web.namespace, port: 81).answers(stranger.namespace, at: web.addressIPv6, 81))
  }

  @Test func tenantsStayIsolatedAcrossAChangeOfTheSubnet() throws {
    let host = try TestHost()
    host.settings.bridge.isolatesTenants = true
    let old = try host.agent().attach("old", ports: [9000], tenant: "blue")
    host.settings.bridge.subnet = "172.27.0.0/20"
    let agent = host.agent()
    let new = try agent.attach("new", ports: [9001], tenant: "red")
    let oldServer = try Server(in: old.namespace)
    let newServer = try Server(in: new.namespace)

    #expect(try oldServer.isUnreachable(from: new.namespace, at: old.address, 80))
    #expect(try newServer.isUnreachable(from: old.namespace, at: new.address, 80))
    #expect(try oldServer.answers(new.namespace, at: TestHost.address, 9000))
    #expect(try newServer.answers(old.namespace, at: TestHost.address, 9001))
    #expect(try agent.reconcile(live: ["old", "new"]) == ReconcileReport())
  }

  @Test func isolationIsTurnedOnAndOffForRunningAttachments() throws {
    let host = try TestHost()
    let first = host.agent()
    let web = try first.attach("web", ports: [9000], tenant: "blue")
    let stranger = try first.attach("stranger", tenant: "red")
    let server = try Server(in: web.namespace)
    #expect(try server.answers(stranger.namespace, at: web.address, 80))

    host.settings.bridge.isolatesTenants = true
    #expect(try host.agent().reconcile(live: ["web", "stranger"]).problems == [])
    #expect(try server.isUnreachable(from: stranger.namespace, at: web.address, 80))
    #expect(try server.answers(stranger.namespace, at: TestHost.address, 9000))

    host.settings.bridge.isolatesTenants = false
    #expect(try host.agent().reconcile(live: ["web", "stranger"]).problems == [])
    #expect(try Server(in: web.namespace, port: 81).answers(stranger.namespace, at: web.address, 81))
  }

  @Test(arguments: TestHost.Flavour.allCases) func blockedNetworksCanOnlyBeAnswered(flavour: TestHost.Flavour) throws {
    let host = try TestHost(flavour)
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    host.settings.bridge.blockedNetworks = ["10.213.0.0/24", "172.16.0.0/12", "::/0"]
    let agent = host.agent()
    let (web, neighbour) = (try agent.attach("web", ports: [9000]), try agent.attach("neighbour"))
    let (server, outside, onHost) = (
      try Server(in: web.namespace), try Server(in: host.remote), try Server(in: host.namespace)
    )
    #expect(try outside.isUnreachable(from: web.namespace, at: TestHost.remoteAddress, 80))
    #expect(try outside.isUnreachable(from: web.namespace, at: TestHost.remoteAddressIPv6, 80))
    #expect(try onHost.isUnreachable(from: web.namespace, at: TestHost.address, 80))
    #expect(try server.answers(host.remote, at: TestHost.address, 9000))
    #expect(try server.answers(host.remote, at: TestHost.addressIPv6, 9000))
    #expect(try server.answers(neighbour.namespace, at: web.address, 80))
    #expect(try agent.reconcile(live: ["web", "neighbour"]) == ReconcileReport())

    let subnet = host.settings.bridge.subnet
    host.settings.bridge.subnet = "mistyped"
    #expect(try host.agent().reconcile(live: ["web", "neighbour"]).restored == [])
    #expect(try outside.isUnreachable(from: web.namespace, at: TestHost.remoteAddress, 80))

    host.settings.bridge.subnet = subnet
    host.settings.bridge.blockedNetworks = []
    #expect(try host.agent().reconcile(live: ["web", "neighbour"]).restored.count == 1)
    #expect(try outside.answers(web.namespace, at: TestHost.remoteAddress, 80))
  }

  @Test func otherFirewallsAreToldAboutTheBridge() throws {
    let host = try TestHost(.nft)
    try host.shell("iptables-legacy -P FORWARD DROP")
    try host.write("#!/bin/sh\necho \"$*\" >>\(host.folder)/calls\n", to: "bin/firewall-cmd", executable: true)
    let server = try Server(in: host.agent().attach("web", ports: [9000]).namespace)
    #expect(try server.answers(host.remote, at: TestHost.address, 9000))
    #expect(try Files.readText(host.folder + "/calls") == "--state\n--zone=trusted --add-source=172.26.64.0/20\n")
  }

  @Test func firewalldIsToldAgainAfterAReload() throws {
    let host = try TestHost(.nft)
    try host.write("#!/bin/sh\necho \"$*\" >>\(host.folder)/calls\n", to: "bin/firewall-cmd", executable: true)
    let agent = host.agent()
    try agent.attach("web", ports: [9000])
    _ = try agent.reconcile(live: ["web"])
    // A reload replaces firewalld's own table, and leaves the bridge's rules alone.
    try host.shell("iptables -t raw -N reloaded; : >\(host.folder)/calls")
    #expect(try agent.reconcile(live: ["web"]).restored.isEmpty)
    #expect(try Files.readText(host.folder + "/calls") == "--state\n--zone=trusted --add-source=172.26.64.0/20\n")
  }

  @Test func theHostKeepsListeningToItsIPv6Router() throws {
    let host = try TestHost()
    host.settings.bridge.subnetIPv6 = "fd00:a110:c8::/80"
    try host.shell("ip route add default via \(TestHost.remoteAddressIPv6)")
    try host.agent().attach("web")
    #expect(
      try host.shell("cd /proc/sys/net/ipv6/conf; cat all/forwarding eth0/accept_ra nomad/accept_ra") == "1\n2\n0\n")
  }

  @Test func interfacesTakeASmallerUplinkMTU() throws {
    let host = try TestHost()
    try host.shell("ip link set eth0 mtu 1420")
    #expect(try host.agent().attach("web").namespace.routeSocket().link(named: "eth0")?.mtu == 1420)
  }
}

extension TestHost {
  /// Makes a namespace send packets for 127.0.0.0/8 to its router.
  func sendLoopback(of namespace: NetworkNamespace, to router: String) throws {
    try shell(
      """
      echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
      ip address flush dev lo; ip route add 127.0.0.0/8 via \(router)
      """, in: namespace)
  }
}
