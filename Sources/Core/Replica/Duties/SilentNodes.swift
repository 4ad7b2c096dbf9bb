internal import Codec
internal import Model
public import Scheduler
public import State

// The entries that record what becomes of nodes that have missed their heartbeats.

extension NodeStatusChange {
  static func holding(_ node: Identifier, isMassLoss: Bool) -> NodeStatusChange {
    let cause: String = isMassLoss ? "like those of many others" : "after an outage of the servers"

    var change: NodeStatusChange = .init()
    change.node = node
    change.status = .initializing
    change.message = "Node heartbeat missed, \(cause): what runs on it is not replaced yet"
    change.missedHeartbeat = true
    return change
  }

  /// A node with allocations that may come back (`disconnect { lost_after }`) is disconnected before it is down.
  static func givingUp(_ node: Node, _ state: StateReader) -> NodeStatusChange {
    let mayComeBack: Bool = node.status != .disconnected && Disconnection.longest(on: node.id, state) != nil

    var change: NodeStatusChange = .init()
    change.node = node.id
    change.status = mayComeBack ? .disconnected : .down
    change.message = "Node heartbeat missed"
    change.missedHeartbeat = true
    return change
  }
}

extension NodeStatusUpdate {
  /// Gives up every node whose replacement is on hold, as if its time had run out.
  public static func endingHold(in state: StateReader, random: inout RandomBits) -> NodeStatusUpdate {
    var update: NodeStatusUpdate = .init()
    for (id, node) in state.nodes where state.contact(withNode: id) == .silent {
      update.updates.append(.givingUp(node.value, state))
    }
    return update.withEvaluations(state, random: &random)
  }

  /// Every job with something on a node that is given up is evaluated once, in the same entry.
  func withEvaluations(_ state: StateReader, random: inout RandomBits) -> NodeStatusUpdate {
    var update: NodeStatusUpdate = self
    var jobs: Set<JobKey> = []
    for change in updates where change.status != .initializing {
      let evaluations: [Evaluation] = nodeEvaluations(change.node, state, random: &random)
      update.evaluations += evaluations.filter { jobs.insert(JobKey($0.namespace, $0.jobID)).inserted }
    }
    return update
  }
}
