import CNIPlugins
import Codec
import Linux
import Net
import Netlink
import Testing

@testable import CNI

@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct PluginRunnerTests {
  @Test(arguments: [("0.4.0", TestHost.Flavour.legacy), ("1.1.0", .nft)])
  func ourPluginsCarryTraffic(version: String, flavour: TestHost.Flavour) throws {
    try exercise(TestHost(flavour), version: version)
  }

  @Test(.enabled(if: Files.exists(TestHost.referencePlugins + "/bridge"), "needs Debian's containernetworking-plugins"))
  func theReferencePluginsCarryTraffic() throws {
    let host = try TestHost()
    host.settings.pluginPath = [TestHost.referencePlugins]
    host.settings.bundledPlugins = nil
    #expect(try host.agent().probe().pluginVersions["macvlan"] != nil)
    try exercise(host, version: "1.0.0", isOurs: false)
  }

  /// Release 1.1 of the reference `portmap` fails every CHECK of a container without IPv6.
  @Test(.enabled(if: Files.exists(TestHost.referencePlugins + "/bridge"), "needs Debian's containernetworking-plugins"))
  func aFlushIsToldFromACheckThatAlwaysFails() throws {
    let host = try TestHost()
    host.settings.pluginPath = [TestHost.referencePlugins]
    try host.write(host.conflist(ipv6: false), to: "config/test.conflist")
    let agent = host.agent()
    let web = try agent.attach("web", .cni("test"), ports: [9000])
    #expect(try agent.reconcile(live: ["web"]) == ReconcileReport())
    let generation = try host.namespace.run { NftablesGeneration.current }
    #expect(try agent.reconcile(live: ["web"]) == ReconcileReport())
    #expect(try host.namespace.run { NftablesGeneration.current } == generation)
    try host.shell("iptables -t nat -F")
    let report = try agent.reconcile(live: ["web"])
    #expect(report.restored.count == 1 && report.problems.isEmpty, "\(report)")
    #expect(try Server(in: web.namespace).answers(host.remote, at: TestHost.address, 9000))
    #expect(try Server(in: host.remote).sees(web.namespace, at: TestHost.remoteAddress, 80) == TestHost.address)
    try host.agent().detach("web")
    #expect(try host.leftovers() == [])
  }

  @Test(.enabled(if: Files.exists(TestHost.referencePlugins + "/ptp"), "needs Debian's containernetworking-plugins"))
  func aReferencePluginDelegatesToOurHostLocal() throws {
    let host = try TestHost()
    try host.shell("ln -s \(TestHost.referencePlugins)/ptp \(host.folder)/plugins/")
    let ipam = #"{"type": "host-local", "subnet": "10.88.0.0/24", "dataDir": "\#(host.folder)/leases"}"#
    try host.write(#"{"cniVersion": "0.3.1", "name": "ptp", "type": "ptp", "ipam": \#(ipam)}"#, to: "config/ptp.conf")
    let agent = host.agent()
    #expect(try Server(in: agent.attach("web", .cni("ptp")).namespace).answers(host.namespace, at: "10.88.0.2", 80))
    try agent.detach("web")
    #expect(try host.leftovers() == [])
  }

  private func exercise(_ host: TestHost, version: String, isOurs: Bool = true) throws {
    try host.write(host.conflist(version: version), to: "config/test.conflist")
    if isOurs { try host.shell("iptables -P FORWARD DROP") }
    let agent = host.agent()
    #expect(try agent.probe().networks == ["test"])
    let web = try agent.attach("web", .cni("test"), ports: [9000])
    #expect((web.address, web.addressIPv6, web.attachment.interfaceName) == ("10.88.0.2", "fd00:88::2", "eth0"))
    #expect(web.attachment.dns.nameservers == ["10.88.0.1"])
    let server = try Server(in: web.namespace)
    #expect(try server.sees(host.remote, at: TestHost.address, 9000) == TestHost.remoteAddress)
    #expect(try server.answers(host.remote, at: TestHost.addressIPv6, 9000))
    #expect(try server.answers(host.namespace, at: "127.0.0.1", 9000))
    #expect(try server.answers(web.namespace, at: TestHost.address, 9000))
    #expect(try Server(in: host.remote).sees(web.namespace, at: TestHost.remoteAddress, 80) == TestHost.address)
    #expect(try host.agent().attach("web", .cni("test"), ports: [9000]).attachment == web.attachment)
    if isOurs {
      #expect(try agent.reconcile(live: ["web"]) == ReconcileReport())
      try host.shell("iptables -t nat -F; iptables -F")
      let report = try agent.reconcile(live: ["web"])
      #expect(report.restored.count == 1 && report.problems.isEmpty, "\(report)")
      #expect(try Server(in: host.remote).sees(web.namespace, at: TestHost.remoteAddress, 80) == TestHost.address)
      #expect(try server.answers(host.remote, at: TestHost.address, 9000))
      try host.sendLoopback(of: web.namespace, to: "10.88.0.1")
      let local = try Server(in: host.namespace, port: 7000, address: "127.0.0.1")
      #expect(try local.isUnreachable(from: web.namespace, at: "127.0.0.1", 7000, source: web.address))
    }
    // DEL uses the stored configuration and result.
    try Files.remove(host.folder + "/config/test.conflist")
    try host.agent().detach("web")
    #expect(try host.leftovers() == [])
  }

  @Test func pluginsAreCalledAsTheSpecificationSays() throws {
    let host = try TestHost()
    for (name, last) in [("one", 1), ("two", 2)] {
      let script = """
        #!/bin/sh
        echo "\(name) $CNI_COMMAND $CNI_CONTAINERID $CNI_IFNAME $CNI_ARGS" >>\(host.folder)/calls
        cat >\(host.folder)/\(name)-$CNI_COMMAND
        [ ! -e \(host.folder)/fail-\(name) ] || exit 1
        echo '{"cniVersion": "1.1.0", "ips": [{"address": "10.88.0.\(last)/24"}], "custom": \(last)}'
        """
      try host.write(script, to: "plugins/\(name)", executable: true)
    }
    try host.write(
      #"{"cniVersion": "0.4.0", "cniVersions": ["1.1.0", "9.0.0"], "name": "test", "disableGC": false, "plugins": [{"type": "one", "key": 5}]}"#,
      to: "config/test.conflist")
    try host.write(#"{"type": "two", "capabilities": {"portMappings": true}}"#, to: "config/test/two.conf")
    func input(_ name: String) throws -> JSONValue {
      try JSON.decode(JSONValue.self, from: Files.read("\(host.folder)/\(name)"))
    }
    let agent = host.agent()
    var request = AttachmentRequest(id: "web", mode: .cni("test"))
    request.arguments = ["NOMAD_JOB_ID": "a b", "K": "x=y"]
    request.ports = [
      PortMapping(hostPort: 9000, containerPort: 80, transport: .udp, hostAddress: IPAddress("10.213.0.1"))
    ]
    #expect(try agent.attach(request).address == "10.88.0.2")
    #expect(try input("one-ADD") == ["type": "one", "key": 5, "name": "test", "cniVersion": "1.1.0"])
    #expect(try input("two-ADD")["prevResult"]?["custom"] == 1)
    let mapping: JSONValue = ["hostPort": 9000, "containerPort": 80, "protocol": "udp", "hostIP": "10.213.0.1"]
    #expect(try input("two-ADD")["runtimeConfig"] == ["portMappings": [mapping]])
    #expect(try agent.reconcile(live: ["web"]) == ReconcileReport())
    #expect(try input("two-GC")["cni.dev/valid-attachments"] == [["containerID": "web", "ifname": "eth0"]])

    // A failed DEL does not stop the others, and only it is repeated.
    try host.write("", to: "fail-two")
    #expect(failure { try agent.detach("web") }.contains("plugin \"two\" failed (DEL)"))
    #expect(try input("one-DEL")["prevResult"]?["custom"] == 2)
    try Files.remove(host.folder + "/fail-two")
    #expect(try host.agent().reconcile(live: []).removed.count == 1)
    let calls = try Files.readText(host.folder + "/calls").split(separator: "\n")
    #expect(calls.first == "one ADD web eth0 IgnoreUnknown=true;K=x=y;NOMAD_JOB_ID=a b")
    let order: String = calls.map { $0.split(separator: " ").prefix(2).joined(separator: ":") }.joined(separator: " ")
    #expect(order == "one:ADD two:ADD two:CHECK one:CHECK one:GC two:GC two:DEL one:DEL two:DEL one:GC two:GC")
    #expect(try host.leftovers() == [])
  }
}
