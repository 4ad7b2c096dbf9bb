public import Codec

/// How a server treats tokens.
public struct ACLConfiguration: Sendable {
  /// Whether `acl { enabled = true }` is written. Then operators, templates and the mesh need rights too.
  public var isEnabled: Bool = false
  /// Whether `acl { enabled = false }` is written. Then no request needs rights.
  public var isOpen: Bool = false
  /// The shortest lifetime that a token may be created with.
  public var minimumTokenLifetime: Nanoseconds = .minutes(1)
  /// The longest, unless the token never expires.
  public var maximumTokenLifetime: Nanoseconds = .hours(24)
  /// The file in which an operator allows another bootstrap; empty for none.
  public var bootstrapResetPath: String = ""
  /// The secret of a management token of the authoritative region.
  public var replicationToken: String = ""

  /// As without an `acl` block.
  public init() {}
}
