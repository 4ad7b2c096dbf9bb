/// A token's secret or a workload identity as a dictionary's key. Its hash is keyed, and it is compared in constant time.
public struct BearerKey: Hashable, Sendable {
  private let bytes: [UInt8]

  /// The key of a bearer.
  public init(_ bearer: String) { bytes = Array(bearer.utf8) }

  /// Hashes all bytes at once.
  public func hash(into hasher: inout Hasher) { bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }

  /// Looks at every byte, wherever the first difference is.
  public static func == (left: BearerKey, right: BearerKey) -> Bool {
    guard left.bytes.count == right.bytes.count else { return false }
    var (difference, index): (UInt8, Int) = (0, 0)
    while index < left.bytes.count {
      difference |= left.bytes[index] ^ right.bytes[index]
      index += 1
    }
    return difference == 0
  }
}
