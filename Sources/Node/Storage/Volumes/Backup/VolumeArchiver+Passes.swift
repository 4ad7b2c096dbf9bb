internal import Async
internal import Codec
internal import Linux
internal import Transfer
internal import Workload

extension VolumeArchiver {
  /// Sends one pass of a backup. For the last pass the writers are frozen, as for an export.
  /// - Returns: how long they were frozen.
  func sendPass(over channel: any ByteChannel, isLive: Bool, memory: SenderMemory) async throws -> Nanoseconds {
    guard !isLive else {
      try await TreeSender.send(over: channel, isLive: true, memory: memory) { try openTree() }
      return .zero
    }

    return try await withTree(delayingStarts: true) { tree in
      try requireData()
      let writers = Set(await users(name).filter(\.value).keys)

      return try await volumes.freezer.whileFrozen(
        writers, preparing: prepareForFreeze, onThaw: { volumes.locks.allowStarts(name) },
        { _, freeze in
          try await TreeSender.send(over: FrozenChannel(channel: channel, freeze: freeze), memory: memory) { tree }
        })
    }
  }
}

/// Ends the pass, and so the freeze, when the receiver stalls or a task has to stop.
private struct FrozenChannel: ByteChannel {
  private static let stallLimit: Duration = .seconds(5)

  let channel: any ByteChannel
  let freeze: Freeze

  func read() async throws -> [UInt8]? { try await limited { try await channel.read() } }
  func write(_ bytes: [UInt8]) async throws { try await limited { try await channel.write(bytes) } }

  private func limited<Value: Sendable>(_ step: @escaping @Sendable () async throws -> Value) async throws -> Value {
    try freeze.requireUninterrupted()
    guard let value = try await withTimeout(Self.stallLimit, step) else {
      throw ClientError(.system, "the backup's node has stalled while the tasks were frozen")
    }
    return value
  }
}
