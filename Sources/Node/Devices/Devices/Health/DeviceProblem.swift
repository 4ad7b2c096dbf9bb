public import Codec

/// Why no task may start on a device, and what that means for the tasks that hold it.
public struct DeviceProblem: Record {
  /// In rising order.
  public enum Severity: String, ClosedText, Comparable {
    /// It may pass by itself, like a plugin's restart. Starts wait for a while before they move.
    case unavailable
    /// The device is out of service. Starts move at once.
    case withdrawn
    /// The device misbehaves. Running tasks continue, but their failure is not held against their job.
    case faulty
    /// Nothing can run on the device. Its tasks are stopped and moved.
    case fatal

    /// Whether `left` is milder.
    public static func < (left: Self, right: Self) -> Bool { allCases.prefix { $0 != right }.contains(left) }
  }

  /// What follows from it.
  public var severity: Severity = .unavailable
  /// One word for metrics, such as `lost`.
  public var cause: String = ""
  /// For operators.
  public var reason: String = ""

  /// An empty problem.
  public init() {}

  /// A problem.
  public init(_ severity: Severity, cause: String, _ reason: String) {
    self.severity = severity
    self.cause = cause
    self.reason = reason
  }

  /// The first of the worst, with the reasons of all. Nil for an empty list.
  public init?(combining problems: [DeviceProblem]) {
    guard let worst = problems.max(by: { $0.severity < $1.severity }) else { return nil }
    self = worst
    reason = problems.map(\.reason).filter { !$0.isEmpty }.joined(separator: "; ")
  }

  /// Of a device that no plugin lists. Its plugin may still be starting.
  public static let gone: DeviceProblem = .init(.unavailable, cause: "gone", "")

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Severity", &severity)
    v.field(2, "Cause", &cause)
    v.field(3, "Reason", &reason)
  }
}

extension DeviceProblem {
  /// How long a start waits for an unavailable device.
  public static let startGrace: Duration = .seconds(30)

  /// Whether a task that is about to start gives up its allocation, instead of waiting for the device.
  /// - Parameter endsRunningWork: another main task of the allocation runs, and would be stopped.
  public func movesStart(afterWaiting waited: Duration, endsRunningWork: Bool) -> Bool {
    if severity == .fatal { return true }
    if endsRunningWork { return false }
    return severity > .unavailable || waited >= Self.startGrace
  }
}
