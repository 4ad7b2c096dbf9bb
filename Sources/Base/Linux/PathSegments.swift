extension StringProtocol {
  /// The non-empty parts of a path between slashes, as the kernel sees them.
  ///
  /// `split(separator: "/")` works on grapheme clusters and misses a slash that a combining mark follows.
  public var pathSegments: [Substring] {
    String(self).utf8.split(separator: UInt8(ascii: "/")).map { Substring(String(decoding: $0, as: UTF8.self)) }
  }

  /// Whether the first byte is a slash.
  public var isAbsolutePath: Bool { utf8.first == UInt8(ascii: "/") }
}
