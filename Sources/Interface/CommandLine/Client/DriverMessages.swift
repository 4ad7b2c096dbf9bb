internal import Codec
internal import Linux
internal import Model

/// Prints what drivers report while the tasks of a deployment start, such as the progress of an image's pull.
struct DriverMessages {
  private struct Key: Hashable {
    var node: Identifier
    var text: String
  }

  /// Tasks that share a pull on one node report the same.
  private var shown: Set<Key> = []
  private var nextLook: Int64 = 0
  /// Whether a task may still report something. Its events do not wake a query on the deployment.
  private(set) var expectsMore: Bool = true

  /// Prints the messages that are new, at most once a second while the deployment runs.
  mutating func show(of deployment: Deployment, _ monitor: Monitor) {
    let now = Clock.monotonicNanoseconds
    guard now >= nextLook || deployment.status != .running else {
      expectsMore = true
      return
    }
    nextLook = now + 900_000_000
    // Progress is an extra: the deployment is followed without it.
    let path = "/v1/deployment/allocations/\(deployment.id)"
    let allocations: [AllocationListStub] = (try? monitor.client.get(path, namespace: deployment.namespace)) ?? []
    expectsMore = allocations.isEmpty || allocations.contains { $0.clientStatus == .pending }
    for allocation in allocations where allocation.createIndex >= deployment.createIndex {
      for (task, state) in allocation.taskStates.sorted(by: { $0.key < $1.key }) {
        for event in state.events where [.driver, .driverFailure].contains(event.type) {
          guard shown.insert(Key(node: allocation.nodeID, text: event.displayMessage)).inserted else { continue }
          // The deployment tells the progress of a standby.
          if allocation.isStandby { continue }
          monitor.line(
            "Allocation \"\(monitor.invocation.shown(allocation.id))\", task \"\(task)\": \(event.displayMessage)")
        }
      }
    }
  }
}
