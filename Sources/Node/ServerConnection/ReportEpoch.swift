package import Log
package import Storage

/// Counts the starts of a node's agent, for `ReportNumbering`.
package enum ReportEpoch {
  private static let key: String = "report-epoch"

  /// Stores the next epoch and returns it. A full disk must not keep the agent from its tasks, so a failure is only logged.
  package static func next(in store: ClientStore, log: Logger) async -> UInt32 {
    var epoch: UInt32 = 0
    do {
      let stored: [UInt8] = try await store.value(.node, key: key) ?? []
      epoch = (UInt32(String(decoding: stored, as: UTF8.self)) ?? 0) &+ 1
      try await store.write([.put(.node, key: key, Array(String(epoch).utf8))])
    } catch {
      log.warn("failed to store the epoch of this agent's reports, continuing", ["error": "\(error)"])
    }
    return epoch
  }
}
