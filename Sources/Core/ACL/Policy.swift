public import Model

/// The rules of one policy, parsed and expanded.
public struct Policy: Sendable, Equatable {
  /// One block of a policy, or one `path` of its variables.
  public struct Rule: Sendable, Equatable {
    /// The kind of block.
    public let scope: Capability.Scope
    /// The namespace, node pool or host volume, in which `*` matches anything. Empty for the other kinds.
    public var name: String = ""
    /// The paths of variables, with `*` likewise. Empty for the other kinds.
    public var path: String = ""
    /// The rule's `policy` argument, as written.
    public var disposition: String = ""
    /// What it grants, with all that the disposition stands for.
    public var capabilities: [Capability] = []
    /// Whether it denies everything, whatever other rules for the same name grant.
    public var denies: Bool = false

    /// How the rule begins in a policy.
    public var header: String {
      if scope == .variables { return "namespace \"\(name)\" > variables > path \"\(path)\"" }
      return scope.hasNames ? "\(scope.rawValue) \"\(name)\"" : scope.rawValue
    }
  }

  /// The rules. Those for variables follow the rule of their namespace.
  public let rules: [Rule]
}

/// Why the text of a policy was refused.
public struct PolicyError: Error, Sendable, Equatable, CustomStringConvertible {
  /// What is wrong and where.
  public let description: String
}
