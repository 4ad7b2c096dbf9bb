/// The bound that the decoders of requests put on numbers, so that no handler has to.
///
/// Within it, the sum or difference of two such numbers, the sum of one and the present time, a negation, and a conversion to `Int`
/// cannot trap. A number beyond it is cut to it, not refused: 146 years, or so many changes, are never reached. Stored data is read
/// as it is.
public enum RequestNumbers {
  /// The longest duration in nanoseconds, either way, and the largest index, version or other unsigned number of JSON. In the binary
  /// format unsigned numbers are hashes too, so they stay whole.
  public static let largest: Int64 = 1 << 62 - 1

  static func bounded(_ number: Int64) -> Int64 { min(max(number, -largest), largest) }
  static func bounded(_ number: UInt64) -> UInt64 { min(number, UInt64(largest)) }
}
