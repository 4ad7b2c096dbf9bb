import Codec
import Model
import State

/// The node on which the least has to be sacrificed, for one placement of a group after the other.
///
/// Full nodes are mostly alike, and a look at what each lacks and who may go there is enough to tell which are. Of those that
/// are alike one is searched, and only when nothing smaller can be had elsewhere: the first placement on 10,000 nodes costs
/// about as much as that look. After that only the node that a placement has changed is looked at again.
///
/// Between equal sacrifices the node with fewer allocations of the group comes first, and then the one with the lower id:
/// nothing is drawn here, so that those go who `job plan` said would.
struct PreemptionRanking {
  private struct Member: Ranked {
    let collisions: Int
    let node: Identifier
    let slot: Int
    let revision: Int32

    func comes(before other: Member) -> Bool {
      collisions != other.collisions ? collisions < other.collisions : node < other.node
    }
  }

  /// Nodes from which the same would have to go.
  private struct Group: Ranked {
    /// The smallest, or as long as it isn't exact, no larger than that.
    var sacrifice: PreemptionCost
    var isExact: Bool
    var members: Heap<Member>

    init(_ estimate: PreemptionSearch.Estimate, _ members: [Member]) {
      (sacrifice, isExact) = (estimate.sacrifice, estimate.isExact)
      self.members = Heap(members)
    }

    func comes(before other: Group) -> Bool {
      if sacrifice < other.sacrifice { return true }
      if other.sacrifice < sacrifice { return false }
      guard let member = members.first else { return false }
      return other.members.first.map { member.comes(before: $0) } ?? true
    }
  }

  private var preemption: NodePreemption
  private var losses: ServiceLosses
  private var groups = Heap<Group>([])
  /// By slot; -1 for nodes that don't suit.
  private var revisions: [Int32]
  /// The nodes of the gangs that the last choice breaks, where preemption has become cheaper.
  private var nodesOfBrokenGangs: Set<Identifier> = []

  init(
    _ preemption: NodePreemption, ranking: GroupRanking, use: NodeUse, stopped: Set<Identifier>, losses: ServiceLosses
  ) {
    self.preemption = preemption
    self.losses = losses
    revisions = Array(repeating: -1, count: use.columns.count)
    let areAlike = !preemption.asksNamedThings
    var found: [(estimate: PreemptionSearch.Estimate, members: [Member])] = []
    // -1 for those where nothing would be enough.
    var places: [UInt64: Int] = [:]
    for slot32 in ranking.suitableSlots {
      let slot = Int(slot32)
      revisions[slot] = 0
      let member = member(slot, ranking, use)
      let likeness = areAlike ? preemption.likeness(slot, use: use, stopped: stopped) : nil
      if let likeness, let place = places[likeness] {
        if place >= 0 { found[place].members.append(member) }
        continue
      }
      let estimate = self.preemption.survey(slot, use: use, stopped: stopped) ? self.preemption.estimate() : nil
      if let likeness { places[likeness] = estimate == nil ? -1 : found.count }
      if let estimate { found.append((estimate, [member])) }
    }
    groups = Heap(found.map { Group($0.estimate, $0.members) })
  }

  private func member(_ slot: Int, _ ranking: GroupRanking, _ use: NodeUse) -> Member {
    Member(
      collisions: ranking.allocationsOfGroup(on: slot), node: use.columns.ids[slot], slot: slot,
      revision: revisions[slot])
  }

  /// The best choice; nil when nothing that may be preempted is enough.
  /// - Parameters:
  ///   - incumbent: the allocation that is replaced: on its own node its room counts as free, too.
  ///   - explaining: how many of the best nodes are to be shown with their scores.
  mutating func choose(
    index: Int, replacing incumbent: GroupRanking.Incumbent?, explaining: Int, ranking: inout GroupRanking,
    use: NodeUse, stopped: Set<Identifier>, random: inout RandomBits
  ) -> GroupRanking.Choice? {
    var found = best(index: index, ranking: ranking, use: use, stopped: stopped, random: &random)
    if let incumbent, ranking.suits(incumbent.slot, use.columns),
      ranking.isOpen(incumbent.slot, replacing: incumbent, use.columns)
    {
      let ending = stopped.union([incumbent.allocation.id])
      if let stay = preemption.solve(incumbent.slot, use: use, stopped: ending, losses: losses),
        found.map({ !($0.sacrifice < stay.sacrifice) }) ?? true,
        let choice = preemption.choice(incumbent.slot, stay, index: index, use: use, stopped: ending, random: &random)
      {
        found = (choice, stay.sacrifice)
      }
    }
    guard let (best, sacrifice) = found else { return nil }
    var choice = best
    for victim in choice.victims {
      guard let gang = preemption.gang(of: victim.value), !gang.isBroken(byStopping: stopped) else { continue }
      nodesOfBrokenGangs.formUnion(gang.nodes)
    }
    if explaining > 0 {
      let gone = stopped.union(choice.victims.map(\.value.id)).union(choice.startsAfter)
      let own = ranking.explanation(
        of: choice.slot, free: use.free(choice.slot, without: gone), sacrifice: sacrifice, use.columns)
      let others = others(than: choice.slot, limit: explaining - 1, &ranking, use, stopped)
      choice.bestNodes = [own] + others
    }
    for victim in choice.victims { losses.add(victim.value) }
    return choice
  }

