import Codec
import Testing

@testable import ClusterTrust

@Suite struct JoinTokenTests {
  private let ca: ClusterCA
  private let secret: Identifier = Identifier(high: 1, low: 2)

  init() throws { ca = try ClusterCA.generate() }

  private func token(_ role: JoinToken.Role, pool: String = "gpu") throws -> JoinToken {
    var fields = JoinToken.Fields()
    fields.nodePool = pool
    fields.servers = ["10.0.0.1:4647"]
    return try JoinToken(role, fields, nodeSecret: role == .pass ? secret : .none, signedBy: ca)
  }

  @Test func aTokenSurvivesLineBreaksAndOnlyItsCAAcceptsIt() throws {
    let text = try token(.client).text
    let read = try #require(JoinToken(text.prefix(70) + "\n  " + text.dropFirst(70) + "\n"))
    #expect(read.role == .client && read.fields.nodePool == "gpu" && read.fields.servers == ["10.0.0.1:4647"])
    #expect(read.isSigned(by: try ClusterCA(key: ca.key)))
    #expect(!read.isSigned(by: try ClusterCA.generate()))
  }

  @Test func aTokenThatIsCutShortIsNone() throws {
    let text = try token(.server).text
    #expect((0..<text.count).allSatisfy { JoinToken(String(text.prefix($0))) == nil })
  }

  @Test func aTokenWithAWrongCharacterIsNone() throws {
    let characters = Array(try token(.client).text)
    #expect(JoinToken(String(characters)) != nil)
    for place in characters.indices {
      var mistyped = characters
      mistyped[place] = characters[place] == "A" ? "B" : "A"
      #expect(JoinToken(String(mistyped)) == nil, "at \(place)")
    }
  }

  @Test func otherFieldsDoNotGoWithTheCode() throws {
    let client = try token(.client).text.split(separator: ".")
    let server = try token(.server).text.split(separator: ".")
    let body = [client[0], server[1], client[2]].joined(separator: ".")
    let mixed = try #require(JoinToken("\(body).\(JoinToken.checksum(of: body))"))
    #expect(mixed.role == .server && !mixed.isSigned(by: ca))
  }

  @Test func aPassNeedsItsNodesSecret() throws {
    let pass = try token(.pass)
    #expect(pass.isSigned(by: ca, nodeSecret: secret))
    #expect(!pass.isSigned(by: ca, nodeSecret: Identifier(high: 1, low: 3)) && !pass.isSigned(by: ca))
  }
}
