internal import Linux
package import Log
package import Storage

/// Counts the starts of a node's agent, for `ReportNumbering`.
package enum ReportEpoch {
  private static let key: String = "report-epoch"
  private static let bootKey: String = "boot-epoch"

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

  /// The epoch of the first agent since the host has booted; nil if that cannot be known.
  /// - Parameter epoch: this agent's.
  package static func ofBoot(_ epoch: UInt32, in store: ClientStore, log: Logger) async -> UInt32? {
    do {
      let bootID: String = try Proc.bootID()
      let stored: [UInt8] = try await store.value(.node, key: bootKey) ?? []
      let fields: [Substring] = String(decoding: stored, as: UTF8.self).split(separator: " ")
      if fields.count == 2, fields[0] == bootID { return UInt32(fields[1]) }

      // Without a record, the tasks of an earlier agent may still run.
      let first: UInt32 = fields.isEmpty ? 0 : epoch
      try await store.write([.put(.node, key: bootKey, Array("\(bootID) \(first)".utf8))])
      return first
    } catch {
      log.warn("failed to record the host's boot, continuing", ["error": "\(error)"])
      return nil
    }
  }
}
