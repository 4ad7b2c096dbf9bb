@_exported public import SeededRandom
internal import Synchronization

/// Something that a test needs did not come about.
public struct Failure: Error, CustomStringConvertible {
  /// What went wrong.
  public let description: String

  /// A failure that says `description`.
  public init(_ description: String) { self.description = description }
}

/// A value behind a lock that, unlike a `Mutex`, can be passed around and stored in a struct.
public final class Locked<Value: Sendable>: Sendable {
  private let value: Mutex<Value>

  /// Starts with `value`.
  public init(_ value: Value) { self.value = Mutex(value) }

  /// Reads or changes the value.
  public func withLock<Result>(_ body: (inout Value) throws -> Result) rethrows -> Result {
    try value.withLock { try body(&$0) }
  }
}
