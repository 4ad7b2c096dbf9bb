import Net
import Testing

@Suite struct EgressRuleTests {
  @Test(arguments: [
    "10.1.0.0/16:5432", "10.1.2.3", "fd00::/64", "fd00::443", "[fd00::1]:443", "[fd00::/64]:1", "*",
    "*.example.org:443", "db.service.consul",
  ])
  func anEntryIsPrintedAsItIsRead(_ text: String) { #expect(EgressRule(text)?.description == text) }

  @Test(arguments: [
    "", ":80", "a:0", "a:65536", "a:80-90", "10.1.2", "10.0.0.256", "10.0.0.0/33", "https://a", "a*.org", "a..org",
    "*.service.consul", "n.node.consul", "[a]:1", "v1.a.service.consul", "::ffff:10.0.0.1",
  ])
  func aMistakeIsNoEntry(_ text: String) { #expect(EgressRule(text) == nil) }

  @Test func aWildcardIsTheNamesBelowItsDomain() {
    let names = ["A.b.Example.org.", "example.org", "badexample.org", "a.example.org.test", "evil.test#.example.org"]
    #expect(names.filter { EgressRule("*.example.org")?.matches(name: $0) == true } == ["A.b.Example.org."])
  }

  @Test(arguments: ["2130706433", "0x7f.1", "::ffff:127.0.0.1"]) func aGuardSeesThroughOtherSpellings(_ host: String) {
    let dialGuard = DialGuard { $1?.isLoopback == true ? "loopback" : nil }
    #expect(dialGuard.refusal(of: HostPort(host: host, port: 1)) != nil)
    #expect(dialGuard.refusal(of: HostPort(host: "192.0.2.1", port: 1)) == nil)
  }
}
