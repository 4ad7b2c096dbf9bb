internal import Codec
internal import Model
package import Transport
internal import Workload

/// Where a transfer reads.
package protocol ByteSource: Sendable {
  /// Nil at the end.
  func read() async throws -> [UInt8]?
}

/// Where a transfer writes.
package protocol ByteSink: Sendable {
  func write(_ bytes: [UInt8]) async throws
}

/// One task may read while another writes.
package protocol ByteChannel: ByteSource, ByteSink {}

extension RPCStream: ByteChannel {}

/// Gathers small writes.
struct ChannelWriter {
  private static let batchBytes: Int = 16 << 10

  private let channel: any ByteSink
  private var pending: [UInt8] = []

  init(_ channel: any ByteSink) { self.channel = channel }

  mutating func add(_ entry: ArchiveEntry) async throws { try await add(bytes: ClientRPC.frame(entry)) }

  mutating func add(bytes: [UInt8]) async throws {
    if pending.isEmpty { pending = bytes } else { pending += bytes }
    if pending.count >= Self.batchBytes { try await flush() }
  }

  mutating func flush() async throws {
    if !pending.isEmpty { try await channel.write(pending) }
    pending = []
  }
}

/// Reads entries, up to the one of kind `end`.
struct EntryReader {
  private static let largestEntryBytes: Int = 16 << 20

  private let channel: any ByteSource
  private var frames: ClientRPC.FrameReader = .init(maximumBytes: largestEntryBytes)
  private var ahead: ArchiveEntry?

  init(_ channel: any ByteSource) { self.channel = channel }

  /// Waits for the next entry, and takes it if it meets the condition. Nil at the end.
  mutating func next(if condition: (ArchiveEntry) -> Bool = { _ in true }) async throws -> ArchiveEntry? {
    while true {
      do throws(CodecError) {
        if ahead == nil { ahead = try frames.next(ArchiveEntry.self) }
      } catch {
        throw ClientError.malformed("\(error)")
      }
      if let entry = ahead { return entry.kind != .end && condition(entry) ? ahead.take() : nil }

      guard let bytes = try await channel.read() else { throw ClientError(.system, "the data was cut off") }
      frames.append(bytes)
    }
  }
}
