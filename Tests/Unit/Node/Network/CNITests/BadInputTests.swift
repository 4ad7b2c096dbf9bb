import CNI
import CNIPlugins
import Linux
import Netlink
import Testing

@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct BadInputTests {
  @Test func anExhaustedSubnetRecoversWhenAnAddressIsFreed() throws {
    let host = try TestHost()
    host.settings.bridge.subnet = "10.77.0.0/30"
    let agent = host.agent()
    #expect(try agent.attach("first").address == "10.77.0.2")
    #expect(
      failure { try agent.attach("second", ports: [9000]) }.contains("no IP addresses available: all 1 in 10.77.0.0/30")
    )
    try host.namespace.run { try agent.manager.detach(id: "first") }
    #expect(try agent.attach("third").address == "10.77.0.2")
    try agent.detach("third")
    #expect(try host.leftovers() == [])
  }

  @Test(arguments: [
    ("nomad", "10.213.0.128/25", "overlaps the host's route to 10.213.0.0/24 on eth0"),
    ("nomad", "10.0.0.0/8", "overlaps the host's route"), ("nomad", "172.26.64.0/33", "is not an IPv4 CIDR"),
    ("nomad", "fd00::/64", "is not an IPv4 CIDR"), ("nomad", "10.77.0.0/31", "is too small"),
    ("nomad", "127.0.0.0/16", "reserved"), ("eth0", "10.77.0.0/24", "not a bridge"),
    ("a name\n-A INPUT", "10.77.0.0/24", "bridge_network_name"),
  ]) func aBadBridgeIsRefused(name: String, subnet: String, expected: String) throws {
    let host = try TestHost()
    (host.settings.bridge.name, host.settings.bridge.subnet) = (name, subnet)
    let agent = host.agent()
    #expect(try agent.probe().bridgeProblem?.contains(expected) == true)
    #expect(failure { try agent.attach("web", ports: [9000]) }.contains(expected))
    #expect(try host.leftovers() == [])
    #expect(try host.namespace.routeSocket().links().map(\.name) == ["lo", "eth0"])
  }

  @Test func failingIptablesLeavesNothing() throws {
    let host = try TestHost()
    try host.write(
      "#!/bin/sh\necho 'Extension DNAT is not supported' >&2; exit 2\n", to: "bin/iptables-restore", executable: true)
    let agent = host.agent()
    #expect(try agent.probe().bridgeProblem?.contains("run `modprobe") == true)
    #expect(failure { try agent.attach("web", ports: [9000]) }.contains("Extension DNAT is not supported"))
    #expect(try host.leftovers() == [])
  }

  @Test(arguments: [
    ("echo 'no such VLAN' >&2; exit 3", "exited with status 3; stderr: no such VLAN"),
    (#"echo '{"code": 11, "msg": "busy", "details": "later"}'; echo log >&2; exit 1"#, "busy: later; stderr: log"),
    ("echo '<html>'", "printed \"<html>\" instead of a JSON result"), ("true", "printed nothing"),
    (#"echo '{"ips": [{"address": "nonsense"}]}'"#, "invalid result: \"ips[0].address\""),
    ("kill -SEGV $$", "was killed by signal 11"),
    ("echo waiting >&2; sleep 600", "timed out after 2.0 seconds and was killed; stderr: waiting"),
    ("head -c 5000000 /dev/zero", "instead of a JSON result"),
  ]) func aBrokenPluginIsReportedAndUndone(script: String, expected: String) throws {
    let host = try TestHost()
    host.settings.pluginTimeout = .seconds(script.contains("sleep") ? 2 : 60)
    try host.write("#!/bin/sh\n[ $CNI_COMMAND = ADD ] || exit 1\n\(script)\n", to: "plugins/broken", executable: true)
    try host.write(String(host.conflist().dropLast(2)) + #", {"type": "broken"}]}"#, to: "config/test.conflist")
    let message = failure { try host.agent().attach("web", .cni("test"), ports: [9000]) }
    #expect(message.hasPrefix("CNI network \"test\": plugin \"broken\" failed (ADD): ") && message.contains(expected))
    #expect(try host.leftovers() == [])
  }

  @Test func missingNetworksAndPluginsAreNamed() throws {
    let host = try TestHost()
    try host.write(
      #"{"cniVersion": "1.0.0", "name": "lacking", "plugins": [{"type": "absent"}]}"#, to: "config/a.conflist")
    try host.write("{ not json", to: "config/b.conflist")
    try host.write(#"{"cniVersion": "1.0.0", "name": "single", "type": "loopback"}"#, to: "config/c.conf")
    try host.write(#"{"cniVersion": "1.0.0", "name": "escape", "type": "../bin/iptables"}"#, to: "config/d.json")
    let agent = host.agent()
    let support = try agent.probe()
    #expect(support.bridgeProblem == nil && support.networks == ["single"])
    #expect(support.networkProblems.keys.sorted() == ["b.conflist", "d.json", "lacking"])
    #expect(failure { try agent.attach("web", .cni("lacking")) }.contains("the CNI plugin \"absent\" is not in"))
    #expect(failure { try agent.attach("web", .cni("other")) }.contains("b.conflist: the file is not valid JSON"))
    #expect(try host.leftovers() == [] && host.rules() == [])
    #expect(try host.namespace.routeSocket().links().count == 2)
  }

  @Test func oddNamesNeverReachARuleOrCNIArgs() throws {
    let host = try TestHost()
    try host.write(host.conflist(), to: "config/test.conflist")
    let agent = host.agent()
    for id in ["", "../x", "a\" -j ACCEPT", "a\nCOMMIT", "é"] {
      #expect(failure { try agent.attach(id) }.contains("is invalid"))
    }
    for arguments in [["A": "1;IP=10.88.0.9"], ["A=B": "1"], ["": "1"], ["A": "\0"]] {
      var request = AttachmentRequest(id: "web", mode: .cni("test"))
      request.arguments = arguments
      #expect(failure { try agent.attach(request) }.contains("cannot be passed in CNI_ARGS"))
    }
    try agent.attach("web", ports: [9000], tenant: "a\"\n;é")
    try host.agent().detach("web")
    #expect(try host.leftovers() == [])
  }
}
