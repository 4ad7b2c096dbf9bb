import Net
import Testing

@Suite struct AddressTests {
  @Test(arguments: ["0.0.0.0", "10.1.2.3", "255.255.255.255", "::", "::1", "2001:db8::8:1", "::ffff:10.1.2.3"])
  func anAddressIsWrittenAsItWasRead(_ text: String) throws {
    let address = try #require(IPAddress(text))
    #expect(address.description == text)
    #expect(IPAddress(bytes: address.bytes) == address)
    #expect(SocketAddress(address, port: 7).ip == address.unmapped)
  }

  @Test func bytesAreInNetworkOrder() {
    #expect(IPAddress("10.1.2.3")?.bytes == [10, 1, 2, 3])
    #expect(IPAddress("100::2")?.value == 0x0100_0000_0000_0000_0000_0000_0000_0002 as UInt128)
    #expect(IPAddress("::ffff:10.1.2.3")?.unmapped == IPAddress("10.1.2.3"))
    #expect(IPAddress("1::ffff:10.1.2.3")?.unmapped.isIPv6 == true)
  }

  @Test(arguments: ["", "1.2.3", "1.2.3.256", "01.2.3.4", " 1.2.3.4", "1.2.3.4\0x", "[::1]", "fe80::1%lo", "localhost"])
  func otherTextIsNoAddress(_ text: String) {
    #expect(IPAddress(text) == nil)
    #expect(SocketAddress(host: text, port: 1) == nil)
  }

  @Test func aNetworkKnowsItsBounds() throws {
    let network = try #require(IPNetwork("10.1.2.3/16"))
    #expect(
      [network.first, network.last, network.netmask].map(\.description) == ["10.1.0.0", "10.1.255.255", "255.255.0.0"])
    for (other, isInside) in [("10.1.9.0/24", true), ("10.1.0.1", true), ("10.1.0.0/15", false), ("::a01:1", false)] {
      #expect(network.contains(try #require(IPNetwork(addressOrCIDR: other))) == isInside, "\(other)")
    }
    #expect(IPNetwork.everything(.ipv6).last.value == .max)
    #expect(IPNetwork("::1/128")?.hostMask == 0)
    for text in ["10.0.0.0", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/+8", "::/129", "::/1/1"] {
      #expect(IPNetwork(text) == nil, "\(text)")
    }
  }

  @Test func hostAndPortAreRead() {
    for (text, expected) in [
      ("a:1", "a:1"), ("a", "a:9"), ("[::1]:2", "[::1]:2"), ("[::1]", "[::1]:9"), ("::1", "[::1]:9"),
    ] {
      #expect(HostPort(text, defaultPort: 9)?.description == expected)
    }
    for text in ["", ":1", "a:", "a:0", "a:65536", "a:x", "[::1", "[::1]2", "[]:1", "[::1]:"] {
      #expect(HostPort(text, defaultPort: 9) == nil, "\(text)")
    }
    #expect(HostPort("a") == nil)
    #expect(HostPort.split(":0")?.port == "0")
  }
}

@Suite struct URLPartsTests {
  private func fields(_ url: URLParts) -> [String?] {
    [url.scheme, url.userInfo, url.hostAndPort, url.path, url.query, url.fragment]
  }

  @Test(
    arguments: [
      ("https://u:p@w@[::1]:8/a//b?c=/d?#e#", ["https", "u:p@w", "[::1]:8", "/a//b", "c=/d?", "e#"]),
      ("HTTP://a", ["HTTP", nil, "a", "", nil, nil]),
      ("unix:///run/a", ["unix", nil, "", "/run/a", nil, nil]),
      ("a:4646/to/http://b", [nil, nil, "a:4646", "/to/http://b", nil, nil]),
      ("http://a?@b/", ["http", nil, "a", "", "@b/", nil]),
      ("http://a#@b", ["http", nil, "a", "", nil, "@b"]),
      ("http://a/\u{301}@b", ["http", nil, "a", "/\u{301}@b", nil, nil]),
      ("http:/a", [nil, nil, "http:", "/a", nil, nil]),
      ("", [nil, nil, "", "", nil, nil]),
    ] as [(String, [String?])])
  func aURLIsSplitAndJoined(_ text: String, _ expected: [String?]) {
    #expect(fields(URLParts(text)) == expected)
    #expect(URLParts(text).description == text)
  }

  @Test(arguments: ["http:/u@a/b", "http://u@a/b", "http:////u@a/b"])
  func anyNumberOfSlashesMayBeAllowed(_ text: String) {
    #expect(fields(URLParts(text, anySlashes: true)) == ["http", "u", "a", "/b", nil, nil])
  }

  @Test func theOriginAndTheTargetLeaveOutWhatIsNotSent() {
    let url = URLParts("http://u:p@a:1?q#f")
    #expect([url.origin, url.requestTarget, url.tail] == ["http://a:1", "/?q", "?q#f"])
  }
}
