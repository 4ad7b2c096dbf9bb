internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Which nodes were heard of, and until when each is believed to be alive.
///
/// A node that misses its heartbeat is given up, unless its silence is probably no fault of its own. Then replacement is held:
/// the node is `initializing` (`NodeContact.silent`), which takes nothing new and gives up nothing. There are two causes:
///
/// - Many nodes are silent together. A switch has failed, or this server's connection, and to replace what runs on them would
///   bury those that are left. This hold ends early when so many are back that the rest is no mass.
/// - The servers have had an outage, from which the node may need longer to come back.
///
/// No hold lasts longer than `failoverHeartbeatTTL`.
struct Heartbeats {
  private let minimum: Nanoseconds
  private let grace: Nanoseconds
  private let perSecond: Double
  private let lossLimit: Double
  private let longestHold: Nanoseconds
  /// The nodes that are held, and until when at most.
  private var held: [Identifier: Timestamp] = [:]
  /// The nodes that this leader has yet to hear of, and that are held until then however few they are.
  private var awaited: [Identifier: Timestamp] = [:]
  private var deadlines: [Identifier: Timestamp] = [:]
  /// Until then, nodes count as coming back in a crowd.
  private var crowdEnd: Timestamp = Timestamp(nanoseconds: 0)
  /// When the held nodes were last given more time.
  private var extended: Timestamp = Timestamp(nanoseconds: 0)
  /// At most `resolution` after the earliest deadline; recomputed when it is reached.
  private(set) var nextDeadline: Timestamp?

  init(_ configuration: DutyConfiguration) {
    minimum = configuration.minHeartbeatTTL
    grace = configuration.heartbeatGrace
    perSecond = configuration.maxHeartbeatsPerSecond
    lossLimit = configuration.nodeLossLimit
    longestHold = configuration.failoverHeartbeatTTL
  }

  /// Fewer than so many are no mass, whatever their share.
  static let smallestHeldLoss = 5

  /// The least time between two passes over all nodes: 250 ms with 10,000. When thousands fall silent or come back, a pass for
  /// each would leave the leader no time for heartbeats.
  private var resolution: Nanoseconds { .milliseconds(Int64(deadlines.count / 40)) }

  /// How long after its last heartbeat a node counts as silent.
  var detectionTime: Nanoseconds { ttl(nodes: deadlines.count) + grace }

  /// A new leader has heard of nobody yet: every node gets a whole time to live and grace.
  mutating func begin(_ state: StateReader, now: Timestamp) {
    deadlines = [:]
    held = [:]
    awaited = [:]
    let until = now + ttl(nodes: state.nodes.count) + grace
    for (id, node) in state.nodes where node.value.status != .down {
      if node.value.status == .initializing {
        // The state does not say why the last leader held it, so it gets the rest of its time.
        let since: Timestamp = .init(nanoseconds: node.value.statusUpdatedAt * 1_000_000_000)
        held[id] = max(min(since, now) + longestHold, until)
        awaited[id] = held[id]
      }
      // One that is disconnected already has its allocations' time.
      let isDisconnected = node.value.status == .disconnected
      deadlines[id] = isDisconnected ? now + (Disconnection.longest(on: id, state) ?? .zero) : until
    }
    nextDeadline = deadlines.isEmpty ? nil : until
  }

  /// An outage of the servers has ended: the nodes that they knew before it get time to come back.
  mutating func awaitNodes(registeredBy index: UInt64, _ state: StateReader, now: Timestamp) {
    for (id, node) in state.nodes where node.value.createIndex <= index && deadlines[id] != nil {
      awaited[id] = now + longestHold
    }
  }

  /// A node that registered or came back is waited for from now on.
  mutating func note(_ node: Shared<Node>, _ state: StateReader, now: Timestamp) {
    let (id, status) = (node.value.id, node.value.status)
    if status != .initializing, held.removeValue(forKey: id) != nil {
      awaited[id] = nil
      if status == .ready { extendHeldNodes(now: now) }
      set(id, now + (status == .ready ? detectionTime : Disconnection.longest(on: id, state) ?? .zero))
    }
    if status == .down {
      forget(id)
    } else if deadlines[id] == nil {
      set(id, now + minimum + grace)
    }
  }

  /// The fault is being mended: the others get time to be heard of, too.
  private mutating func extendHeldNodes(now: Timestamp) {
    guard now < extended || now >= extended + resolution else { return }
    extended = now
    for (id, end) in held { set(id, min(now + detectionTime, end)) }
  }

  mutating func forget(_ node: Identifier) {
    deadlines[node] = nil
    held[node] = nil
    awaited[node] = nil
  }

