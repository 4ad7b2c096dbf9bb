internal import Async
internal import Codec
internal import Log
internal import Model
internal import State
internal import Transport

/// The streams on which this server's clients follow the catalog: the shell around `CatalogHub`.
final class CatalogStreams: Subsystem {
  private struct Contents {
    var hub: CatalogHub = CatalogHub()
    /// One for each node.
    var outboxes: [Identifier: CatalogOutbox] = [:]
    var servers: [ServerMember] = []
  }

  let base: ServerBase
  /// Only the pool's thread uses it.
  private let contents: Exclusive<Contents> = Exclusive(Contents())
  private let pool: BlockingPool = BlockingPool(named: "catalog", threads: 1)

  init(base: ServerBase) { self.base = base }

  /// Hands on changes until the task is cancelled.
  func run() async {
    let arrival: Signal = core.catalogNews.arrival
    while true {
      let mark: Signal.Mark = arrival.mark
      await update(for: nil) { _, _ in }

      // Changes that come in quick succession share a batch.
      guard await sleep(for: .milliseconds(5)) else { return }
      await arrival.wait(after: mark)
    }
  }

  func serve(_ request: RPCRequest, _ stream: RPCStream) async throws {
    let node: Identifier = (try request.decoded() as NodeCatalogRequest).nodeID
    // The client may know more than this server, from another one.
    do throws(ServerError) { try await confirmRead(isConsistent: false) } catch { throw RPCError(error) }
    let outbox: CatalogOutbox = CatalogOutbox(stream)
    let earlier = await update(for: node) { contents, _ in
      contents.hub.remove(node)
      return contents.outboxes.updateValue(outbox, forKey: node)
    }
    earlier?.stream.cancel(RPCError(.cancelled, "the node has opened another stream"))

    do { try await takeInterests(of: node, outbox) } catch {
      stream.cancel(error as? RPCError ?? RPCError(.invalid, "\(request.method): \(error)"))
    }
    await update(for: node) { contents, _ in
      guard contents.outboxes[node] === outbox else { return }
      contents.outboxes[node] = nil
      contents.hub.remove(node)
    }
  }

  private func takeInterests(of node: Identifier, _ outbox: CatalogOutbox) async throws {
    var frames: ClientRPC.FrameReader = ClientRPC.FrameReader(maximumBytes: 1 << 20)
    while let bytes = try await outbox.stream.read() {
      frames.append(bytes)
      while let interest = try frames.next(CatalogInterest.self) {
        await update(for: node) { contents, source in
          if contents.outboxes[node] === outbox { contents.hub.take(interest, of: node, from: source) }
        }
        await outbox.waitUntilTaken()
      }
    }
  }

  /// Brings the hub up to date, makes a change, and sends what comes of both.
  /// - Parameter asking: the only node that gets its batch now; nil for all. Nodes ask so often in a busy cluster that the
  ///   others would get a batch for every log entry.
  private func update<Value: Sendable>(
    for asking: Identifier?, _ change: @escaping @Sendable (inout Contents, CatalogSource) -> Value
  ) async -> Value {
    await pool.run { [self] in
      contents.use { contents in
        let news: CatalogNews.Contents = core.catalogNews.take()
        if news.haveServersChanged { contents.servers = aliveServers }
        let source: CatalogSource = CatalogSource(
          state: news.state.value, servers: contents.servers, enforcesACLs: configuration.acl.isEnabled)
        if news.isReplaced {
          contents.hub.advance(to: source)
        } else if let before = news.before {
          contents.hub.advance(by: news.changes, from: before.value, to: source)
        }
        if news.haveServersChanged { contents.hub.refresh(CatalogTopic(.servers), from: source) }
        let result = change(&contents, source)
        for (node, batch) in contents.hub.takeBatches(at: source.state.index, of: asking) {
          guard let outbox = contents.outboxes[node] else { continue }
          if source.state.node(node) == nil {
            outbox.stream.cancel(RPCError(.notFound, "node \(node) is not registered"))
          } else if !outbox.send(batch) {
            logger.warn("a client reads the catalog too slowly and has to start again", ["node_id": "\(node)"])
            outbox.stream.cancel(RPCError(.resourceExhausted, "this client has fallen too far behind"))
          }
        }
        return result
      }
    }
  }

  /// Those of this region, with this one, by name.
  private var aliveServers: [ServerMember] {
    var own: ServerMember = ServerMember(
      id: id, name: configuration.name, region: configuration.region, datacenter: configuration.datacenter,
      rpcAddress: configuration.advertisedRPCAddress, expect: 0, version: "", status: .alive)
    own.listeners = configuration.listeners
    return ([own] + links.aliveMembers).sorted { $0.name < $1.name }
  }
}
