internal import Model

/// What all rules with the same header say together. One that denies overrides the others.
struct MergedRule: Sendable {
  /// The rules and the names of their policies.
  let sources: [(policy: String, rule: Policy.Rule)]
  let capabilities: Set<Capability>
  let denies: Bool
  private let name: Glob
  private let path: Glob
  private let first: Policy.Rule

  /// - Returns: nil without sources.
  init?(_ sources: [(policy: String, rule: Policy.Rule)]) {
    guard let first = sources.first?.rule else { return nil }
    (self.sources, self.first) = (sources, first)
    (name, path) = (Glob(first.name), Glob(first.path))
    denies = sources.contains { $0.rule.denies }
    var granted: Set<Capability> = denies ? [] : Set(sources.flatMap(\.rule.capabilities))
    if granted.contains(.readJob) { granted.insert(.readServices) }
    // Scaling policies are parts of jobs.
    if granted.isSuperset(of: [.listJobs, .readJob]) { granted.formUnion([.listScalingPolicies, .readScalingPolicy]) }
    capabilities = granted
  }

  var header: String { first.header }
  var isExact: Bool { name.literalCount == first.name.utf8.count && path.literalCount == first.path.utf8.count }
  /// What an exact rule is looked up by.
  var key: String { Self.key(first.name, first.path) }

  static func key(_ name: String, _ path: String) -> String { path.isEmpty ? name : name + "\0" + path }

  func matches(name: String) -> Bool { self.name.matches(name) }
  func matches(name: String, path: String) -> Bool { self.name.matches(name) && self.path.matches(path) }

  /// The order in which globs are tried: the closest first, and of equally close ones the last in byte order, as Nomad does.
  func precedes(_ other: MergedRule) -> Bool {
    let (ours, theirs) = (name.literalCount + path.literalCount, other.name.literalCount + other.path.literalCount)
    return ours == theirs ? other.key.utf8.lexicographicallyPrecedes(key.utf8) : ours > theirs
  }
}

/// The merged rules of one kind.
struct RuleSet: Sendable {
  private var exactRules: [String: MergedRule] = [:]
  private var globs: [MergedRule] = []
  private(set) var all: [MergedRule] = []

  init(_ rules: [(policy: String, rule: Policy.Rule)]) {
    let groups = Dictionary(grouping: rules) { Array(MergedRule.key($0.rule.name, $0.rule.path).utf8) }
    all = groups.values.compactMap(MergedRule.init).sorted { $0.precedes($1) }
    for rule in all {
      if rule.isExact { exactRules[rule.key] = rule } else { globs.append(rule) }
    }
  }

  func exactRule(name: String, path: String) -> MergedRule? {
    // A dictionary also finds text that is only canonically equivalent.
    exactRules[MergedRule.key(name, path)].flatMap { $0.matches(name: name, path: path) ? $0 : nil }
  }

  func closestGlob(name: String, path: String) -> MergedRule? { globs.first { $0.matches(name: name, path: path) } }
}
