import Net
import Testing

@testable import Fingerprint

@Suite struct SockaddrTests {
  private func evaluate(_ pipeline: String, allowsLoopback: Bool = false) throws -> String {
    let interfaces = [
      ("lo", "127.0.0.1/8"), ("lo", "::1"), ("veth0", "172.17.0.1/16"), ("eth0", "10.99.0.1/24"),
      ("eth0", "fe80::1/64"),
      ("eth1", "93.184.216.34/28"), ("off0", "192.168.0.1/24"),
    ]
    let all = try interfaces.map { name, text in
      HostAddress(
        prefix: try #require(IPNetwork(addressOrCIDR: text)), interface: name,
        flags: name == "off0" ? [] : name == "lo" ? ["up", "loopback"] : ["up", "broadcast"], isDefault: name == "eth0")
    }
    return try SockaddrTemplate.evaluate("{{ \(pipeline) }}", among: all, allowsLoopback: allowsLoopback)
  }

  @Test(arguments: [
    ("GetPrivateIP", "10.99.0.1"), ("GetPrivateIPs", "172.17.0.1 10.99.0.1 192.168.0.1"),
    ("GetPublicIP", "93.184.216.34"),
    ("GetInterfaceIP `eth0`", "10.99.0.1"), ("GetInterfaceIP `^v`", "172.17.0.1"), ("GetInterfaceIP `lo`", ""),
    ("GetInterfaceIPs `lo`", "127.0.0.1 ::1"), ("GetDefaultInterfaces | attr `name`", "eth0"),
    ("GetPublicInterfaces | include `name` `zz` | attr `address`", ""),
    ("GetAllInterfaces | limit 1", "[127.0.0.1/8 {0 0 lo  up|loopback}]"),
    ("range GetPrivateInterfaces }}{{ attr `name` . }};{{ end", "eth0;veth0;"),
  ])
  func sourcesFindAddresses(_ pipeline: String, _ expected: String) throws {
    #expect(try evaluate(pipeline) == expected)
  }

  @Test func anAgentMayBindToTheLoopbackInterface() throws {
    #expect(try evaluate("GetInterfaceIP `lo`", allowsLoopback: true) == "127.0.0.1")
  }

  @Test(arguments: [
    ("include `network` `10.0.0.0/8|127.0.0.0/8`", "10.99.0.1,127.0.0.1"), ("include `network` `10.99.0.1/32`", ""),
    ("include `flags` `link-local unicast`", "fe80::1"), ("include `flag` `down`", "192.168.0.1"),
    ("include `flags` `loopback|link-local unicast`", "127.0.0.1,::1,fe80::1"),
    ("include `flags` `up|broadcast`", "172.17.0.1,10.99.0.1,fe80::1,93.184.216.34"),
    ("include `flags` `forwardable|up` | offset 5", "93.184.216.34,192.168.0.1"),
    ("exclude `RFC` `6890`", "93.184.216.34"),
    ("include `type` `IPv6`", "::1,fe80::1"), ("include `size` `16`", "172.17.0.1"),
    ("include `address` `^10`", "10.99.0.1"),
    ("limit 2", "127.0.0.1,::1"), ("offset -1", "192.168.0.1"), ("offset 6", "192.168.0.1"),
    ("unique `name` | limit 2", "127.0.0.1,172.17.0.1"), ("sort `default,-type` | limit 2", "fe80::1,10.99.0.1"),
    ("sort `address` | limit 4", "127.0.0.1,::1,10.99.0.1,172.17.0.1"),
    ("sort `type,address` | limit 1", "10.99.0.1"), ("sort `private` | limit 3", "::1,fe80::1,127.0.0.1"),
    ("limit 1 | math `address` `+256`", "127.0.1.1"),
    ("limit 1 | math `network` `-2`", "127.255.255.254"), ("limit 1 | math `network` `+2`", "127.0.0.2"),
    ("limit 1 | math `mask` `28`", "127.0.0.0"),
  ])
  func stepsSelectAndOrder(_ steps: String, _ expected: String) throws {
    #expect(try evaluate("GetAllInterfaces | \(steps) | join `address` `,`") == expected)
  }

  @Test(arguments: [
    ("string", "10.99.0.1/24 fe80::1/64"), ("network", "10.99.0.0 fe80::"), ("size", "256 18446744073709551616"),
    ("netmask", "255.255.255.0 ffff:ffff:ffff:ffff::"), ("mask_bits", "24 64"), ("first_usable", "10.99.0.1 fe80::"),
    ("last_usable", "10.99.0.254 fe80::ffff:ffff:ffff:ffff"), ("hex", "0a630001 fe800000000000000000000000000001"),
  ])
  func attributesAreThoseOfNomad(_ name: String, _ expected: String) throws {
    #expect(try evaluate("GetDefaultInterfaces | join `\(name)` ` `") == expected)
  }

  @Test(arguments: [
    "include `colour` `red`", "include `name` `(`", "include `network` `10.0.0.0/33`", "sort `x`", "attr `x`",
    "offset -9223372036854775808", "math `mask` `200`", "len | attr `name`",
  ])
  func mistakesAreErrors(_ step: String) {
    #expect(throws: SockaddrTemplate.Failure.self) { try evaluate("GetAllInterfaces | \(step)") }
  }
}