  /// The best of the nodes that were not chosen.
  private func others(
    than chosen: Int, limit: Int, _ ranking: inout GroupRanking, _ use: NodeUse, _ stopped: Set<Identifier>
  ) -> [NodeScoreMeta] {
    var shown: [NodeScoreMeta] = []
    var rest = self
    while shown.count < limit, let (slot, solution) = rest.front(ranking, use, stopped) {
      rest.removeFront()
      if slot == chosen { continue }
      let free = use.free(slot, without: stopped.union(solution.victims))
      shown.append(ranking.explanation(of: slot, free: free, sacrifice: solution.sacrifice, use.columns))
    }
    return shown
  }

  private mutating func best(
    index: Int, ranking: GroupRanking, use: NodeUse, stopped: Set<Identifier>, random: inout RandomBits
  ) -> (choice: GroupRanking.Choice, sacrifice: PreemptionCost)? {
    while let (slot, solution) = front(ranking, use, stopped) {
      if let choice = preemption.choice(slot, solution, index: index, use: use, stopped: stopped, random: &random) {
        return (choice, solution.sacrifice)
      }
      removeFront()
    }
    return nil
  }

  /// The node with the smallest sacrifice of those that are open. It stays where it is: when something is placed there,
  /// `changed` outdates it.
  private mutating func front(
    _ ranking: GroupRanking, _ use: NodeUse, _ stopped: Set<Identifier>
  ) -> (slot: Int, solution: NodePreemption.Solution)? {
    while !groups.isEmpty {
      guard let member = groups.first?.members.first, member.revision == revisions[member.slot],
        ranking.isOpen(member.slot, replacing: nil, use.columns),
        let (expected, isExact) = groups.first.map({ ($0.sacrifice, $0.isExact) }),
        let solution = preemption.solve(member.slot, use: use, stopped: stopped, losses: isExact ? losses : nil)
      else {
        removeFront()
        continue
      }
      guard isExact else {
        groups.changeFirst { group in (group.sacrifice, group.isExact) = (solution.sacrifice, true) }
        continue
      }
      guard expected < solution.sacrifice else { return (member.slot, solution) }

      // Nodes that are alike may run different services. Losses only raise a cost, so the others keep their place.
      removeFront()
      groups.insert(Group(PreemptionSearch.Estimate(sacrifice: solution.sacrifice, isExact: true), [member]))
    }
    return nil
  }

  private mutating func removeFront() {
    groups.changeFirst { $0.members.removeFirst() }
    // One without members comes after its equals, and is found when it is first.
    if groups.first?.members.isEmpty == true { groups.removeFirst() }
  }

  /// Looks again at a node that the plan has changed, and at the other nodes of the gangs that it has preempted there.
  mutating func changed(_ slot: Int, ranking: GroupRanking, use: NodeUse, stopped: Set<Identifier>) {
    let others = nodesOfBrokenGangs.compactMap { use.columns.slot(of: $0) }.filter { $0 != slot }.sorted()
    nodesOfBrokenGangs = []
    for slot in [slot] + others { review(slot, ranking, use, stopped) }
  }

  private mutating func review(_ slot: Int, _ ranking: GroupRanking, _ use: NodeUse, _ stopped: Set<Identifier>) {
    if revisions[slot] < 0 { return }
    revisions[slot] += 1
    guard preemption.survey(slot, use: use, stopped: stopped), let estimate = preemption.estimate() else { return }
    groups.insert(Group(estimate, [member(slot, ranking, use)]))
  }
}
