import Linux
import TestKit
import Testing

@testable import Isolation

struct CloudMetadataTests {
  @Test func onlyUserDataWithATokenIsSecret() throws {
    let folder = try TemporaryFolder()
    let path = folder.path + "/user-data.txt"
    func isSecret(_ text: String) throws -> Bool {
      try Files.replace(path, with: Array(text.utf8))
      return CloudMetadata.hasJoinToken(in: [folder.path + "/missing", path])
    }

    let token = "serai1." + String(repeating: "A", count: 500) + ".code.sum"
    #expect(try isSecret("runcmd:\n  - echo '\(token)' | serai setup join -\n"))
    #expect(try !isSecret("hostname: serai1.example.com\n"))
  }
}
