internal import Async
internal import Workload

/// Measures directories when somebody asks, and remembers the results.
///
/// A measurement looks at every file, which can take minutes. So callers wait only briefly and otherwise get the last result, and a
/// directory rests between two measurements in proportion to what the last one has cost.
actor DirectorySizes {
  private struct Measurement {
    let bytes: Int64
    let end: ContinuousClock.Instant
    let cost: Duration
  }

  /// Measuring one directory takes at most a twentieth of the time.
  private static let restFactor: Int = 20
  /// Results that nobody has asked for in this time are dropped.
  private static let lifetime: Duration = .seconds(24 * 3600)

  private let pool: BlockingPool = .init(named: "sizes", threads: 2)
  private let measured: Signal = .init()
  private var results: [String: Measurement] = [:]
  private var inProgress: Set<String> = []

  /// The bytes in use by path, for the directories that have been measured.
  func bytes(in paths: [String], maximumAge: Duration, waiting limit: Duration) async -> [String: Int64] {
    let now = ContinuousClock.now
    results = results.filter { now - $0.value.end < Self.lifetime }

    for path in paths where !inProgress.contains(path) {
      if let last = results[path], now - last.end < max(maximumAge, last.cost * Self.restFactor) { continue }
      inProgress.insert(path)
      Task { await measure(path) }
    }

    // A caller does not wait again for a measurement that is known to be slow.
    let quick = paths.filter { results[$0]?.cost ?? .zero < limit }
    await measured.wait(for: limit) { inProgress.isDisjoint(with: quick) }
    return results.mapValues(\.bytes)
  }

  private func measure(_ path: String) async {
    results[path] = await pool.run {
      let start = ContinuousClock.now
      let bytes = Int64(clamping: DiskUse(ofTrees: [path]).bytes)
      return Measurement(bytes: bytes, end: .now, cost: .now - start)
    }
    inProgress.remove(path)
    measured.notify()
  }
}
