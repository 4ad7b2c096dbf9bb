internal import CNIPlugins
internal import Net
internal import Netlink

/// The shared rules that are known to exist because nobody else has changed the ruleset since they were last checked.
///
/// To check a rule, iptables-nft reads every port mapping, which triples the cost of an ADD beside 300 allocations. The
/// legacy flavour has no generation counter, so with it nothing is ever taken for granted.
struct VerifiedRules: Sendable {
  private var rules: [IPAddress.Family: Set<Rule>] = [:]
  private var generation: UInt32?

  /// Whether every transaction since the last `addGroups` or `remove` began was theirs, and none came unnoticed before.
  var isCurrent: Bool { !hasMissedChange && generation != nil && generation == NftablesGeneration.current }
  /// Somebody else's transaction came before an `addGroups`. Reset when all rules are compared.
  var hasMissedChange: Bool = false

  /// As `Iptables.addGroups`, without the checks that are certain to pass.
  mutating func addGroups(of set: RuleSet, with iptables: Iptables) throws -> Bool {
    let before = iptables.generation
    if before == nil || before != generation { (rules, hasMissedChange) = ([:], true) }
    var unverified = set
    unverified.sharedRules.removeAll { rules[iptables.family]?.contains($0) == true }
    generation = nil
    guard try iptables.addGroups(of: unverified) else { return false }
    rules[iptables.family, default: []].formUnion(set.sharedRules)
    expect(set.groups.isEmpty ? 0 : 1, since: before, iptables)
    return true
  }

  /// As `Iptables.remove`.
  mutating func remove(_ groups: [RuleGroup], with iptables: Iptables) throws {
    guard !groups.isEmpty else { return }
    let before = generation.take()
    try iptables.remove(groups)
    expect(1, since: before, iptables)
  }

  private mutating func expect(_ transactions: UInt32, since before: UInt32?, _ iptables: Iptables) {
    if let before, iptables.generation == before &+ transactions { generation = before &+ transactions }
  }
}
