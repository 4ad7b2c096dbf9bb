internal import Async
internal import ClientConfig
internal import Log
internal import Model
internal import ServerConnection

extension Client {
  /// How long no server may answer before the drain is given up.
  private static let drainTimeout = Duration.seconds(30)
  /// Between two questions whether the drain is done.
  private static let drainPause = Duration.milliseconds(500)

  /// Empties the node as `drain_on_shutdown` says. Returns when that is done, or when no server can do it; at once
  /// where nothing is to be drained. The node takes no new allocations until the next agent calls `reopen`.
  ///
  /// The servers keep to the deadline. What they stop then needs this agent until it has ended, however long its job
  /// gives it for that.
  public func leave() async {
    guard let drain = configuration.drainOnShutdown, !configuration.isDevelopment, let servers else { return }
    reopening?.cancel()
    await reopening?.value

    var request = NodeDrainRequest(nodeID: identity.id, secretID: identity.secretID, drainSpec: drain)
    log.info("draining this node before the agent ends")
    var end = ContinuousClock.now + Self.drainTimeout
    while ContinuousClock.now < end {
      do {
        let connection = try await servers.connection(timeout: ServerLink.callTimeout)
        let answer: NodeDrainResponse = try await ServerLink.call(ClientRPC.drain, request, over: connection)
        if answer.isDrained { return log.info("this node is drained") }
        request.drainSpec = nil
        end = ContinuousClock.now + Self.drainTimeout
      } catch {
        log.warn("failed to ask the servers to drain this node, trying again", ["error": "\(error)"])
      }
      // Servers answer at once how far it is, and don't say by themselves when it is done.
      guard await sleep(for: Self.drainPause) else { return }
    }
    log.error("failed to drain this node: its remaining tasks keep running")
  }

  /// Tells the servers that the agent is back, so that they undo the drain of its shutdown. They know whether an operator wants
  /// the node closed.
  func reopen() async {
    guard configuration.drainOnShutdown != nil, let servers else { return }

    var request = NodeDrainRequest(nodeID: identity.id, secretID: identity.secretID, drainSpec: nil)
    request.hasReturned = true
    var backoff = Backoff(first: Self.drainPause, limit: Self.drainTimeout)
    repeat {
      do {
        let connection = try await servers.connection(timeout: ServerLink.callTimeout)
        let _: NodeDrainResponse = try await ServerLink.call(ClientRPC.drain, request, over: connection)
        return
      } catch {
        log.debug("failed to ask the servers to reopen this node, trying again", ["error": "\(error)"])
      }
    } while await sleep(for: backoff.next())
  }
}
