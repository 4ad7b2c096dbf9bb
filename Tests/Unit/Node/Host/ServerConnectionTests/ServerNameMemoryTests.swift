import Log
import TestKit
import Testing
import Transport

@testable import ServerConnection

@Suite struct ServerNameMemoryTests {
  @Test func aClientChecksNamesWhileItsServersDoAlsoAfterARestart() async throws {
    let folder = try TemporaryFolder()
    var expected = false

    for isRequired in [false, true, true, false, false] {
      let peer = RPCPeer(role: .client, region: "global", name: "test")
      let endpoint = try RPCEndpoint(configuration: RPCConfiguration(ourselves: peer), handler: { $0.body })
      let memory = await ServerNameMemory(stateDirectory: folder.path, endpoint: endpoint, log: .silent)
      #expect(endpoint.requiresServerNames == expected)

      await memory.follow(isRequired: isRequired)
      #expect(endpoint.requiresServerNames == isRequired)
      expected = isRequired
      await endpoint.close()
    }
  }
}
