internal import Drivers
internal import Lifecycle
internal import Model
package import Workload

extension AllocationRunner {
  /// - Parameter name: a task with a network of its own; nil for the allocation's.
  package func portForward(to wanted: String, task name: String?) throws(ClientError) -> PortForward {
    let names = try taskNames(name)
    guard machine.status.status == .running else {
      throw ClientError(.conflict, "allocation \(id) is not running: it is \(machine.status.status.rawValue)")
    }
    let ports = plan.ports(visibleTo: names.count == 1 ? task(names[0]) : nil)
    let networks = ownNetworks
    if let network = (names.count == 1 ? networks[names[0]] : nil) ?? networks[""] ?? loopbackOnlyNetwork {
      return try PortForward(wanted, in: network, ports: ports)
    }
    let mode = plan.group.networks.first?.mode ?? ""
    guard mode.isEmpty || mode == "host" else {
      throw ClientError(.conflict, "the network of allocation \(id) is not up: try again when a task is running")
    }
    do throws(ClientError) { return try PortForward(wanted, onHost: ports) } catch {
      if networks.isEmpty { throw error }
      throw ClientError(error.code, error.message + ". For another port in a task's own network, name the task")
    }
  }

  /// The namespace of mode `none` has no file of its own, so it is entered through a running task.
  private var loopbackOnlyNetwork: OwnNetwork? {
    for name in machine.order where results(of: name).networkOwner == .isolatedGroup {
      guard machine.members[name]?.machine.isRunning == true, let pid = handles[name]?.pid, pid > 0 else { continue }
      return OwnNetwork(namespacePath: "/proc/\(pid)/ns/net")
    }
    return nil
  }
}
