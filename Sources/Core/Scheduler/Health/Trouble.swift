import Codec
import Model
import State

/// Something that keeps a group from being healthy.
struct Trouble {
  /// From the mildest to the gravest.
  enum Kind: Comparable {
    /// A schedule or a user holds its tasks.
    case paused
    /// Its checks are not known.
    case unreported
    /// On its way to passing.
    case waiting
    /// Something that the deployment waits for or has yet to judge.
    case rollout
    /// Not as it should be, but not known to be out of service.
    case impaired
    case unplaced
    case fault
  }

  var kind: Kind
  /// The sentence. Only the gravest trouble is worded.
  var text: () -> String
  var allocation: Identifier = .none

  init(_ kind: Kind, _ text: @escaping @autoclosure () -> String, of allocation: Identifier = .none) {
    (self.kind, self.text, self.allocation) = (kind, text, allocation)
  }
}

extension Trouble.Kind? {
  /// No trouble is below any.
  func isBelow(_ other: Trouble.Kind?) -> Bool { other.map { other in map { $0 < other } ?? true } ?? false }
}
