public import Codec
public import Model
public import Transport

/// A server's call to a client, on its way through the server that the client is connected to.
struct RelayedNodeCall: Record {
  var node: Identifier = .none
  var method: String = ""
  var body: Blob = Blob([])
  var timeoutSeconds: Int = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Node", &node)
    v.field(2, "Method", &method)
    v.field(3, "Body", &body)
    v.field(4, "TimeoutSeconds", &timeoutSeconds)
  }
}

extension ConnectedClients {
  /// Calls a method of a node's client, whichever server it is connected to.
  /// - Throws: `.unavailable` if it is connected to none.
  func call<Request: Record, Response: Record>(
    node: Identifier, _ method: String, _ request: Request, timeout: Duration
  ) async throws(RPCError) -> Response {
    var call = RelayedNodeCall()
    (call.node, call.method, call.body) = (node, method, Blob(Binary.encode(request)))
    call.timeoutSeconds = Int(timeout.components.seconds)
    let answer: [UInt8]
    if connection(toNode: node) == nil, let other = await connection(toServerOf: node) {
      answer = try await other.call(method: ServerRPC.relayNodeCall, body: Binary.encode(call), timeout: timeout)
    } else {
      answer = try await relay(call)
    }
    do throws(CodecError) {
      return try Binary.decode(Response.self, fromPeer: answer)
    } catch {
      throw RPCError(.invalid, "failed to read the answer of node \(node) to \(method): \(error)")
    }
  }

  /// Makes the call to a client that is connected to this server.
  func relay(_ call: RelayedNodeCall) async throws(RPCError) -> [UInt8] {
    guard let client = connection(toNode: call.node) else {
      throw RPCError(.unavailable, "node \(call.node) is not connected")
    }
    let timeout: Duration = .seconds(min(max(call.timeoutSeconds, 1), 3600))
    return try await client.call(method: call.method, body: call.body.bytes, timeout: timeout)
  }

  /// Has a node measure some of its allocations, which takes a second.
  public func usage(of allocations: [Identifier], on node: Identifier) async throws(RPCError) -> [AllocationUsage] {
    var request: AllocationUsageRequest = AllocationUsageRequest()
    request.allocations = allocations
    let response: AllocationUsageResponse = try await call(
      node: node, AllocationUsageRequest.method, request, timeout: .seconds(10))
    return response.usage
  }
}
