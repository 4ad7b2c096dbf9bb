import Codec
import Model

/// Lets evaluations share the storage of equal figures. The jobs of a backlog all fail to be placed in the same way, and
/// those figures are larger than the rest of an evaluation. Sharing changes no value, so it is no part of a snapshot.
struct RecentFigures: Sendable {
  /// Enough for several backlogs that grow at once.
  private static let capacity: Int = 32

  /// By their encoding: Swift takes two spellings of an accented name for equal, but the state must keep the bytes.
  private var recent: [[UInt8]: Evaluation] = [:]

  mutating func share(with evaluation: inout Evaluation) {
    guard !evaluation.failedTGAllocs.isEmpty else { return }

    var figures: Evaluation = .init()
    figures.takeFigures(of: evaluation)
    let key: [UInt8] = Binary.encode(figures)
    if let known = recent[key] { return evaluation.takeFigures(of: known) }

    if recent.count == Self.capacity { recent.removeAll() }
    recent[key] = figures
  }
}

extension Evaluation {
  fileprivate mutating func takeFigures(of other: Evaluation) {
    failedTGAllocs = other.failedTGAllocs
    classEligibility = other.classEligibility
    queuedAllocations = other.queuedAllocations
  }
}