  /// Counts a heartbeat. Returns the time within which the next one is expected.
  mutating func beat(_ node: Identifier, nodes: Int, now: Timestamp) -> Nanoseconds {
    let ttl = ttl(nodes: nodes)
    awaited[node] = nil
    set(node, now + ttl + grace)
    return ttl
  }

  /// A node has connected again. While more than 20 do so a second, as after the failure of a server, those that are silent may
  /// be waiting in line: they get 10 ms more for each node of the cluster.
  mutating func noteReturn(now: Timestamp) {
    crowdEnd = min(max(crowdEnd, now) + .milliseconds(50), now + minimum + grace)
  }

  /// Moves every deadline: the clock they are measured on was set.
  mutating func shift(by jump: Nanoseconds) {
    deadlines = deadlines.mapValues { $0 + jump }
    nextDeadline = nextDeadline.map { $0 + jump }
    held = held.mapValues { $0 + jump }
    awaited = awaited.mapValues { $0 + jump }
    crowdEnd = crowdEnd + jump
  }

  private func ttl(nodes: Int) -> Nanoseconds {
    max(minimum, Nanoseconds(Int64(Double(nodes) / max(perSecond, 0.001) * 1e9)))
  }

  private mutating func set(_ node: Identifier, _ deadline: Timestamp) {
    deadlines[node] = deadline
    if nextDeadline.map({ deadline < $0 }) ?? true { nextDeadline = deadline }
  }

  /// What has come of nodes that were silent for too long.
  struct Silence {
    /// Marks them.
    var update = NodeStatusUpdate()
    /// Says that so many are silent that nothing of theirs is replaced.
    var alarm: String?
  }

  /// The nodes that were silent for too long, as an entry that marks them; nil when there are none. A node with
  /// allocations that may come back (`disconnect { lost_after }`) is disconnected first, and down when the last of those
  /// is given up.
  mutating func expired(now: Timestamp, _ state: StateReader) -> Silence? {
    guard let deadline = nextDeadline, deadline <= now else { return nil }
    if now < crowdEnd, let last = deadlines.values.min().map({ $0 + .milliseconds(Int64(deadlines.count) * 10) }),
      now < last
    {
      nextDeadline = min(crowdEnd, last)
      return nil
    }
    let silent = deadlines.filter { $0.value <= now }.keys.sorted()
    let loss = loss(now: now, state)
    let isMassLoss = loss.silent >= Self.smallestHeldLoss && Double(loss.silent) > lossLimit * Double(loss.all)
    for id in silent { deadlines[id] = nil }
    var silence = Silence()
    for id in silent {
      guard let node = state.node(id)?.value, node.status != .down else { continue }

      let holdEnd: Timestamp? = awaited[id] ?? (isMassLoss ? held[id] ?? now + longestHold : nil)
      if let holdEnd, now < holdEnd, node.status != .disconnected {
        held[id] = holdEnd
        deadlines[id] = min(now + ttl(nodes: loss.all) + grace, holdEnd)
        if node.status != .initializing { silence.update.updates.append(.holding(id, isMassLoss: isMassLoss)) }
      } else {
        let change: NodeStatusChange = .givingUp(node, state)
        if change.status == .disconnected { deadlines[id] = now + (Disconnection.longest(on: id, state) ?? .zero) }
        silence.update.updates.append(change)
      }
    }
    nextDeadline = deadlines.values.min().map { max($0, now + resolution) }
    if isMassLoss, silence.update.updates.contains(where: { $0.status == .initializing }) {
      silence.alarm =
        "\(loss.silent) of \(loss.all) nodes missed their heartbeats at once: assuming a network fault and "
        + "not replacing their allocations for up to \(longestHold) (failover_heartbeat_ttl). If the nodes are lost, "
        + "run `serai node end-hold`"
    }
    return silence.update.updates.isEmpty ? nil : silence
  }

  /// How many nodes were not heard of for longer than clients take between two heartbeats, and among how many.
  private func loss(now: Timestamp, _ state: StateReader) -> (silent: Int, all: Int) {
    // A client beats when two thirds of its time have passed at the latest; an eighth of the grace is for the way.
    let least = Nanoseconds(ttl(nodes: deadlines.count).count / 3) + Nanoseconds(grace.count / 8 * 7)
    var (silent, all) = (0, 0)
    for (id, deadline) in deadlines where state.node(id)?.value.status != .disconnected {
      all += 1
      if held[id] != nil || deadline - now < least { silent += 1 }
    }
    return (silent, all)
  }
}
