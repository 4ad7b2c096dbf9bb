import Synchronization

/// Those who read along what is logged, beside the sink. Without any, a line costs one look at an atomic.
final class LogFollowers: Sendable {
  private struct Follower {
    let level: LogLevel
    let json: Bool
    let lines: AsyncStream<String>.Continuation
    var dropped = 0
  }

  /// Lines that wait for one reader.
  private static let capacity = 512

  private let followers = Mutex<[UInt64: Follower]>([:])
  /// Raw value of the lowest level that anybody wants; above all levels when nobody is there.
  private let lowest = Atomic<Int>(.max)

  func want(_ level: LogLevel) -> Bool { level.rawValue >= lowest.load(ordering: .relaxed) }

  func add(from level: LogLevel, json: Bool) -> AsyncStream<String> {
    let (stream, lines) = AsyncStream.makeStream(of: String.self, bufferingPolicy: .bufferingOldest(Self.capacity))
    let number = UInt64.random(in: 0 ... .max)
    lines.onTermination = { [weak self] _ in self?.change { $0[number] = nil } }
    change { $0[number] = Follower(level: level, json: json, lines: lines) }
    return stream
  }

  private func change(_ edit: (inout [UInt64: Follower]) -> Void) {
    followers.withLock { followers in
      edit(&followers)
      lowest.store(followers.values.map(\.level.rawValue).min() ?? .max, ordering: .relaxed)
    }
  }

  func take(_ record: LogLine) {
    guard want(record.level) else { return }
    followers.withLock { followers in
      for (number, follower) in followers where record.level >= follower.level {
        let line = follower.json ? record.renderedAsJSON() : record.renderedAsText()
        if follower.dropped > 0 {
          let gap = "[\(follower.dropped) lines are missing here: they came faster than they were read]"
          guard case .enqueued = follower.lines.yield(gap) else {
            followers[number]?.dropped += 1
            continue
          }
          followers[number]?.dropped = 0
        }
        if case .dropped = follower.lines.yield(line) { followers[number]?.dropped += 1 }
      }
    }
  }
}
