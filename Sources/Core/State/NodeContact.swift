public import Codec
import Model

/// Whether the servers hear a node. The leader records it in the node's status, so every server gives the same answer.
public enum NodeContact: Sendable {
  /// Its last heartbeat came in time.
  case heard
  /// It has missed its heartbeat, but replacement is on hold. Its allocations stay in DNS, and their health is unknown.
  case silent
  /// It has missed its heartbeat, and a `disconnect` block waits for it.
  case disconnected
  /// It is given up, or no longer registered.
  case down

  init(_ status: NodeStatus?) {
    self =
      switch status {
      case .ready: .heard
      case .initializing: .silent
      case .disconnected: .disconnected
      case .down, nil: .down
      }
  }
}

extension StateReader {
  /// Whether what a node last reported can be taken to hold now.
  public func contact(withNode id: Identifier) -> NodeContact { NodeContact(node(id)?.value.status) }
}

extension State {
  /// A node that falls silent or is heard again changes the health of its jobs, but none of their records.
  func noteContact(from old: Shared<Node>?, to new: Shared<Node>, _ changes: inout Changes) {
    guard let old, old.value.status != new.value.status else { return }

    for allocation in reader.allocations(onNode: new.value.id) where !allocation.value.isClientTerminal {
      changes.jobsWithChangedContact.append(allocation.value.jobKey)
    }
  }
}
