public import Codec
internal import Locks
internal import Model
internal import State
public import Transport

/// The client of a node, as the server that it is connected to knows it.
struct ConnectedClient: Sendable {
  /// The one that it opened.
  let connection: RPCConnection
  /// Its start (`NodeRegisterRequest.process`); `none` where it has not told.
  var process: Identifier
}

/// The connections that clients have opened, and the ways to those of other servers.
public final class ConnectedClients: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  private let clients: Mutex<[Identifier: ConnectedClient]> = Mutex([:])

  init(base: ServerBase) { self.base = base }

  /// Remembers over which connection a node can be reached.
  /// - Parameter process: nil where the request does not tell.
  func remember(_ connection: RPCConnection, for node: Identifier, process: Identifier? = nil) {
    // The node has shown its secret on this connection; forwarded API requests rely on that.
    connection.tag = node
    connection.markProven()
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
    guard let node = reader.node(id)?.value, node.status == .ready else { return }

    // The original's agent may be restarting, while its tasks run.
    if registration.node.isOnAnotherMachine(than: node) {
      throw RPCError(
        .permissionDenied,
        "node \(id) is ready as \"\(node.name)\" at \(node.httpAddr): this client has a copy of its identity. If the "
          + "machine has only changed its address, wait: it is admitted when the node is down")
    }

    if process.isNone { return }
    var isThere = await hasClient(id, besides: process)
    if !isThere { isThere = await connection(toServerOf: id, besides: process) != nil }
    guard isThere else { return }
    throw RPCError(
      .permissionDenied,
      "node \(id) is already connected as \"\(node.name)\" at \(node.httpAddr): this client has a copy of "
        + "its identity")
  }

  /// Whether another process than the given one is a node's client, connected here, and answers.
  private func hasClient(_ node: Identifier, besides process: Identifier) async -> Bool {
    guard let client = clients.withLock({ $0[node] }), !client.process.isNone, client.process != process else {
      return false
    }
    do throws(RPCError) {
      // A host without power leaves its connections open.
      _ = try await client.connection.call(method: ClientRPC.ping, body: [], timeout: .seconds(1))
      return true
    } catch {
      // The method has no handler: any answer shows that the client is there.
      return error.code == .unimplemented
    }
  }

  /// The connection of a server that a node's client is connected to; nil when none of those that answer is.
  /// - Parameter process: only a client counts that is another process than this one; `none` for any client.
  public func connection(toServerOf node: Identifier, besides process: Identifier = .none) async -> RPCConnection? {
    let body = Array((process.isNone ? "\(node)" : "\(node) \(process)").utf8)
    let requestTimeout = Duration.seconds(2)
    // A client that registers waits for this, maybe because the server it had stands still. One that does not first has to ask
    // its client, which may be far away.
    let sign = process.isNone ? requestTimeout : .milliseconds(150)
    return await withTaskGroup(of: RPCConnection?.self) { group in
      for peer in raftStatus.peers where peer.id != id {
        group.addTask { [links] in
          guard
            let connection = try? await links.connection(
              to: peer.serverID, timeout: min(sign, PeerLinks.connectTimeout)),
            (try? await connection.call(method: ServerRPC.probe, body: [], timeout: sign)) != nil,
            let answer = try? await connection.call(method: ServerRPC.hasNode, body: body, timeout: requestTimeout)
          else { return nil }
          return answer == [1] ? connection : nil
        }
      }
      for await found in group {
        if let found {
          group.cancelAll()
          return found
        }
      }
      return nil
    }
  }

  func answerHasNode(_ request: RPCRequest) async -> [UInt8] {
    let words = String(decoding: request.body, as: UTF8.self).split(separator: " ").map { Identifier($0) ?? .none }
    let node = words.first ?? .none
    if words.count > 1 { return [await hasClient(node, besides: words[1]) ? 1 : 0] }
    return [connection(toNode: node) == nil ? 0 : 1]
  }
}
