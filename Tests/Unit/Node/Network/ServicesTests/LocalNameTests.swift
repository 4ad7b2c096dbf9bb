import DNS
import Testing

@testable import Services

@Suite struct LocalNameTests {
  /// Nil if the query is forwarded.
  private func response(for name: String, _ type: DNSType) throws -> DNSMessage? {
    let responder = DNSResponder(catalog: nil, isOnHost: false, localNames: ["db": "127.77.0.1"])
    var query = DNSMessage()
    query.questions = [DNSQuestion(try #require(DNSName(name)), type)]

    guard case .ready(let bytes) = responder.reply(to: query.encoded(), isStream: false) else { return nil }
    return try DNSMessage(parsing: bytes)
  }

  @Test func aGroupsNameHasItsAddressAndNoOtherRecord() throws {
    #expect(try response(for: "DB", .a)?.answers.map(\.content) == [.address([127, 77, 0, 1])])

    let other = try #require(try response(for: "db", .aaaa))
    #expect(other.answers.isEmpty && other.code == DNSMessage.Code.noError.rawValue)
  }

  @Test(arguments: ["cache", "db.example.com"]) func otherNamesAreForwarded(name: String) throws {
    #expect(try response(for: name, .a) == nil)
  }
}
