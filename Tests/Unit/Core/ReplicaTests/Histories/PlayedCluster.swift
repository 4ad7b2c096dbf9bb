import Codec
import Model
import Scheduler
import State

@testable import Replica

/// A leader's duties on a state, and clients that behave as clients do, on one clock that jumps from event to event: hours
/// pass in milliseconds, and everything follows from the seed.
struct PlayedCluster {
  var state = State()
  var duties: Duties
  var configuration = DutyConfiguration()
  var now = Timestamp(nanoseconds: 1_700_000_000_000_000_000)
  var index: UInt64 = 1
  var random: RandomBits
  var clients: [Identifier: PlayedClient] = [:]
  /// What was not as it must be, in the order of finding.
  var violations: [String] = []
  /// What happened, for whoever looks for the reason.
  let story = Story()
  var keepsStory = false
  let features = ClusterFeatures(usesStandbys: false)
  /// While faults are on, tasks fail by chance.
  var hasFaults = true
  private var events: [Event] = []
  private var eventNumber = 0

  private struct Event {
    let time: Timestamp
    let number: Int
    let action: PlayedClient.Action
    let node: Identifier
    func comes(before other: Event) -> Bool { time == other.time ? number < other.number : time < other.time }
  }

  init(seed: UInt64, _ configure: (inout DutyConfiguration) -> Void = { _ in }) {
    random = RandomBits(seed: seed)
    configure(&configuration)
    duties = Duties(configuration: configuration, random: RandomBits(seed: seed &+ 1))
    duties.begin(state, now: now)
  }

  var reader: StateReader { state.reader }

  func note(_ text: @autoclosure () -> String) {
    if keepsStory {
      story.lines.append("\((now - Timestamp(nanoseconds: 1_700_000_000_000_000_000)).description): \(text())")
    }
  }

  // MARK: the server

  /// Applies an entry as the leader does, and does what it asks for. Nil when the state refuses it.
  @discardableResult
  mutating func propose(_ entry: LogEntry) -> Changes? {
    let changes = apply(entry)
    work()
    return changes
  }

  private mutating func apply(_ entry: LogEntry) -> Changes? {
    guard case .success(let changes) = state.apply(entry, index: index + 1, time: now) else { return nil }
    index += 1
    duties.note(changes, state.reader, columns: state.columns, now: now)
    for record in changes.records {
      switch record {
      case .allocation(let allocation), .allocationRemoved(let allocation): tell(allocation.value.nodeID)
      default: break
      }
    }
    check(changes)
    return changes
  }

  /// What the leader does of its own accord until there is nothing more to do now.
  mutating func work() {
    var steps = 0
    while let action = duties.next(state, now: now, features: features, stopwatch: { 0 }) {
      steps += 1
      if steps > 3_000 {
        violations.append("the leader does not come to an end: \(action)")
        return
      }
      switch action {
      case .propose(let entry):
        if keepsStory { describe(entry) }
        if apply(entry) == nil { violations.append("the state refuses what the leader proposes: \(entry)") }
      case .notice(let notice): note(notice.message)
      case .brokenInvariant(let problem): violations.append(problem)
      case .proceed: break
      }
    }
  }

  /// Another server takes over: all that duties know is what the state says.
  mutating func changeLeader() {
    note("another leader")
    if !duties.queue.hasSameEntries(as: WaitQueue(state)) { violations.append("a rebuilt queue has other entries") }
    duties = Duties(configuration: configuration, random: RandomBits(seed: random.next()))
    duties.begin(state, now: now)
    work()
  }

  private func describe(_ entry: LogEntry) {
    guard case .planResult(let plan) = entry else {
      let text = "\(entry)"
      return note("leader: " + text.prefix(160))
    }
    guard !plan.placements.isEmpty || !plan.changes.isEmpty || !plan.deploymentUpdates.isEmpty else { return }
    let job = reader.job(JobKey(plan.namespace, plan.jobID))?.spec.value
    note(
      "plan of \(plan.jobID) v\(plan.jobVersion) (\(plan.evaluations.first?.triggeredBy.rawValue ?? "")): places "
        + plan.placements.map { placement in
          let name =
            job?.taskGroups.indices.contains(placement.group) == true
            ? job?.taskGroups[placement.group].name ?? "" : "?"
          return
            "\(name)[\(placement.nameIndex)]\(placement.canary ? " canary" : "") \(placement.id.short) on \(reader.node(plan.nodes[placement.node])?.value.name ?? "")"
        }.joined(separator: ", ")
        + "; changes "
        + plan.changes.map {
          "\($0.id.short) \($0.desiredStatus?.rawValue ?? "") \($0.clientStatus?.rawValue ?? "") \($0.desiredDescription ?? "")"
        }.joined(separator: ", ") + "; deployments " + plan.deploymentUpdates.map(\.description).joined(separator: ", ")
    )
  }

