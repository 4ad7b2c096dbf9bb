/// Why a login, an auth method or a binding rule was refused.
public struct LoginError: Error, Sendable, Equatable, CustomStringConvertible {
  /// Whose fault it is; the HTTP status follows from it.
  public enum Kind: Sendable {
    /// The request or the configuration makes no sense, or grants nothing.
    case invalid
    /// The credential is not accepted.
    case refused
    /// The provider cannot be reached or answers nonsense.
    case provider
  }

  /// Whose fault it is.
  public let kind: Kind
  /// What failed and what to do. It never quotes a secret.
  public let description: String

  init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }
}

/// Runs a cryptographic primitive, which fails only if its library is missing.
func primitive<Value>(_ body: () throws -> Value) throws(LoginError) -> Value {
  do { return try body() } catch { throw LoginError(.provider, "\(error)") }
}
