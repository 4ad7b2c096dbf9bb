import DNS
import Net
import Testing

@testable import Services

@Suite struct ResolvedNamesTests {
  private let start: ContinuousClock.Instant = .now
  private let lookup: ResolvedNames.Lookup = .init(name: "api.test", type: .a)

  private func at(_ seconds: Int) -> ContinuousClock.Instant { start + .seconds(seconds) }
  private func name(_ text: String) -> DNSName { DNSName(text) ?? DNSName() }

  private func address(_ number: Int) -> DNSRecord {
    DNSRecord(name("api.test"), .address([10, 0, UInt8(number / 256), UInt8(number % 256)]), timeToLive: 30)
  }

  private func having(_ records: [DNSRecord]) -> ResolvedNames {
    var names: ResolvedNames = .init()
    _ = names.learn(records, about: name("api.test"), for: ["api.test"], now: start)
    return names
  }

  @Test func anAddressStaysUntilItsNameHasLostIt() {
    var names: ResolvedNames = having([address(1)])
    #expect(names.takeDueLookups(now: at(30)) == [])
    #expect(names.takeDueLookups(now: at(40)) == [lookup])
    #expect(names.takeDueLookups(now: at(9000)) == [lookup], "lookups that fail are repeated")
    #expect(names.refresh(lookup, with: [address(1)], now: at(9000)) == [])

    #expect(names.refresh(lookup, with: [address(2)], now: at(9040)) == [], "one miss may be round robin")
    #expect(names.refresh(lookup, with: [address(2)], now: at(9070)).map(\.address.description) == ["10.0.0.1"])
    #expect(names.pinned.isEmpty && names.answers.isEmpty)
  }

  @Test func onlySoManyArePinned() {
    let names: ResolvedNames = having((0..<600).map(address))
    #expect(names.answers.count == 600 && names.pinned.count == ResolvedNames.mostPinned)
  }

  @Test func onlyTheChainOfTheNameCountsAndOnlyWhileItLives() {
    let links: [(String, String)] = [("api.test", "a.cdn"), ("other.test", "stray.cdn"), ("a.cdn", "b.cdn")]
    let names: ResolvedNames = having(links.map { DNSRecord(name($0), .alias(name($1)), timeToLive: 300) })
    #expect(names.aliases(of: name("B.cdn"), now: at(299)) == ["api.test"])
    #expect(names.aliases(of: name("b.cdn"), now: at(310)).isEmpty)
    #expect(names.aliases(of: name("stray.cdn"), now: start).isEmpty)
  }

  @Test func anotherProcessKeepsAnAliasForTheRestOfItsLife() {
    let earlier: ResolvedNames = having([DNSRecord(name("api.test"), .alias(name("a.cdn")), timeToLive: 300)])
    var next: ResolvedNames = .init()
    next.restore(earlier.allAliases(now: at(100)), now: at(1000))

    #expect(next.aliases(of: name("a.cdn"), now: at(1200)) == ["api.test"])
    #expect(next.aliases(of: name("a.cdn"), now: at(1210)).isEmpty)
    #expect(earlier.allAliases(now: at(310)).isEmpty)
  }
}
