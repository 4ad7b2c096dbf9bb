internal import Codec

/// A length of time, written like `1h2m3.5s`.
public struct TemplateDuration: Hashable, Sendable {
  /// Its length.
  public let nanoseconds: Int64

  /// A length.
  public init(nanoseconds: Int64) {
    self.nanoseconds = nanoseconds
  }

  /// Reads an optional sign and numbers with units: `1.5h`, `-2m3s`, `300ms`. Only `0` needs no unit.
  public init(parsing text: ByteString) throws(FunctionFailure) {
    guard let duration = Nanoseconds(parsing: String(decoding: text.bytes, as: UTF8.self)) else {
      throw FunctionFailure(
        Quoting.quoted(text)
          + " is not a duration of at most 292 years; write numbers with units, such as 1h30m or 1.5s")
    }
    nanoseconds = duration.count
  }
}

extension TemplateDuration: CustomStringConvertible {
  /// `1h2m3.5s`, `1.5ms`, `0s`.
  public var description: String { Nanoseconds(nanoseconds).description }
}
