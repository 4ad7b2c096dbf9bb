internal import FilterExpression
public import Model

/// What the binding rules of an auth method grant to one identity.
public struct Bindings: Sendable, Equatable {
  /// Whether a rule grants every right.
  public private(set) var isManagement: Bool = false
  /// Names of roles, which may not exist.
  public private(set) var roles: [String] = []
  /// Names of policies, which may not exist.
  public private(set) var policies: [String] = []
  /// For the operator: rules that could not be evaluated and so granted nothing.
  public private(set) var problems: [String] = []

  /// Applies every rule whose selector matches.
  public init(_ rules: [BindingRule], for identity: Identity) {
    for rule in rules {
      do { try apply(rule, to: identity) } catch { problems.append("binding rule \(rule.id): \(error)") }
    }
  }

  private mutating func apply(_ rule: BindingRule, to identity: Identity) throws {
    guard try rule.selector.isEmpty || FilterExpression(rule.selector).selects(identity) else { return }
    if rule.bindType == "management" {
      isManagement = true
      return
    }
    // With a missing claim as empty text, `admin${value.team}` would grant `admin`.
    let filled: String? = try NameTemplate(rule.bindName).filled {
      NameTemplate.valueName($0).flatMap { identity.values[$0] }
    }
    guard let name = filled else {
      throw LoginError(.invalid, "the identity has no value for \"\(rule.bindName)\": check the method's ClaimMappings")
    }
    let list: WritableKeyPath<Bindings, [String]> = rule.bindType == "role" ? \.roles : \.policies
    if !self[keyPath: list].contains(where: { $0.utf8.elementsEqual(name.utf8) }) { self[keyPath: list].append(name) }
  }
}

extension AuthMethod {
  static let defaultTokenNameFormat: String = "${auth_method_type}-${auth_method_name}"

  var tokenNameTemplate: NameTemplate {
    get throws(LoginError) { try NameTemplate(tokenNameFormat, builtIn: ["auth_method_type", "auth_method_name"]) }
  }

  /// The name of the token for an identity, cut to the 256 bytes that names may have.
  public func tokenName(for identity: Identity) throws(LoginError) -> String {
    let whole: String? = try tokenNameTemplate.filled { variable in
      NameTemplate.valueName(variable).map { identity.values[$0] ?? "" }
        ?? (variable == "auth_method_type" ? type : name)
    }
    var scalars = (whole ?? "").unicodeScalars.prefix(256)
    while Substring(scalars).utf8.count > 256 { scalars.removeLast() }
    return String(scalars)
  }
}
