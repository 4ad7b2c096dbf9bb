public import Codec

/// How a server treats tokens.
public struct ACLConfiguration: Sendable {
  /// Whether requests need rights.
  public var isEnabled: Bool = false
  /// The shortest lifetime that a token may be created with.
  public var minimumTokenLifetime: Nanoseconds = .minutes(1)
  /// The longest, unless the token never expires.
  public var maximumTokenLifetime: Nanoseconds = .hours(24)
  /// The file in which an operator allows another bootstrap; empty for none.
  public var bootstrapResetPath: String = ""
  /// The secret of a management token of the authoritative region.
  public var replicationToken: String = ""

  /// ACLs off.
  public init() {}
}
