import Linux
import Log
import Storage
import TestKit
import Testing
import Transport

@testable import Client
@testable import ClientConfig

@Suite(.timeLimit(.minutes(10))) struct ClientMethodTests {
  /// An agent that is both server and client takes connections from anybody.
  @Test(arguments: [RPCRole.client, .tool]) func onlyAServerCallsAClient(role: RPCRole) async throws {
    let folder = try TemporaryFolder()
    func settings(_ role: RPCRole) -> RPCConfiguration {
      RPCConfiguration(ourselves: RPCPeer(role: role, region: "global", name: "\(role)"))
    }
    let caller = try RPCEndpoint(configuration: settings(role), handler: { _ in [] })
    let store = try ClientStore(owning: try ClientDatabase(opening: folder.path + "/state.db"))
    let client = Client(
      configuration: ClientConfiguration(stateDirectory: folder.path, allocationDirectory: folder.path),
      endpoint: caller,
      store: store, log: .silent)
    let agent = try RPCEndpoint(
      configuration: settings(.server), handler: { try await client.handle($0) ?? [] },
      streamHandler: { _ = try await client.handle($0, $1) })
    let connection = try await caller.connect(to: "127.0.0.1:\(try agent.listen(address: "127.0.0.1", port: 0))")
    #expect(ClientMethod.all.count >= 2)
    for (name, method) in ClientMethod.all {
      let error = await #expect(throws: RPCError.self, "\(name)") {
        switch method.handler {
        case .call: _ = try await connection.call(method: name, body: [], timeout: .seconds(30))
        case .stream: _ = try await connection.openStream(method: name, body: []).read()
        }
      }
      #expect(error?.code == .permissionDenied, "\(name)")
    }
    for endpoint in [caller, agent] { await endpoint.close() }
    await store.close()
  }
}
