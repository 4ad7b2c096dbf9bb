internal import Codec

/// The last values of the sources that know only the present, so that `within_bounds_trigger` has values to count.
struct ValueHistory: Sendable {
  /// By the name of the check, oldest first.
  private var samples: [String: [(at: Nanoseconds, value: Double)]] = [:]

  /// One reading for each check.
  /// - Parameter answers: one for each check that has a query.
  mutating func readings(for checks: [Check], _ answers: [Reading], at uptime: Nanoseconds) -> [Reading] {
    var rest: ArraySlice<Reading> = answers[...]
    return checks.map { check in
      guard let query = check.query else { return .values([]) }
      let answer: Reading = rest.popFirst() ?? .failed("no answer")
      if case .prometheus(let prometheus) = query, prometheus.window != nil { return answer }
      guard case .values(let values) = answer, let value = values.last else { return answer }
      let recent = (samples[check.name] ?? []).filter { uptime - $0.at <= check.window } + [(uptime, value)]
      let kept = Array(recent.suffix(check.strategy.neededValues))
      samples[check.name] = kept
      return .values(kept.map(\.value))
    }
  }
}
