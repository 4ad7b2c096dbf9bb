// Entries about auth methods and binding rules.

public import Codec
public import Model

/// Adds or replaces an auth method; refused for a second default.
public struct AuthMethodUpsert: Record {
  /// The method as it is to be.
  public var method: AuthMethod = AuthMethod()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Method", &method)
  }
}

/// Removes an auth method and its binding rules.
public struct AuthMethodDeletion: Record {
  /// The method's name.
  public var name: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
  }
}

/// Adds or replaces a binding rule; refused if its auth method does not exist.
public struct BindingRuleUpsert: Record {
  /// The rule as it is to be.
  public var rule: BindingRule = BindingRule()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Rule", &rule)
  }
}

/// Removes a binding rule.
public struct BindingRuleDeletion: Record {
  /// The rule's id.
  public var id: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
  }
}
