import DNS
import Testing

@Suite struct DNSMessageTests {
  private static let header: [UInt8] = [0x12, 0x34, 0x01, 0x20, 0, 1, 0, 0, 0, 0, 0, 0]

  private func query(edns size: UInt8? = nil) throws -> DNSMessage {
    var bytes = Self.header + [3] + Array("WeB".utf8) + [6] + Array("consul".utf8) + [0, 0, 33, 0, 1]
    if let size {
      bytes[11] = 1
      bytes += [0, 0, 41, size, 0, 0, 0, 0, 0, 0, 0]
    }
    return try DNSMessage(parsing: bytes)
  }

  @Test func aQueryIsRead() throws {
    let query = try query()
    #expect(query.id == 0x1234 && query.flags.contains(.recursionDesired) && !query.flags.contains(.response))
    #expect(query.questions == [DNSQuestion(DNSName("web.consul")!, .srv)])
    #expect(query.questions[0].name.description == "WeB.consul.", "resolvers check that the case comes back")
    #expect(try [nil, 1, 4, 16].map { try self.query(edns: $0).datagramLimit } == [512, 512, 1024, 1232])
  }

  @Test func namesAreCompressedExceptTheTargetOfAService() throws {
    var response = try query().response(.noError)
    let (name, target) = (response.questions[0].name, DNSName("a.consul")!)
    response.answers = [DNSRecord(name, .service(priority: 1, weight: 2, port: 80, target: target))]
    response.additionals = [DNSRecord(target, .address([10, 0, 0, 1]), timeToLive: 7)]
    let service: [UInt8] = [0xC0, 12, 0, 33, 0, 1, 0, 0, 0, 0, 0, 16, 0, 1, 0, 2, 0, 80, 1, 97, 6]
    let address: [UInt8] = [0, 0xC0, 46, 0, 1, 0, 1, 0, 0, 0, 7, 0, 4, 10, 0, 0, 1]
    let bytes = response.encoded()
    #expect(Array(bytes.prefix(12)) == [0x12, 0x34, 0x81, 0, 0, 1, 0, 1, 0, 0, 0, 1])
    #expect(Array(bytes.dropFirst(28)) == service + Array("consul".utf8) + address)
    #expect(try DNSMessage(parsing: bytes) == response)
  }

  @Test func whatDoesNotFitIsLeftOutAndOnlyMissingAnswersAreFlagged() throws {
    var response = try query(edns: 2).response(.noError)
    let records = (0..<100).map { DNSRecord(response.questions[0].name, .address([10, 0, 0, UInt8($0)])) }
    response.answers = records
    var cut = try DNSMessage(parsing: response.encoded(limit: 512))
    #expect(cut.flags.contains(.truncated) && cut.answers == Array(records.prefix(29)))
    #expect(cut.additionals.map(\.type) == [.opt])
    (response.answers, response.additionals) = ([records[0]], records)
    cut = try DNSMessage(parsing: response.encoded(limit: 512))
    #expect(!cut.flags.contains(.truncated) && cut.additionals.count == 29)
  }

  @Test(
    arguments: [
      [], [3, 97], [0xC0, 12, 0, 1, 0, 1], [1, 97, 0xC0, 12, 0, 1, 0, 1], [0xC0, 200, 0, 1, 0, 1],
      [0x41, 0, 0, 1, 0, 1],
      [0, 0, 1], Array(repeating: [1, 97], count: 128).flatMap { $0 } + [0, 0, 1, 0, 1],
    ] as [[UInt8]])
  func aBrokenQuestionIsRefused(_ question: [UInt8]) {
    #expect(throws: DNSError.self) { try DNSMessage(parsing: Self.header + question) }
  }

  @Test(arguments: ["a..b", ".a", String(repeating: "a", count: 64)]) func textThatIsNoNameIsRefused(_ text: String) {
    #expect(DNSName(text) == nil)
  }
}
