import Codec
import Model
import State

/// The places that a job's instances hold, counted for `distinct_hosts` and `distinct_property`.
///
/// It answers for one given node: may an instance stay there under a new version, or may a system job begin there?
/// Where there is a choice of nodes, `GroupRanking` applies the rules as part of its search.
struct DistinctPlaces {
  /// An instance on a node. An allocation and its replacement on that node hold the same place.
  struct Place: Hashable {
    let group: String
    let index: Int
    let node: Identifier
  }

  /// What a rule counts.
  private struct Subject: Hashable {
    /// Nil for the node itself.
    let property: String?
    /// Nil for all groups.
    let group: String?
  }

  private struct Tally {
    let property: Operand?
    let group: String?
    var counts: [String: Int] = [:]

    func value(on node: Node) -> String? {
      guard let property else { return node.id.description }
      return property.value(on: node)
    }

    mutating func add(_ place: Place, on node: Node) {
      guard group == nil || group == place.group, let value = value(on: node) else { return }
      counts[value, default: 0] += 1
    }
  }

  private var held: [Place: Shared<Node>] = [:]
  /// Each is made when a rule first asks for it.
  private var tallies: [Subject: Tally] = [:]

  mutating func hold(_ place: Place, on node: Shared<Node>) {
    guard held.updateValue(node, forKey: place) == nil else { return }
    for subject in Array(tallies.keys) { tallies[subject]?.add(place, on: node.value) }
  }

  mutating func hold(_ allocations: [StoredAllocation], _ state: StateReader) {
    for allocation in allocations {
      guard let node = state.node(allocation.nodeID) else { continue }
      hold(Place(allocation), on: node)
    }
  }

  /// The rule that closes a place, as metrics name it; nil if it is open, or held already.
  mutating func obstacle(to place: Place, on node: Node, under rules: GroupRequirement) -> String? {
    held[place] == nil ? conflict(at: place, on: node, under: rules) : nil
  }

  /// The rule that the other instances close a place by. That the place is held says nothing about another version's rules.
  mutating func conflict(at place: Place, on node: Node, under rules: GroupRequirement) -> String? {
    let own = held[place] == nil ? 0 : 1

    if let scope = rules.distinctHosts {
      let hosts: Tally = tally(of: Subject(property: nil, group: scope == .job ? nil : place.group))
      if hosts.counts[node.id.description, default: 0] > own { return "distinct_hosts" }
    }

    for rule in rules.distinctProperties {
      let values: Tally = tally(of: Subject(property: rule.text, group: rule.scope == .job ? nil : place.group))
      let use: (value: String, count: Int)? = values.value(on: node).map { ($0, values.counts[$0, default: 0] - own) }
      if let obstacle = rule.obstacle(use) { return obstacle }
    }
    return nil
  }

  /// Whether the other instances close an allocation's place by the rules of its own version.
  mutating func breaksOwnRules(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    guard let group = allocation.group, let node = state.node(allocation.nodeID)?.value else { return false }
    return conflict(at: Place(allocation), on: node, under: .init(job: allocation.job.value, group: group)) != nil
  }

  /// Gives allocations their places. Those of the job's version keep theirs; the others get them in the given order.
  /// - Returns: those whose places the rules of this version close.
  mutating func admit(_ allocations: [StoredAllocation], to job: Job, _ state: StateReader) -> Set<Identifier> {
    let rules: [GroupRequirement] = job.taskGroups.map { GroupRequirement(job: job, group: $0) }
    let positions: [String: Int] = job.groupPositions
    var refused: Set<Identifier> = []
    // A service's canary runs beside the allocation of the same name, so the two cannot share a place.
    var ofCanaries: Set<Place> = []

    // What has ended of a long-running job would have to start again, which the rules must allow.
    func isSettled(_ allocation: StoredAllocation) -> Bool {
      allocation.runs(job) && !(job.isLongRunning && allocation.isTerminal)
    }

    for allocation in allocations.filter(isSettled) + allocations.filter({ !isSettled($0) }) {
      guard let node = state.node(allocation.nodeID), let position = positions[allocation.groupName] else { continue }

      let place = Place(allocation)
      let isBesideCanary: Bool = rules[position].keepsApart && ofCanaries.contains(place)
      if isSettled(allocation) || !isBesideCanary && obstacle(to: place, on: node.value, under: rules[position]) == nil
      {
        hold(place, on: node)
        if job.type == .service, allocation.deploymentStatus?.canary == true { ofCanaries.insert(place) }
      } else {
        refused.insert(allocation.id)
      }
    }
    return refused
  }

  private mutating func tally(of subject: Subject) -> Tally {
    if let known = tallies[subject] { return known }

    var tally: Tally = .init(property: subject.property.map { Operand($0) }, group: subject.group)
    for (place, node) in held { tally.add(place, on: node.value) }
    tallies[subject] = tally
    return tally
  }
}

extension DistinctPlaces.Place {
  init(_ allocation: StoredAllocation) {
    self.init(group: allocation.groupName, index: Int(allocation.nameIndex), node: allocation.nodeID)
  }
}

extension GroupRequirement.DistinctProperty {
  /// Why the rule closes a node, as metrics name it; nil if it does not.
  /// - Parameter use: the node's value and the allocations that have it; nil for a node without the property.
  func obstacle(_ use: (value: String, count: Int)?) -> String? {
    guard let use else { return "missing property \"\(text)\"" }
    return use.count < limit ? nil : "distinct_property: \(text)=\(use.value) used by \(use.count) allocs"
  }
}
