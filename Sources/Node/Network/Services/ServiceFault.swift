internal import Codec

/// Decides when an instance of provider `nomad` is left out of its service's list. Pure.
///
/// Each change of the list renders the callers' templates again, which may restart them. So a fault counts only when it has lasted,
/// and a restart that was asked for is none: two jobs that list each other would restart each other for ever.
struct ServiceFault: Equatable {
  /// How the instance does at one moment.
  enum Condition {
    case passing
    /// Its task runs, and a check has no result yet.
    case unproven
    /// Its task is down, a check fails, or the host lacks its address.
    case faulty
    /// Its task is being stopped for a restart that was asked for.
    case restarting
  }

  static let patience: Nanoseconds = .seconds(10)

  /// It has had a fault for `patience`, and has not passed since.
  private(set) var isLasting: Bool
  /// On the steady clock, as is the next.
  private var since: Timestamp?
  /// Until then, an instance that was restarted on request may take to pass again.
  private var excusedUntil: Timestamp?
  private var failures: Int = 0

  init(isLasting: Bool = false) { self.isLasting = isLasting }

  var exists: Bool { isLasting || since != nil && excusedUntil == nil }

  /// When `note` must be called, if nothing happens before.
  var deadline: Timestamp? { isLasting ? nil : since.map { excusedUntil ?? $0 + Self.patience } }

  /// - Parameters:
  ///   - failures: how often its task has failed. A failure ends the excuse of a restart.
  ///   - startLimit: how long a restarted instance may take to pass.
  mutating func note(_ condition: Condition, failures: Int, startLimit: Nanoseconds, now: Timestamp) {
    if failures != self.failures || excusedUntil.map({ now >= $0 }) == true { excusedUntil = nil }
    self.failures = failures

    switch condition {
    case .passing:
      // Beside other main tasks, a check's last result may still pass while the restarted task is down.
      if since != nil { excusedUntil = nil }
      since = nil
      isLasting = false
    case .unproven: break
    case .faulty: since = since ?? now
    case .restarting: excusedUntil = now + startLimit
    }

    if let deadline, now >= deadline { isLasting = true }
  }
}
