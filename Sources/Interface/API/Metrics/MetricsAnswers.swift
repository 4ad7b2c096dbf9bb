internal import HTTP
internal import Locks

/// Bounds the memory of all answers to `/v1/metrics` together.
///
/// Other answers refer to the state, but these are copies: 20,000 groups have 140,000 series, which take 50 MB to gather. So one
/// request gathers at a time, and a long answer counts against a shared limit until it has been sent.
final class MetricsAnswers: Sendable {
  /// Counts an answer's series for as long as something refers to it.
  final class Charge: Sendable {
    private let series: Int
    private let answers: MetricsAnswers

    fileprivate init(_ series: Int, in answers: MetricsAnswers) {
      self.series = series
      self.answers = answers
    }

    deinit { answers.heldSeries.withLock { $0 -= series } }
  }

  /// An answer with fewer is never refused, so a caller who sees few series is not held up by one who sees all.
  private static let fewestChargedSeries: Int = 2_000
  private static let mostHeldSeries: Int = 300_000

  let gathering: Turns = Turns()
  private let heldSeries: Mutex<Int> = Mutex(0)

  /// Returns nil for a short answer. Two answers always fit, because Prometheus is often run in pairs.
  func charge(series: Int) throws(APIError) -> Charge? {
    guard series >= Self.fewestChargedSeries else { return nil }

    let fits = heldSeries.withLock { held in
      guard held + series <= max(Self.mostHeldSeries, 2 * series + Self.fewestChargedSeries) else { return false }
      held += series
      return true
    }
    guard fits else { throw APIError(.tooManyRequests, "other callers are still reading the metrics: try again") }
    return Charge(series, in: self)
  }
}
