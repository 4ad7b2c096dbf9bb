import Codec
import Linux
import Model
import TestKit
import Testing
import Transport

@testable import Server

/// Walks the table of RPC methods under the default configuration. Each caller is a real process, which relays the test's bytes.
@Suite(.timeLimit(.minutes(20)), .enabled(if: isRoot, needsRoot)) struct ClosedRPCTests {
  /// Passes connections to one port on to the server's Unix socket, and those to another port on to its TCP port.
  private struct Relay {
    let socketPort: UInt16
    let tcpPort: UInt16

    init() throws {
      socketPort = try FreePorts.next()
      tcpPort = try FreePorts.next()
    }

    func command(to agent: Agent) -> String {
      """
      /usr/bin/python3 -c '
      import asyncio
      async def copy(source, sink):
        try:
          while data := await source.read(65536): sink.write(data)
        finally: sink.close()
      async def listen(port, dial):
        async def serve(source, sink):
          answers, server = await dial()
          await asyncio.gather(copy(source, server), copy(answers, sink), return_exceptions=True)
        await (await asyncio.start_server(serve, "127.0.0.1", port)).serve_forever()
      async def main():
        await asyncio.gather(
          listen(\(socketPort), lambda: asyncio.open_unix_connection(chr(0) + "serai/rpc/\(agent.rpcAddress)")),
          listen(\(tcpPort), lambda: asyncio.open_connection("127.0.0.1", \(agent.rpcPort))))
      asyncio.run(main())'
      """
    }
  }

  @Test func onlyAnOperatorIsServedWithoutACredential() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, settings: "plugin \"raw_exec\" {\n config { enabled = true }\n}")
      try await agent.start()
      let launchers = [
        "operator": "", "user": "setpriv --reuid=4242 --regid=4242 --clear-groups", "container": "unshare --pid --fork",
      ]

      for caller in ["exec", "raw_exec", "user", "container", "operator"] {
        let relay = try Relay()
        let command = relay.command(to: agent)
        if let launcher = launchers[caller] {
          _ = try scratch.launch("/bin/sh", ["-c", "exec \(launcher) \(command)"])
        } else {
          try await agent.submit(caller, shellJob(caller, script: command, driver: caller))
        }

        // Over TCP, everybody is a stranger.
        try await walkTable(at: relay.tcpPort, as: caller, isOperator: false)
        if caller == "operator" {
          try await walkTable(at: relay.socketPort, as: caller, isOperator: true)
        } else {
          for role in [RPCRole.client, .server] {
            let endpoint = try endpoint(role)
            await #expect(throws: RPCError.self, "\(caller)") {
              try await endpoint.connect(to: "127.0.0.1:\(relay.socketPort)")
            }
            await endpoint.close()
          }
        }
      }
    }
  }

  private func walkTable(at port: UInt16, as caller: String, isOperator: Bool) async throws {
    let client = try endpoint(.client)
    let server = try endpoint(.server)
    let asClient = try await eventually("\(caller) relays") { try? await client.connect(to: "127.0.0.1:\(port)") }
    var registration = NodeRegisterRequest(node: Node(), secretID: .random())
    registration.node.id = .random()
    registration.node.name = "new"
    let refusal = await failure(of: ClientRPC.register, Binary.encode(registration), over: asClient)
    #expect(refusal?.code == (isOperator ? nil : .unauthenticated), "\(caller): \(refusal as Any)")

    // Not even an operator acts for a node without its secret.
    let credentials = Binary.encode(NodeCredentials(nodeID: registration.node.id, secretID: .random()))
    for (name, method) in RPCMethod.all where method.caller != .joiningNode {
      let code = await failure(of: name, credentials, over: asClient)?.code
      // For a node that is not registered, the answer may be "not found".
      let isRefused = code == .permissionDenied || method.caller == .node && code == .notFound
      #expect(isRefused, "\(caller), \(name): \(code as Any)")
    }

    // The handshake may end at this side before the server's refusal arrives.
    let asServer = try? await server.connect(to: "127.0.0.1:\(port)")
    #expect(asServer != nil || !isOperator)
    if let asServer {
      let isServed = await failure(of: ServerRPC.probe, over: asServer) == nil
      #expect(isServed == isOperator, "\(caller)")
      for name in RPCMethod.all.keys where !isOperator {
        #expect(await failure(of: name, over: asServer) != nil, "\(caller), \(name)")
      }
    }
    for each in [client, server] { await each.close() }
  }

  private func endpoint(_ role: RPCRole) throws -> RPCEndpoint {
    let configuration = RPCConfiguration(ourselves: RPCPeer(role: role, region: "global", name: "test"))
    return try RPCEndpoint(configuration: configuration) { _ in [] }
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
}
