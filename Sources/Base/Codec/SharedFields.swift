/// The large fields that have been decoded so far, so that equal ones share their memory.
///
/// A copy of a record shares its texts, lists and maps with the original until they change. The encoding does not tell of that: without
/// this table, a thousand copies of a job with a large template would take a thousand times the memory after being read back.
public struct SharedFields: Sendable {
  /// A smaller field takes less memory than its entry in the table.
  static let leastBytes: Int = 128

  private struct Key: Hashable {
    let type: ObjectIdentifier
    let hash: UInt64
  }

  private var values: [Key: any Sendable] = [:]

  /// An empty table.
  public init() {}

  /// Replaces a value by an earlier equal one, or keeps it for later ones.
  ///
  /// Both tests are needed: hashes can collide, and texts that differ in Unicode normalization are equal to Swift.
  mutating func share<T: FieldValue>(_ value: inout T, encodedWithHash hash: UInt64) {
    let key = Key(type: ObjectIdentifier(T.self), hash: hash)
    if let known = values[key], let earlier = known as? T, earlier == value {
      value = earlier
    } else {
      values[key] = value
    }
  }
}
