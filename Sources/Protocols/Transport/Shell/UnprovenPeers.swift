internal import Locks

/// Bounds what an endpoint holds for peers that have proved nothing: those that connect without a certificate, until the application calls
/// `RPCConnection.markProven`.
///
/// A newcomer is never refused, since stalled messages could then lock everybody out. Room is made at the cost of the address that
/// holds the most. Peers that say they are servers have a budget of their own, so that no other peer can cut servers apart.
final class UnprovenPeers: Sendable {
  /// What each connection may hold beside the budget: about one frame.
  static let bytesEach: Int = 64 << 10

  private let budget: Int
  /// The connections that held more than `bytesEach` when they were last looked at.
  private let holders: Mutex<[ObjectIdentifier: RPCConnection]> = Mutex([:])

  init(budget: Int) { self.budget = budget }

  /// Closes connections, perhaps this one, until the rest are within the budget. Call it when more is held for `connection`.
  func makeRoom(for connection: RPCConnection) {
    guard connection.unprovenBytes > Self.bytesEach else { return }
    holders.withLock { $0[ObjectIdentifier(connection)] = connection }
    while let largest = takeLargestIfOverBudget() {
      largest.close(
        RPCError(
          .resourceExhausted,
          "the messages of peers without a certificate or a node's secret may have \(budget) bytes together: try again")
      )
    }
  }

  func forget(_ connection: RPCConnection) { holders.withLock { $0[ObjectIdentifier(connection)] = nil } }

  private func takeLargestIfOverBudget() -> RPCConnection? {
    holders.withLock { holders in
      var byHost: [String: Int] = [:]
      for (key, connection) in holders {
        let bytes: Int = connection.unprovenBytes - Self.bytesEach
        if bytes > 0 { byHost[connection.remoteHost, default: 0] += bytes } else { holders[key] = nil }
      }
      guard byHost.values.reduce(0, +) > budget, let host = byHost.max(by: { $0.value < $1.value })?.key else {
        return nil
      }
      let largest: RPCConnection? = holders.values.filter { $0.remoteHost == host }
        .max { $0.unprovenBytes < $1.unprovenBytes }
      return largest.flatMap { holders.removeValue(forKey: ObjectIdentifier($0)) }
    }
  }
}

extension RPCConnection {
  /// Says that the peer has shown a secret. What is held for it no longer counts against the budget of `RPCLimits.unprovenBytes`.
  public func markProven() { isUnproven.store(false, ordering: .relaxed) }

  /// What is held for the peer, if that counts against a budget.
  var unprovenBytes: Int {
    isUnproven.load(ordering: .relaxed)
      ? bytesInCore.load(ordering: .relaxed) + bytesInHandlers.load(ordering: .relaxed) : 0
  }
}
