internal import Codec
internal import Digests
internal import FilterExpression
public import Model

extension BindingRule {
  /// The rule as it is stored: what it leaves empty, other than its selector and description, is taken from the rule that it
  /// replaces.
  /// - Throws: `LoginError` with every mistake.
  public func validated(replacing old: BindingRule?) throws(LoginError) -> BindingRule {
    var rule = BindingRule()
    (rule.description, rule.selector) = (description, selector)
    rule.authMethod = authMethod.isEmpty ? old?.authMethod ?? "" : authMethod
    rule.bindType = bindType.isEmpty ? old?.bindType ?? "" : bindType
    rule.bindName = bindName.isEmpty && rule.bindType != "management" ? old?.bindName ?? "" : bindName
    var problems: [String] = rule.problems
    if let old, old.authMethod != rule.authMethod {
      problems.append("a rule cannot move to another auth method: create a new one")
    }
    guard problems.isEmpty else {
      throw LoginError(.invalid, "invalid binding rule: " + problems.joined(separator: "; "))
    }
    rule.hash = Blob(try primitive { try Digest.of(Binary.encode(rule), .sha256) })
    return rule
  }

  private var problems: [String] {
    var problems: [String] = []
    if authMethod.isEmpty { problems.append("the auth method is missing") }
    if description.utf8.count > 256 { problems.append("the description is longer than 256 bytes") }
    if !selector.isEmpty {
      do { _ = try FilterExpression(selector) } catch { problems.append("the selector is invalid: \(error)") }
    }
    switch bindType {
    case "management":
      if !bindName.isEmpty { problems.append("the bind type management takes no bind name") }
    case "role", "policy":
      if !(1...1024).contains(bindName.utf8.count) { problems.append("the bind name must have 1 to 1024 bytes") }
      do { _ = try NameTemplate(bindName) } catch { problems.append("the bind name \(error)") }
    default: problems.append("the bind type must be role, policy or management, not \"\(bindType)\"")
    }
    return problems
  }
}
