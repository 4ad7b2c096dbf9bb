import Codec
import Net
import Netlink
import Testing

@testable import CNI
@testable import CNIPlugins

@Suite struct NetworkParsingTests {
  @Test func addressesAndNetworks() throws {
    for text in ["10.0.0.1/8", "0.0.0.0/0", "fd00::1/128", "::/0"] { #expect(IPNetwork(text)?.description == text) }
    for text in [
      "", "10.0.0.1", "10.0.0/8", "10.0.0.1/33", "10.0.0.1/-1", "10.0.0.1/+8", "::1/129", "fe80::1%eth0/64",
      "1.1.1.1\0/8",
    ] {
      #expect(IPNetwork(text) == nil, "\(text)")
    }
    let network = try #require(IPNetwork("172.26.70.9/20"))
    #expect("\(network.first) \(network.last) \(network.gateway)" == "172.26.64.0 172.26.79.255 172.26.64.1/20")
    #expect(!IPNetwork.everything(.ipv6).overlaps(network) && IPNetwork.everything(.ipv4).overlaps(network))
    #expect(MACAddress("02:42:ac:11:00:02")?.linkLocalAddress.description == "fe80::42:acff:fe11:2")
  }

  @Test func aRuleIsAlwaysOneLineAndReadsBack() {
    let rule = Chain(.nat, "OUTPUT").appending(Rule.comment(#"a "b" \ 'c'"#) + ["-j", "RETURN"])
    let snapshot = RuleSnapshot(Array("*nat\n:OUTPUT ACCEPT [0:0]\n\(rule.line("-A"))\nCOMMIT\n".utf8))
    #expect(snapshot.chains[rule.chain]?.map(\.arguments) == [rule.arguments])
    #expect(Rule.quote("x\nCOMMIT\0") == "\"x COMMIT \"")
  }

  @Test func onlyWhatDiffersIsWritten() {
    let chain = Chain(.nat, "MINE-1")
    let entry = Chain(.nat, "OUTPUT").inserting(["-j", "MINE-1"])
    let set = RuleSet(groups: [RuleGroup(chain: chain, rules: [["-j", "RETURN"]], entries: [entry])])
    let saved = """
      *nat
      :OUTPUT ACCEPT [0:0]
      :MINE-1 - [0:0]
      :MINE-2 - [0:0]
      :THEIRS - [0:0]
      -A OUTPUT -j MINE-1
      -A OUTPUT -j MINE-1
      -A OUTPUT -p tcp -j MINE-2
      -A OUTPUT -j THEIRS
      -A MINE-1 -j RETURN
      COMMIT
      """
    let script = RuleScript(from: RuleSnapshot(Array(saved.utf8)), to: set) { $0.hasPrefix("MINE") }
    #expect(script.text == "*nat\n-D OUTPUT -j MINE-1\n-D OUTPUT -p tcp -j MINE-2\n-F MINE-2\n-X MINE-2\nCOMMIT\n")
  }

  @Test func resultsOfOldVersionsAndWithoutInterfacesAreUnderstood() throws {
    func addresses(_ json: JSONValue) throws -> [String] {
      try CNIResult(ConfigValue(json)).containerAddresses(preferring: "eth0").map(\.description)
    }
    #expect(
      try addresses(["ip4": ["ip": "10.1.0.5/16"], "ip6": ["ip": "fd00::5/64"]]) == ["10.1.0.5/16", "fd00::5/64"])
    let interfaces: JSONValue = [
      ["name": "br0"], ["name": "net1", "sandbox": "/x"], ["name": "eth0", "sandbox": "/x"],
    ]
    let ips: [JSONValue] = [0, 1, 2, 9].map { (index: Int64) in
      ["address": .string("10.1.0.\(index)/16"), "interface": .int(index)]
    }
    #expect(
      try addresses(["interfaces": interfaces, "ips": .array(ips)]) == ["10.1.0.2/16", "10.1.0.1/16", "10.1.0.9/16"])
  }

  @Test func pluginVersionsComeFromTheirBanners() {
    let protocols = "\nCNI protocol versions supported: 0.4.0, 1.0.0\n"
    #expect(NetworkManager.version(inBanner: "CNI bridge plugin v1.5.1" + protocols) == "v1.5.1")
    #expect(NetworkManager.version(inBanner: "CNI bridge plugin version unknown" + protocols) == "1.0.0")
    #expect(NetworkManager.version(inBanner: "") == "unknown")
  }
}
