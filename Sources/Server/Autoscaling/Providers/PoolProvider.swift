internal import Autoscaler

/// Starts and terminates the machines of pools. A call may be repeated, also by another server.
protocol PoolProvider: Sendable {
  func describe(_ pool: Pool) async throws -> PoolStatus
  func grow(_ pool: Pool, to count: Int) async throws
  /// Terminates the machine without a replacement.
  func terminate(_ instance: String, in pool: Pool) async throws
}
