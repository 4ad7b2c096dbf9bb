import Testing

@testable import Client

@Suite struct InterfaceAddressTests {
  private func address(_ text: String) -> InterfaceAddress {
    InterfaceAddress(interface: "eth0", family: text.contains(":") ? .ipv6 : .ipv4, address: text, prefixLength: 24)
  }

  /// What an agent tells others when it listens everywhere and no route leads away from its host.
  @Test(
    arguments: [
      (["127.0.0.1", "10.9.0.1"], "10.9.0.1"), (["127.0.0.1", "::1", "169.254.3.4", "fe80::1"], nil),
      (["127.0.0.1", "198.51.100.7", "172.31.0.2"], "172.31.0.2"), (["172.32.0.1", "192.168.7.1"], "192.168.7.1"),
      (["fd00::1", "198.51.100.7"], "198.51.100.7"), (["::1", "fd00::1"], "fd00::1"), ([], nil),
    ] as [([String], String?)])
  func theAddressThatOthersReachIsFound(_ all: [String], _ expected: String?) {
    #expect(InterfaceAddress.reachable(among: all.map(address))?.address == expected)
  }

  /// What `{{ GetPrivateIP }}` and its like in addresses of an agent's configuration stand for.
  @Test(
    arguments: [
      (["GetPrivateIP"], "10.0.0.7"), (["GetPublicIP"], "198.51.100.7"), (["GetInterfaceIP", "eth0"], "127.0.0.1"),
      (["GetInterfaceIP", "eth9"], nil), (["GetInterfaceIP"], nil), (["GetPrivateIP", "|", "limit", "1"], nil),
      ([], nil),
    ] as [([String], String?)])
  func functionsFindAddresses(_ words: [String], _ expected: String?) {
    let all = ["127.0.0.1", "169.254.3.4", "172.17.0.1", "198.51.100.7", "10.0.0.7", "fd00::1"].map(address)
    let outgoing = words.first == "GetInterfaceIP" ? nil : "10.0.0.7"
    #expect(InterfaceAddress.found(by: words, among: all, outgoing: outgoing)?.address == expected)
  }
}
