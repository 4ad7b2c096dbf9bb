import Codec
public import Model

extension State {
  mutating func apply(_ payload: NodeRegistration, _ changes: inout Changes) throws(StateError) {
    let slot = columns.slot(of: payload.node.id)
    let old = slot.flatMap { columns.nodes[$0] }
    var node: Node = completed(payload.node, after: old)
    guard !node.id.isNone else { throw .malformed("a node has no id") }
    if let old, !old.value.secretID.isNone, old.value.secretID != node.secretID { throw .wrongNodeSecret(node.id) }
    if let old {
      // Ready nodes register again whenever an attribute changes: ten such events would leave room for no other.
      if old.value.status != .ready {
        let message = old.value.status == .down ? "Node reregistered after having been down" : "Node reregistered"
        stamp.addEvent(message, subsystem: "Cluster", to: &node)
      }
    } else {
      node.createIndex = reader.index
      node.events = []
      stamp.addEvent("Node registered", subsystem: "Cluster", to: &node)
      forgetRemoval(of: node.id, &changes)
    }
    node.statusUpdatedAt = reader.time.nanoseconds / 1_000_000_000
    node.modifyIndex = reader.index
    if reader.nodePool(node.nodePool) == nil {
      var pool = NodePool()
      pool.name = node.nodePool
      put(pool, &changes)
    }
    put(node, at: slot, isRegistration: true, &changes)
    put(payload.evaluations, &changes)
  }

  /// What a client says of its node, with what the servers know of it.
  private func completed(_ reported: Node, after old: Shared<Node>?) -> Node {
    var node: Node = reported
    if node.nodePool.isEmpty { node.nodePool = "default" }
    addHostVolumeAccess(to: &node)
    node.computedClass = node.computeClass()
    if let old {
      node.createIndex = old.value.createIndex
      node.drain = old.value.drain
      node.drainStrategy = old.value.drainStrategy
      node.lastDrain = old.value.lastDrain
      node.schedulingEligibility = old.value.schedulingEligibility
      node.keepEvents(of: old.value)
      node.lastMissedHeartbeatIndex = old.value.lastMissedHeartbeatIndex
      node.lastAllocUpdateIndex = old.value.lastAllocUpdateIndex
      (node.statusUpdatedAt, node.modifyIndex) = (old.value.statusUpdatedAt, old.value.modifyIndex)
    }
    return node
  }

  /// The index since which a node is registered just so; nil if registering it would change something.
  public func index(ofRegistration node: Node) -> UInt64? {
    guard let old = reader.node(node.id), completed(node, after: old) == old.value,
      (Array(node.csiNodePlugins.keys) + node.csiControllerPlugins.keys).allSatisfy({
        reader.csiPlugins[Name($0)] != nil
      })
    else { return nil }
    return old.value.modifyIndex
  }

  /// Which entry is being applied: all that a change of a node needs of the state, which is too large to hand on for each.
  private struct Stamp {
    let index: UInt64
    let time: Timestamp

    func addEvent(_ message: String, subsystem: String, to node: inout Node) {
      var event = NodeEvent()
      event.message = message
      event.subsystem = subsystem
      event.timestamp = time
      event.createIndex = index
      node.add(event)
    }
  }

  private var stamp: Stamp { Stamp(index: reader.index, time: reader.time) }

  mutating func apply(_ payload: NodeDeregistration, _ changes: inout Changes) throws(StateError) {
    // A pass outlives the record of its node.
    for id in payload.nodes where reader.nodes[id] == nil && payload.revokedUntil == nil { throw .noSuchNode(id) }
    for id in payload.nodes { removeNode(id, &changes) }
    if let end = payload.revokedUntil { revokePasses(of: payload.nodes, until: end, &changes) }
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: NodeStatusUpdate, _ changes: inout Changes) throws(StateError) {
    // Each is looked up once: what clients report comes for hundreds of nodes at a time.
    let slots = try payload.updates.map { update throws(StateError) in try slot(of: update.node) }
    changes.records.reserveCapacity(slots.count + payload.evaluations.count)
    for (update, slot) in zip(payload.updates, slots) {
      change(slot, &changes) { stamp, node in
        node.status = update.status
        node.statusUpdatedAt = stamp.time.nanoseconds / 1_000_000_000
        if update.missedHeartbeat { node.lastMissedHeartbeatIndex = stamp.index }
        if !update.message.isEmpty { stamp.addEvent(update.message, subsystem: "Cluster", to: &node) }
      }
    }
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: NodeEligibilityUpdate, _ changes: inout Changes) throws(StateError) {
    let slot = try slot(of: payload.node)
    guard payload.eligibility == .ineligible || !columns.flags[slot].contains(.draining) else {
      throw .malformed("node \(payload.node) is being drained; end the drain to make it eligible")
    }
    change(slot, &changes) { stamp, node in
      node.lastDrain?.meta[DrainMetadata.reopeningKey] = nil
      guard node.schedulingEligibility != payload.eligibility else { return }
      node.schedulingEligibility = payload.eligibility
      let message = payload.eligibility == .eligible ? "eligible" : "ineligible"
      stamp.addEvent("Node marked as \(message) for scheduling", subsystem: "Cluster", to: &node)
    }
    put(payload.evaluations, &changes)
  }

  mutating func apply(_ payload: NodeDrainUpdate, _ changes: inout Changes) throws(StateError) {
    change(try slot(of: payload.node), &changes) { stamp, node in
      let wasDraining = node.drainStrategy != nil
      var last = node.lastDrain ?? DrainMetadata()
      if let strategy = payload.strategy {
        if !wasDraining {
          last = DrainMetadata()
          last.startedAt = stamp.time
        }
        last.status = .draining
        node.schedulingEligibility = .ineligible
        var strategy = strategy
        if strategy.startedAt.isZero { strategy.startedAt = node.drainStrategy?.startedAt ?? stamp.time }
        node.drainStrategy = strategy
        stamp.addEvent("Node drain strategy set", subsystem: "Drain", to: &node)
      } else {
        last.status = payload.completed ? .complete : .canceled
        node.drainStrategy = nil
        if payload.markEligible { node.schedulingEligibility = .eligible }
        stamp.addEvent(
          payload.completed ? "Node drain complete" : "Node drain disabled", subsystem: "Drain", to: &node)
      }
      last.updatedAt = stamp.time
      if !payload.meta.isEmpty { last.meta = payload.meta }
      if wasDraining || payload.strategy != nil { node.lastDrain = last }
      if payload.strategy == nil, !payload.completed { node.lastDrain?.meta[DrainMetadata.reopeningKey] = nil }
      node.drain = node.drainStrategy != nil
    }
    put(payload.evaluations, &changes)
  }

  private func slot(of node: Identifier) throws(StateError) -> Int {
    guard let slot = columns.slot(of: node) else { throw .noSuchNode(node) }
    return slot
  }

  private mutating func change(
    _ slot: Int, _ changes: inout Changes, _ body: (Stamp, inout Node) -> Void
  ) {
    guard var node = columns.nodes[slot]?.value else { return }
    body(stamp, &node)
    node.modifyIndex = reader.index
    put(node, at: slot, &changes)
  }
}