  // MARK: time

  mutating func schedule(_ action: PlayedClient.Action, on node: Identifier, after wait: Nanoseconds) {
    eventNumber += 1
    let event = Event(time: now + wait, number: eventNumber, action: action, node: node)
    var (low, high) = (0, events.count)
    // The next one stands last.
    while low < high {
      let middle = (low + high) / 2
      if event.comes(before: events[middle]) { low = middle + 1 } else { high = middle }
    }
    events.insert(event, at: low)
  }

  /// Lets time pass, with all that happens in it.
  mutating func run(for time: Nanoseconds) {
    let end = now + time
    var looks = 0
    while violations.isEmpty {
      let next = min(events.last?.time ?? end, duties.nextDeadline ?? end)
      guard next <= end else { break }
      looks = next > now ? 0 : looks + 1
      if looks > 5_000 { violations.append("something is due at \(next) and is not done") }
      now = max(now, next)
      if let event = events.last, event.time <= now {
        events.removeLast()
        happen(event.action, on: event.node)
      }
      work()
      if next == end, events.last.map({ $0.time > end }) ?? true, duties.nextDeadline.map({ $0 > end }) ?? true {
        break
      }
    }
    now = max(now, end)
  }

  // MARK: what must hold at every moment

  private mutating func check(_ changes: Changes) {
    violations += BatchRules.violations(in: changes, reader)
    var nodes: Set<Identifier> = []
    for case .allocation(let allocation) in changes.records { nodes.insert(allocation.value.nodeID) }
    for id in nodes.sorted() {
      guard let node = reader.node(id)?.value else { continue }
      let holding = reader.allocations(onNode: id).map(\.value).filter(\.holdsResources)
      let present = Set(holding.map(\.id))
      let now = holding.filter { $0.startsAfter.allSatisfy { !present.contains($0) } }
      if let found = Overuse.find(now, node) { violations.append("\(node.name) now: \(found)") }
      if let found = Overuse.find(holding.filter { $0.desiredStatus == .run }, node) {
        violations.append("\(node.name) in the end: \(found)")
      }
    }
  }
}

/// What happened in a cluster; copies of the cluster share it.
final class Story {
  var lines: [String] = []
}

/// More than a node has, or something twice, by plain sums over what allocations ask for.
enum Overuse {
  static func find(_ allocations: [StoredAllocation], _ node: Node) -> String? {
    let demands = allocations.map { Demand(of: $0.group ?? TaskGroup(), grants: $0.grants) }
    func sum(_ part: (Demand) -> Int32) -> Int64 { demands.reduce(0) { $0 + Int64(part($1)) } }
    let has = node.nodeResources ?? NodeResources()
    let names = allocations.map { "\($0.name) \($0.id.short)" }.joined(separator: ", ")
    if sum(\.cpu) > has.cpu.cpuShares { return "\(sum(\.cpu)) of \(has.cpu.cpuShares) MHz: \(names)" }
    if sum(\.memory) > has.memory.memoryMB { return "\(sum(\.memory)) of \(has.memory.memoryMB) MB: \(names)" }
    if sum(\.disk) > has.disk.diskMB { return "\(sum(\.disk)) of \(has.disk.diskMB) MB of disk: \(names)" }
    if node.nodeMaxAllocs > 0, allocations.count > node.nodeMaxAllocs { return "\(allocations.count) allocations" }
    var owners: [String: StoredAllocation] = [:]
    for allocation in allocations {
      for thing in things(of: allocation) {
        if let other = owners.updateValue(allocation, forKey: thing) {
          return "\(thing) is held by \(other.name) \(other.id.short) and \(allocation.name) \(allocation.id.short)"
        }
      }
    }
    return nil
  }

  static func things(of allocation: StoredAllocation) -> [String] {
    var things = allocation.ports.filter { !$0.ignoreCollision }.map { "port \($0.value)" }
    for grant in allocation.grants.values {
      things += grant.cores.map { "core \($0)" } + grant.instances.map { "device \($0.id)" }
    }
    return things + allocation.volumeClaims.filter(\.isExclusive).map { "volume \($0.volume.text)" }
  }
}
