public import Codec

/// Fits the stored times to the leader's wall clock after that was set, or when the leader before had another.
///
/// - What is stored as having happened in the future has happened now. So no wait has more than its full length left.
/// - After a step forward, the running timers that would end work move with the clock. So none of them is cut short.
public struct ClockCorrection: Record {
  /// Clocks that differ by no more than this count as the same.
  public static let tolerance: Nanoseconds = .seconds(5)

  /// How far the leader saw its clock jump forward; zero if it did not.
  public var stepForward: Nanoseconds = .zero
  /// The periodic jobs whose schedules continue from now.
  public var periodicJobs: [JobName] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "StepForward", &stepForward)
    v.field(2, "PeriodicJobs", &periodicJobs)
  }
}

extension Timestamp {
  /// Whether it is too far after `now` to have been read from the same clock.
  public func isAhead(of now: Timestamp) -> Bool { self > now + ClockCorrection.tolerance }
}
