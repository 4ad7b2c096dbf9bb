public import Codec

/// What the servers know of `job dispatch -each`: each row is a dispatch with an idempotency token.
public enum Sweep {
  /// How the tokens begin.
  public static let tokenPrefix: String = "serai-sweep-"

  /// How long the job of a row is kept at least after its end. It is the only record that the row has run.
  public static let retention: Nanoseconds = .hours(7 * 24)

  /// Returns the token of a row's launch. The first launch has the number 1, and each retry the next.
  public static func token(ofRow key: String, launch number: Int) -> String { "\(tokenPrefix)\(key)-\(number)" }

  /// Returns the token that a retry of the same row has; nil if `token` is not a row's.
  public static func tokenOfRetry(after token: String) -> String? {
    guard token.hasPrefix(tokenPrefix) else { return nil }

    let parts: [Substring] = token.dropFirst(tokenPrefix.count).split(separator: "-")
    guard parts.count == 2, let number = Int32(parts[1]) else { return nil }
    return Self.token(ofRow: String(parts[0]), launch: Int(number) + 1)
  }
}

extension Job {
  /// Whether `job dispatch -each` has launched it.
  public var isRowOfSweep: Bool { dispatchIdempotencyToken?.hasPrefix(Sweep.tokenPrefix) == true }
}
