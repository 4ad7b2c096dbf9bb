import ClusterTrust
import Codec
import Model
import TestKit
import Testing
import Transport

@testable import Server

/// Walks the table of RPC methods under the default configuration. `ClosedAPITests` shows which processes are operators.
@Suite(.timeLimit(.minutes(10))) struct ClosedRPCTests {
  enum Caller: CaseIterable {
    case stranger
    /// A task or a local user, who finds the server's Unix socket.
    case localProcess
    case `operator`
  }

  private static func configuration(_ role: RPCRole, trustsLocalPeers: Bool) -> RPCConfiguration {
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: role, region: "global", name: "test"))
    configuration.trustsLocalPeer = { _ in trustsLocalPeers }
    return configuration
  }

  /// Nil if the method answers.
  private func failure(of name: String, _ body: [UInt8] = [], over connection: RPCConnection) async -> RPCError? {
    do {
      if case .stream = RPCMethod.all[name]?.handler {
        _ = try await connection.openStream(method: name, body: body).read()
      } else {
        _ = try await connection.call(method: name, body: body, timeout: .seconds(30))
      }
      return nil
    } catch {
      return error as Any as? RPCError
    }
  }

  @Test(arguments: Caller.allCases) func onlyAnOperatorIsServedWithoutACredential(_ caller: Caller) async throws {
    let folder = try TemporaryFolder()
    let files = TrustFiles(folder: folder.path)
    try files.store(try ClusterCA.generate())
    func close(_ endpoint: RPCEndpoint) throws -> ServerGate {
      try ServerGate(files, endpoint: endpoint, isOpen: false, isBlank: true, hadPeers: false) { [] }
    }

    // The server needs a gate before the endpoint that serves it can exist.
    let idle = try RPCEndpoint(configuration: Self.configuration(.server, trustsLocalPeers: false)) { _ in [] }
    let gate = try close(idle)
    let cluster = try await TestServer { $0.gate = gate }
    let endpoint = try RPCEndpoint(
      configuration: Self.configuration(.server, trustsLocalPeers: caller == .operator),
      handler: { try await cluster.server.handle($0) ?? [] }, directHandler: { cluster.server.take($0, $1) },
      streamHandler: { _ = try await cluster.server.handle($0, $1) })
    _ = try close(endpoint)
    let port = try endpoint.listen(address: "127.0.0.1", port: 0)
    try endpoint.listenLocally(as: "127.0.0.1", port: port)

    let callers = try [RPCRole.client, .server].map { role in
      try RPCEndpoint(configuration: Self.configuration(role, trustsLocalPeers: caller != .stranger)) { _ in [] }
    }
    let asClient = try await callers[0].connect(to: "127.0.0.1:\(port)")
    var registration = NodeRegisterRequest(node: Node(), secretID: .random())
    registration.node.id = .random()
    registration.node.name = "new"
    let refusal = await failure(of: ClientRPC.register, Binary.encode(registration), over: asClient)
    #expect(refusal?.code == (caller == .operator ? nil : .unauthenticated))

    // Not even an operator acts for a node without its secret.
    let credentials = Binary.encode(NodeCredentials(nodeID: registration.node.id, secretID: .random()))
    for (name, method) in RPCMethod.all where method.caller != .joiningNode {
      let code = await failure(of: name, credentials, over: asClient)?.code
      // For a node that is not registered, the answer may be "not found".
      #expect(code == .permissionDenied || method.caller == .node && code == .notFound, "\(name): \(code as Any)")
    }

    // The handshake may end at this side before the server's refusal arrives.
    let asServer = try? await callers[1].connect(to: "127.0.0.1:\(port)")
    #expect(asServer != nil || caller != .operator)
    if let asServer {
      let isServed = await failure(of: ServerRPC.probe, over: asServer) == nil
      #expect(isServed == (caller == .operator))
      for name in RPCMethod.all.keys where caller != .operator {
        #expect(await failure(of: name, over: asServer) != nil, "\(name)")
      }
    }

    for each in callers + [endpoint, idle] { await each.close() }
    try await cluster.remove()
  }
}
