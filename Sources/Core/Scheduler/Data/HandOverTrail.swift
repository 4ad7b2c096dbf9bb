package import Codec
package import Model
package import State

/// Finds data that has moved since the snapshot that the servers were restored from.
///
/// The restored record names a node that has handed the data on, perhaps to a node that has done the same. Each sender keeps a
/// `HandOver` note. The trail begins at the recorded holder and follows these notes:
///
///     record: on m1      m1: "sent to m2"      m2: "sent to m3"      m3: "complete"      so m3 has the data
///
/// Invariant: every copy but the first was named by the node before it. So no node can claim data on its own word.
package struct HandOverTrail: Sendable {
  /// A copy to ask a node about.
  package struct Place: Hashable, Sendable {
    package let id: Identifier
    package let node: Identifier
  }

  /// A disk takes one step with each replacement of its instance. The limit ends a trail that a node makes up.
  private static let mostSteps: Int = 10_000

  /// The answers so far, beginning with the recorded holder's.
  package private(set) var copies: [DataCopy] = []
  /// Nil once the trail has ended.
  package private(set) var next: Place?

  private let counts: @Sendable (HandOver) -> Bool
  private var restoredAt: UInt64 = 0
  private var visited: Set<Place> = []
  /// Whether the notes lead in a circle, or never end.
  private var isEndless: Bool = false

  package init(of volume: DynamicHostVolume) {
    next = Place(id: volume.id, node: volume.nodeID)
    counts = { [id = volume.id] in $0.target == id }
  }

  /// - Parameter heir: the allocation that asks for the disk. A transfer to it is simply resumed.
  package init(of disk: InstanceDisk, for heir: Identifier, restoredAt: UInt64) {
    next = Place(id: disk.allocID, node: disk.nodeID)
    counts = { $0.target != heir }
    self.restoredAt = restoredAt
  }

  /// Takes the answer about `next`.
  package mutating func add(_ copy: DataCopy) {
    let asked = Place(id: copy.id, node: copy.nodeID)
    assert(asked == next, "a trail takes only the copy that it has asked for")
    copies.append(copy)
    visited.insert(asked)
    next = nil

    guard let note = copy.handOver, counts(note) else { return }
    let following = Place(id: note.target, node: note.nodeID)
    isEndless = visited.contains(following) || copies.count >= Self.mostSteps
    if !isEndless { next = following }
  }

  // MARK: Volumes

  /// The copy that the servers may adopt without an operator.
  package func adoptableCopy(of volume: DynamicHostVolume, _ state: StateReader) -> DataCopy? {
    assert(next == nil, "the trail has not been followed to its end")
    guard copies.count > 1, !isEndless, let last = copies.last else { return nil }

    // No task has written on the target of a move that was cut short in its last copy, so its source has all the data.
    let sender = copies[copies.count - 2]
    let move = sender.condition == .withdrawn ? sender.volume?.move?.id : nil
    let isCutShort = move != nil && last.condition == .partial && last.volume?.move?.id == move
    guard isCutShort || last.condition == .complete else { return nil }

    // Two copies that are both offered may both have been written to.
    let copy = isCutShort ? sender : last
    return state.nodes(offering: volume).allSatisfy { $0 == copy.nodeID } ? copy : nil
  }

  // MARK: Disks

  /// Where an instance's next allocation gets its data.
  package enum DiskSource: Equatable, Sendable {
    case copy(DataCopy)
    /// Ask again later: this node has not answered, or is still setting the data aside.
    case awaited(nodeName: String)
    /// The data was handed to this node, which no longer has it.
    case gone(nodeName: String)
  }

  package func diskSource(isRequired: Bool, _ state: StateReader) -> DiskSource {
    precondition(next == nil && !copies.isEmpty, "the trail has not been followed to its end")

    // A transfer that never finished has left the data with its sender.
    let wasInterrupted = copies.count > 1 && copies.last?.condition == .partial
    var steps = copies.count - (wasInterrupted ? 2 : 1)

    // So has one that the servers saw begin and not end, unless a receiver has the data. An enforced disk is renamed before the
    // servers hear of that.
    let hasArrived = [.complete, .inAllocation].contains(copies[steps].condition)
    let mayStillTell = copies[steps].condition == .unknown && state.node(copies[steps].nodeID)?.value.status == .ready
    let failed = copies.firstIndex { $0.handOver?.overrulesServers(restoredAt: restoredAt) == false }
    if let failed, !hasArrived, !mayStillTell { steps = min(steps, failed) }

    let recorded = copies[0]
    let last = copies[steps]

    switch last.condition {
    case _ where isEndless: break
    case .unknown:
      let mayAnswer = state.node(last.nodeID)?.value.status == .ready
      if isRequired || mayAnswer || steps == 0 { return .awaited(nodeName: last.nodeName) }
    case _ where steps == 0, .complete:
      return .copy(last)
    case .inAllocation:
      // The node moves the data of an allocation that the servers have forgotten, which would cut a transfer short.
      return state.allocation(last.id) == nil ? .awaited(nodeName: last.nodeName) : .copy(last)
    case .absent, .partial, .withdrawn, .unusable: break
    }

    // Old data serves a cache better than none. A hand-over within a node leaves no old data.
    let hasOldData = recorded.handOver?.nodeID != recorded.nodeID
    return hasOldData && !isRequired ? .copy(recorded) : .gone(nodeName: last.nodeName)
  }
}
