internal import Codec
internal import Model

/// The columns that say what a task or an allocation waits for.
enum PressureText {
  /// In the order of `PressureStats.Cause`.
  static let header: [String] = ["CPU Wait", "Memory Wait", "Disk Wait", "Throttled"]

  /// The recent share of the time, and in brackets the time since the start.
  static func cells(_ usage: ResourceUsage?) -> [String] {
    PressureStats.Cause.allCases.map { cause in
      guard let pressure = usage?.pressure[cause.rawValue] else { return "-" }

      let percent = Int(exactly: pressure.percent.rounded()) ?? 0
      let total = Nanoseconds.milliseconds(Int64(pressure.time / 1_000_000))
      return "\(percent)% (\(total))"
    }
  }
}
