import Codec
import Model
import Scheduler
import State

/// What would have to be relaxed for a group to find a node.
///
/// A set of requirements opens a node if it has all that the node does not meet. So the sets that matter are the nodes' own, as
/// far as none of them contains another.
struct NodeSurvey {
  /// No more than so many sets are given for a group.
  static let maximumRelaxations: Int = 10
  private static let examples: Int = 3

  /// How far some nodes are from taking the group.
  enum Distance: Comparable {
    case full, closed, infeasible
  }

  /// Nodes that fail exactly the same requirements.
  private struct NodeSet {
    /// Places in `unmet`, ascending.
    let requirements: [Int]
    let slots: [Int]
  }

  private(set) var nodeCount: Int = 0
  private let job: Job
  private let columns: NodeColumns
  private var obstacles: NodeObstacles
  /// In the order in which they were first found.
  private var unmet: [UnmetRequirement] = []
  private var minimal: [NodeSet] = []
  private var slotsOfSet: [[Int]: [Int]] = [:]

  /// Nil once `shouldStop` is true.
  init?(
    _ job: Job, _ obstacles: NodeObstacles, _ columns: NodeColumns, skipping taken: Set<Identifier>,
    shouldStop: () -> Bool
  ) {
    self.job = job
    self.obstacles = obstacles
    self.columns = columns

    var numbers: [UnmetRequirement: Int] = [:]
    for slot in 0..<columns.count {
      if shouldStop() { return nil }
      guard let node = columns.nodes[slot]?.value else { continue }
      nodeCount += 1
      if taken.contains(node.id) { continue }

      let found: [UnmetRequirement] = self.obstacles.obstacles(slot, node)
      for requirement in found where numbers[requirement] == nil {
        numbers[requirement] = unmet.count
        unmet.append(requirement)
      }
      slotsOfSet[Set(found.compactMap { numbers[$0] }).sorted(), default: []].append(slot)
    }

    let sets: [[Int]] = slotsOfSet.keys.sorted {
      $0.count == $1.count ? $0.lexicographicallyPrecedes($1) : $0.count < $1.count
    }
    for set in sets where !minimal.contains(where: { Set($0.requirements).isSubset(of: set) }) {
      if shouldStop() { return nil }
      minimal.append(NodeSet(requirements: set, slots: slotsOfSet[set] ?? []))
    }
    minimal.sort { ($0.requirements.count, $1.slots.count) < ($1.requirements.count, $0.slots.count) }
  }

  var relaxations: [JobWhyRelaxation] {
    minimal.prefix(Self.maximumRelaxations).map { set in
      var relaxation: JobWhyRelaxation = .init()
      relaxation.opensNodes = set.slots.count
      relaxation.examples = Array(set.slots.map { columns.ids[$0] }.sorted().prefix(Self.examples))
      relaxation.requirements = set.requirements.map { number in
        let words: RequirementWords = words(number)
        var requirement: JobWhyRequirement = .init()
        requirement.kind = words.kind.rawValue
        requirement.text = words.text
        requirement.available = available(number, in: set)
        return requirement
      }
      return relaxation
    }
  }

  /// One for each set, the nearest first. There is none if a node seems open: the scheduler also sees dynamic ports and NUMA.
  /// - Parameter showsNodes: whether they may quote the attributes of nodes.
  func sentences(upTo farthest: Distance, showsNodes: Bool) -> [String] {
    if nodeCount == 0 { return ["there are no nodes; start an agent as a client"] }

    let sets: [NodeSet] = minimal.filter { !$0.requirements.isEmpty && distance(of: $0) <= farthest }
    return sets.sorted { distance(of: $0) < distance(of: $1) }.prefix(Self.maximumRelaxations).map { set in
      Shortfall.sentence(
        set.requirements.map { (words($0).shortfall, available($0, in: set)) },
        on: set.slots.compactMap { columns.nodes[$0]?.value }, of: nodeCount, showsNodes: showsNodes)
    }
  }

  /// Whether only the gap that preemption needs between priorities keeps the group from a full node.
  var isPriorityTooClose: Bool {
    let full = slotsOfSet.filter { $0.key.allSatisfy { [.resource, .device, .port].contains(words($0).kind) } }
    return obstacles.isPriorityTooClose(on: full.values.joined().filter(columns.isCandidate))
  }

  private func words(_ number: Int) -> RequirementWords { RequirementWords(unmet[number], of: job, obstacles) }

  /// The most that one of the nodes has free of what a requirement counts; -1 if it counts nothing.
  private func available(_ number: Int, in set: NodeSet) -> Int64 {
    guard let quantity = unmet[number].quantity else { return -1 }
    return set.slots.reduce(0) { max($0, obstacles.available(quantity, $1)) }
  }

  private func distance(of set: NodeSet) -> Distance {
    if set.requirements.contains(where: { words($0).kind.rulesNodeOut }) { return .infeasible }
    return set.slots.contains(where: columns.isCandidate) ? .full : .closed
  }
}
