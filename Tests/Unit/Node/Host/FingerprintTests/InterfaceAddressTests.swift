import Testing

@testable import Fingerprint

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
}
