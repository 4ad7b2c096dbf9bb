import Codec
import Model
import Testing

@Suite struct ServiceTests {
  private static func registrations(_ ids: some Sequence<Int>) -> [ServiceRegistration] {
    ids.map { id in
      var registration = ServiceRegistration()
      registration.id = "service-\(id)"
      return registration
    }
  }

  /// An instance that goes takes only those along that had it, and each finds one new one.
  @Test func aChoiceStaysWhenOthersComeAndGo() {
    let all = Self.registrations(0..<20)
    var changed = 0
    for client in 0..<200 {
      let before = all.chosen(3, by: "client-\(client)").map(\.id)
      #expect(before.count == 3 && before == all.reversed().chosen(3, by: "client-\(client)").map(\.id))
      let after = Self.registrations((0..<20).filter { $0 != 7 }).chosen(3, by: "client-\(client)").map(\.id)
      #expect(before.filter { $0 != "service-7" }.allSatisfy(after.contains))
      if before.contains("service-7") { changed += 1 }
    }
    // Three of twenty for each of 200: thirty, more or less.
    #expect((10...60).contains(changed))
    #expect(all.chosen(50, by: "a").count == 20 && all.chosen(-1, by: "a").isEmpty)
  }

  @Test(arguments: [
    ("web", true), ("Web-2", true), (String(repeating: "a", count: 63), true),
    (String(repeating: "a", count: 64), false),
    ("", false), ("-a", false), ("a-", false), ("a_b", false), ("a.b", false), ("${x}", false),
  ])
  func namesAreLabelsOfDNS(_ name: String, _ isValid: Bool) { #expect(Service.isValidName(name) == isValid) }
}
