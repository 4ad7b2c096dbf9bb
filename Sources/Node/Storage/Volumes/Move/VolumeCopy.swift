internal import Codec
internal import Linux
internal import Locks
internal import Log
internal import Model
internal import ServerConnection
internal import Transfer
internal import Transport
internal import Workload

/// The passes of one phase of a move, a backup or a restore, on the node that receives them.
struct VolumeCopy: Sendable {
  private static let mostPasses: Int = 8
  private static let fewBytes: Int64 = 16 << 20

  let request: HostVolumeDataRequest
  let path: String
  /// Nil if the copy lies on a disk of an enforced size, and so cannot fill the node's.
  let space: SpaceGuard?

  /// While the tasks run, the copy is repeated as long as that leaves clearly less for their downtime.
  static func isWorthRepeating(after copiedBytes: [Int64]) -> Bool {
    guard let last = copiedBytes.last, last >= fewBytes, copiedBytes.count < mostPasses else { return false }

    // The first pass may have resumed a copy, so it says nothing about the rate of change.
    guard let before = copiedBytes.dropFirst().dropLast().last else { return true }
    return last < before - before / 4
  }

  /// Call it inside `transferring`.
  /// - Parameter first: the receipt of the phase before.
  /// - Returns: the receipt of the last pass.
  func run(after first: TreeReceiver.Receipt?, servers: ServerLink, log: Logger)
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

      var channel: any ByteChannel = stream
      if let space { channel = GuardedChannel(stream: stream, space: space) }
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

extension HostVolumeDataRequest {
  /// - Parameter id: of the move or the transfer.
  init(_ volume: Identifier, for id: Identifier, isFinal: Bool, _ servers: ServerLink) {
    self.init()
    (nodeID, secretID) = servers.credentials
    self.volume = volume
    self.isFinal = isFinal
    move = id
  }
}

/// Ends a copy at the node's headroom. The volume, and the data of the tasks that are here, can grow after the copy was planned.
final class SpaceGuard: Sendable {
  /// A small part of the headroom.
  private static let bytesBetweenChecks: Int = 2 << 20

  private let path: String
  private let isForBackup: Bool
  private let uncheckedBytes: Mutex<Int> = .init(0)

  /// - Parameter isForBackup: nobody has booked space for the copy, so it leaves the node's tasks as much as an export does.
  init(path: String, isForBackup: Bool = false) {
    self.path = path
    self.isForBackup = isForBackup
  }

  func admit(_ count: Int) throws {
    // Even the smallest piece can take a block.
    let isDue = uncheckedBytes.withLock { bytes in
      bytes += max(count, Int(DiskGeometry.blockBytes))
      if bytes < Self.bytesBetweenChecks { return false }
      bytes = 0
      return true
    }
    if isDue, isForBackup { try ExportSpace.Place(path, beside: path).requireSpace() }
    guard isDue, DiskSpace.unclaimed(at: path)?.bytes == 0 else { return }
    throw ClientError(.invalid, "it has no disk space left for the copy")
  }
}

private struct GuardedChannel: ByteChannel {
  let stream: any ByteChannel
  let space: SpaceGuard

  func write(_ bytes: [UInt8]) async throws { try await stream.write(bytes) }

  func read() async throws -> [UInt8]? {
    let piece = try await stream.read()
    if let piece { try space.admit(piece.count) }
    return piece
  }
}
