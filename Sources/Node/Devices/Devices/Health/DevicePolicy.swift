public import Codec

/// How a plugin wants the agent to look after its devices.
public struct DevicePolicy: Record {
  /// A program and its arguments, run for a device between tasks; empty for none.
  public var checkCommand: [String] = []
  /// How long that may take.
  public var checkTimeout: Nanoseconds = .minutes(1)
  /// How many jobs must fail quickly on a device, and succeed on another, to quarantine it; 0 for never.
  public var quarantineAfter: Int = 0
  /// Whether the plugin answers `Probe` and `Forget`.
  public var tracksHealth: Bool = false

  /// No checks and no quarantine.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CheckCommand", &checkCommand, .omitEmpty)
    v.field(2, "CheckTimeout", &checkTimeout)
    v.field(3, "QuarantineAfter", &quarantineAfter, .omitEmpty)
    v.field(4, "TracksHealth", &tracksHealth, .omitEmpty)
  }
}
