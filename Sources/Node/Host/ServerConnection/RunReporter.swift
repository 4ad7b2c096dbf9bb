internal import Async
package import Log
package import Model

/// Sends run records to the servers, apart from the allocation updates, which must never wait for them.
///
/// Records wait in memory while no server takes them.
package actor RunReporter {
  private let servers: ServerLink
  private let log: Logger
  private var waiting: [TaskRun] = []
  private var waitingBytes: Int = 0
  private var sender: Task<Void, Never>?
  private var isClosed: Bool = false

  /// Beyond this the oldest records are dropped.
  private static let mostWaitingBytes: Int = 8 << 20
  private static let batchBytes: Int = 256 << 10
  /// Lets the ends of many short tasks share one log entry.
  private static let batchInterval: Duration = .milliseconds(50)

  package init(servers: ServerLink, log: Logger) {
    self.servers = servers

    self.log = log
  }

  package func report(_ run: TaskRun) {
    guard !isClosed else { return }
    waiting.append(run)
    waitingBytes += run.size
    while waitingBytes > Self.mostWaitingBytes { waitingBytes -= waiting.removeFirst().size }
    if sender == nil { sender = Task { await sendAll() } }
  }

  /// Gives what waits one more second, then stops.
  package func close() async {
    isClosed = true
    // Awaiting the sender could take as long as the servers are away.
    _ = await waitUntil(within: .seconds(1), every: .milliseconds(10)) { sender == nil }
    sender?.cancel()
  }

  private func sendAll() async {
    defer { sender = nil }
    var batch: [TaskRun] = []
    var backoff: Backoff = Backoff(first: .milliseconds(200), limit: .seconds(10))
    while !batch.isEmpty || !waiting.isEmpty {
      if batch.isEmpty { batch = takeBatch() }
      if await send(batch) {
        batch = []
        backoff.reset()
      }
      // The pause collects records into one write, and grows after failures.
      guard await sleep(for: batch.isEmpty ? Self.batchInterval : backoff.next()) else { return }
    }
  }

  private func takeBatch() -> [TaskRun] {
    var bytes: Int = 0
    let batch: [TaskRun] = Array(
      waiting.prefix { run in
        guard bytes < Self.batchBytes else { return false }
        bytes += run.size
        return true
      })
    waiting.removeFirst(batch.count)
    waitingBytes -= bytes
    return batch
  }

  private func send(_ runs: [TaskRun]) async -> Bool {
    var request = NodeRecordRunsRequest()
    (request.nodeID, request.secretID) = servers.credentials
    request.runs = runs
    do {
      let _: NodeRecordRunsResponse = try await servers.blockingCall(
        ClientRPC.recordRuns, request, timeout: ServerLink.callTimeout)
      return true
    } catch {
      log.debug("failed to send run records, will retry", ["error": "\(error)"])
      return false
    }
  }
}
