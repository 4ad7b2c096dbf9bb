internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Which nodes were heard of, and until when each is believed to be alive.
///
/// Many nodes that fall silent together have not all failed: a switch has, or this server's own connection. To replace what
/// runs on them would bury those that are left, so it is held: such nodes are `initializing`, which takes nothing new and
/// gives up nothing, until they are heard of, or so many others are that what is still silent is no part of a larger fault.
struct Heartbeats {
  private let minimum: Nanoseconds
  private let grace: Nanoseconds
  private let perSecond: Double
  private let lossLimit: Double
  /// Silent, and held because of how many are.
  private var held: Set<Identifier> = []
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
  }

  /// Fewer than so many are no mass, whatever their share.
  static let smallestHeldLoss = 5

  /// The least time between two passes over all nodes: 250 ms with 10,000. When thousands fall silent or come back, a pass for
  /// each would leave the leader no time for heartbeats.
  private var resolution: Nanoseconds { .milliseconds(Int64(deadlines.count / 40)) }

  /// A new leader has heard of nobody yet: every node gets a whole time to live and grace.
  mutating func begin(_ state: StateReader, now: Timestamp) {
    (deadlines, held) = ([:], [])
    let until = now + ttl(nodes: state.nodes.count) + grace
    for (id, node) in state.nodes where node.value.status != .down {
      if node.value.status == .initializing { held.insert(id) }
      // One that is disconnected already has its allocations' time.
      let isDisconnected = node.value.status == .disconnected
      deadlines[id] = isDisconnected ? now + (Disconnection.longest(on: id, state) ?? .zero) : until
    }
    nextDeadline = deadlines.isEmpty ? nil : until
  }

  /// A node that registered or came back is waited for from now on.
  mutating func note(_ node: Shared<Node>, now: Timestamp) {
    let (id, status) = (node.value.id, node.value.status)
    if status != .initializing, held.remove(id) != nil, status == .ready, now < extended || now >= extended + resolution
    {
      extended = now
      // The fault is being mended: the others get time to be heard of, too.
      for other in held { set(other, now + ttl(nodes: deadlines.count) + grace) }
    }
    if status == .down {
      deadlines[id] = nil
    } else if deadlines[id] == nil {
      set(id, now + minimum + grace)
    }
  }

  mutating func forget(_ node: Identifier) {
    deadlines[node] = nil
    held.remove(node)
  }

  /// Counts a heartbeat. Returns the time within which the next one is expected.
  mutating func beat(_ node: Identifier, nodes: Int, now: Timestamp) -> Nanoseconds {
    let ttl = ttl(nodes: nodes)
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
    let isHeld = loss.silent >= Self.smallestHeldLoss && Double(loss.silent) > lossLimit * Double(loss.all)
    for id in silent { deadlines[id] = nil }
    var silence = Silence()
    for id in silent {
      guard let node = state.node(id)?.value, node.status != .down else { continue }
      var change = NodeStatusChange()
      change.node = id
      change.status = .down
      change.message = "Node heartbeat missed"
      change.missedHeartbeat = true
      if isHeld, node.status != .disconnected {
        held.insert(id)
        deadlines[id] = now + ttl(nodes: loss.all) + grace
        if node.status == .initializing { continue }
        change.status = .initializing
        change.message = "Node heartbeat missed, like those of many others: what runs on it is not replaced yet"
      } else if node.status != .disconnected, let lostAfter = Disconnection.longest(on: id, state) {
        change.status = .disconnected
        deadlines[id] = now + lostAfter
      }
      silence.update.updates.append(change)
    }
    nextDeadline = deadlines.values.min().map { max($0, now + resolution) }
    if isHeld, !silence.update.updates.isEmpty {
      silence.alarm =
        "\(loss.silent) of \(loss.all) nodes missed their heartbeats at once: assuming a network fault and "
        + "not replacing their allocations until most reconnect. Purge nodes that are permanently lost, or "
        + "raise max_node_loss_percent"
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
      if held.contains(id) || deadline - now < least { silent += 1 }
    }
    return (silent, all)
  }
}
