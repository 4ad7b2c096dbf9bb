/// A name as a key, ordered by its UTF-8 bytes: the same on every server, and names with a common prefix lie together.
/// (`String`'s own order is by canonical equivalence, which depends on the version of Unicode.)
public struct Name: Hashable, Sendable, Comparable, CustomStringConvertible {
  /// The name.
  public let text: String

  /// A key for `text`.
  @inlinable public init(_ text: String) { self.text = text }

  /// The name.
  public var description: String { text }

  /// By UTF-8 bytes.
  @inlinable public static func < (left: Name, right: Name) -> Bool { precedes(left.text, right.text) }

  /// By UTF-8 bytes, as the order.
  @inlinable public static func == (left: Name, right: Name) -> Bool { haveSameBytes(left.text, right.text) }
}

/// What identifies a job: its namespace and its id. Ordered by namespace, then id.
public struct JobKey: Hashable, Sendable, Comparable, CustomStringConvertible {
  /// The namespace's name.
  public let namespace: String
  /// The job's id.
  public let id: String

  /// The key of job `id` in `namespace`.
  @inlinable public init(_ namespace: String, _ id: String) {
    self.namespace = namespace
    self.id = id
  }

  /// `id@namespace`.
  public var description: String { "\(id)@\(namespace)" }

  /// By namespace, then id, both by UTF-8 bytes.
  @inlinable public static func < (left: JobKey, right: JobKey) -> Bool {
    precedes((left.namespace, left.id), (right.namespace, right.id))
  }

  /// By UTF-8 bytes, as the order.
  @inlinable public static func == (left: JobKey, right: JobKey) -> Bool {
    haveSameBytes(left.id, right.id) && haveSameBytes(left.namespace, right.namespace)
  }
}

/// `==` alone also accepts texts that differ in Unicode normalization.
@inlinable func haveSameBytes(_ left: String, _ right: String) -> Bool { compareBytes(left, right) == 0 }

/// By UTF-8 bytes.
@inlinable func precedes(_ left: String, _ right: String) -> Bool { compareBytes(left, right) < 0 }

/// By the first text, then by the second.
@inlinable func precedes(_ left: (String, String), _ right: (String, String)) -> Bool {
  let order: Int = compareBytes(left.0, right.0)
  return order == 0 ? precedes(left.1, right.1) : order < 0
}

/// Negative, zero or positive as the UTF-8 of `left` sorts before, with or after that of `right`.
@inline(never) @usableFromInline func compareBytes(_ left: String, _ right: String) -> Int {
  // Every table lookup comes here a dozen times, and half of these compare a namespace with itself.
  if left._isIdentical(to: right) { return 0 }

  // Unlike `utf8Span`, this access does not retain the strings.
  let order: Int?? = left.utf8.withContiguousStorageIfAvailable { left in
    right.utf8.withContiguousStorageIfAvailable { right in
      for index in 0..<min(left.count, right.count) where left[index] != right[index] {
        return Int(left[index]) - Int(right[index])
      }
      return left.count - right.count
    }
  }
  if case let order?? = order { return order }
  return left.utf8.elementsEqual(right.utf8) ? 0 : left.utf8.lexicographicallyPrecedes(right.utf8) ? -1 : 1
}
