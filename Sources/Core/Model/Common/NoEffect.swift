/// The words for an option, flag, field or command of Nomad that only tunes a mechanism which Serai lacks. Such a thing is
/// accepted, so that files and scripts need not be cut down, and never in silence.
public enum NoEffect {
  /// The message in an agent's log, whose field `option` has the name.
  public static let logMessage: String = "this option has no effect in this version"

  /// One line for a terminal or an answer.
  public static func warning(_ name: String, because reason: String? = nil) -> String {
    "\(name): \(logMessage)" + (reason.map { ": " + $0 } ?? "")
  }
}
