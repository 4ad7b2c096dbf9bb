internal import Async
internal import Codec
internal import Linux
internal import Locks
internal import Log
internal import Model
internal import ServerConnection
internal import Transfer
internal import Transport
internal import Workload

/// The copying of one phase of a move, on its target. It outlasts the calls that ask for it, and a change of leader.
final class VolumeCopy: Sendable {
  /// The receipt of the last pass.
  typealias Outcome = Result<TreeReceiver.Receipt?, ClientError>

  private static let mostPasses: Int = 8
  private static let fewBytes: Int64 = 16 << 20

  let request: HostVolumeDataRequest
  private let isSized: Bool
  private let result: Mutex<Outcome?> = .init(nil)
  private let ended: Signal = .init()
  private let task: Mutex<Task<Void, Never>?> = .init(nil)

  /// - Parameters:
  ///   - isSized: the copy lies on a disk of an enforced size, and so cannot fill the node's.
  ///   - receipt: of the phase before.
  init(
    _ request: HostVolumeDataRequest, into path: String, isSized: Bool, after receipt: TreeReceiver.Receipt?,
    servers: ServerLink,
    log: Logger
  ) {
    self.request = request
    self.isSized = isSized

    let started: Task<Void, Never> = Task {
      let outcome: Outcome
      do throws(ClientError) {
        outcome = .success(
          try await transferring { try await self.run(into: path, after: receipt, servers: servers, log: log) })
      } catch {
        outcome = .failure(error)
      }
      self.result.withLock { $0 = outcome }
      self.ended.notify()
    }
    task.withLock { $0 = started }
  }

  /// Nil while it is still copying.
  func outcome(within limit: Duration) async -> Outcome? {
    await ended.wait(for: limit) { result.withLock { $0 != nil } }
    return result.withLock { $0 }
  }

  /// Returns when it writes no more.
  func stop() async {
    let running: Task<Void, Never>? = task.withLock { $0 }
    running?.cancel()
    await running?.value
  }

  /// While the tasks run, the copy is repeated as long as that leaves clearly less for their downtime.
  static func isWorthRepeating(after copiedBytes: [Int64]) -> Bool {
    guard let last = copiedBytes.last, last >= fewBytes, copiedBytes.count < mostPasses else { return false }

    // The first pass may have resumed a copy, so it says nothing about the rate of change.
    guard let before = copiedBytes.dropFirst().dropLast().last else { return true }
    return last < before - before / 4
  }

  private func run(into path: String, after first: TreeReceiver.Receipt?, servers: ServerLink, log: Logger)
    async throws -> TreeReceiver.Receipt?
  {
    let tree: FileTree = .init(volume: try .open(path, .directory))
    var receipt: TreeReceiver.Receipt? = first
    var copiedBytes: [Int64] = []

    repeat {
      let start: ContinuousClock.Instant = .now
      let connection: RPCConnection = try await servers.connection(timeout: .seconds(30))
      let stream: RPCStream = try await connection.openStream(
        method: HostVolumeDataRequest.method, body: Binary.encode(request))
      defer { stream.cancel() }

      let channel: any ByteChannel = isSized ? stream : SpaceGuard(stream: stream, path: path)
      let totals: TreeReceiver.Totals = try await TreeReceiver.receive(tree, over: channel, after: receipt)
      receipt = totals.receipt
      copiedBytes.append(totals.copiedBytes)

      log.info(
        "copied a host volume",
        [
          "volume_id": "\(request.volume)", "final": "\(request.isFinal)", "incremental": "\(totals.isIncremental)",
          "read_bytes": "\(totals.storedBytes)",
          "changed_bytes": "\(totals.copiedBytes)", "ms": "\(Int((ContinuousClock.now - start) / .milliseconds(1)))",
        ])
    } while !request.isFinal && Self.isWorthRepeating(after: copiedBytes)

    return receipt
  }
}

/// Ends a copy at the node's headroom. The volume, and the data of the tasks that are here, can grow after the move was planned.
private final class SpaceGuard: ByteChannel, Sendable {
  /// A small part of the headroom.
  private static let bytesBetweenChecks: Int = 2 << 20

  private let stream: any ByteChannel
  private let path: String
  private let uncheckedBytes: Mutex<Int> = .init(0)

  init(stream: any ByteChannel, path: String) {
    self.stream = stream
    self.path = path
  }

  func write(_ bytes: [UInt8]) async throws { try await stream.write(bytes) }

  func read() async throws -> [UInt8]? {
    guard let piece = try await stream.read() else { return nil }

    // Even the smallest piece can take a block.
    let isDue = uncheckedBytes.withLock { bytes in
      bytes += max(piece.count, Int(DiskGeometry.blockBytes))
      if bytes < Self.bytesBetweenChecks { return false }
      bytes = 0
      return true
    }
    guard isDue, DiskSpace.unclaimed(at: path)?.bytes == 0 else { return piece }
    throw ClientError(.invalid, "it has no disk space left for the copy")
  }
}
