public import Codec
internal import Model
internal import State
internal import Synchronization
public import Transport

/// The client of a node, as the server that it is connected to knows it.
struct ConnectedClient: Sendable {
  /// The one that it opened.
  let connection: RPCConnection
  /// Its start (`NodeRegisterRequest.process`); `none` where it has not told.
  var process: Identifier
}

extension Server {
  /// Remembers over which connection a node can be reached.
  /// - Parameter process: nil where the request does not tell.
  func remember(_ connection: RPCConnection, for node: Identifier, process: Identifier? = nil) {
    // The node has shown its secret on this connection; forwarded API requests rely on that.
    connection.tag = node
    let isNew = clients.withLock { known in
      let isNew = known[node]?.connection !== connection
      if isNew { known[node] = ConnectedClient(connection: connection, process: .none) }
      if let process { known[node]?.process = process }
      return isNew
    }
    guard isNew else { return }
    connection.onClose { [weak self] _ in
      self?.clients.withLock { known in if known[node]?.connection === connection { known[node] = nil } }
    }
  }

  /// The connection that a node's client opened, to call it back over; nil when it has none.
  public func connection(toNode node: Identifier) -> RPCConnection? { clients.withLock { $0[node]?.connection } }

  /// Refuses a client that comes with the identity of another one that is there, as the copy of a data directory or of a
  /// whole machine does: both would run what is placed on the node.
  func refuseCopy(_ registration: NodeRegisterRequest) async throws(RPCError) {
    let (id, process) = (registration.node.id, registration.process)
    guard !process.isNone, let node = reader.node(id)?.value, node.status == .ready else { return }
    var isThere = await hasClient(id, besides: process)
    if !isThere { isThere = await connection(toServerOf: id, besides: process) != nil }
    guard isThere else { return }
    throw RPCError(
      .permissionDenied,
      "node \(id) is already connected as \"\(node.name)\" at \(node.httpAddr): this client has a copy of "
        + "its identity")
  }

  /// Whether another process than the given one is a node's client, connected here, and answers.
  func hasClient(_ node: Identifier, besides process: Identifier) async -> Bool {
    guard let client = clients.withLock({ $0[node] }), !client.process.isNone, client.process != process else {
      return false
    }
    do throws(RPCError) {
      // A host without power leaves its connections open.
      _ = try await client.connection.call(method: ClientRPC.ping, body: [], timeout: .seconds(1))
      return true
    } catch {
      return error.code == .unimplemented
    }
  }
}
