// Through `shutdown_delay` an instance has left the catalog, and serves those who have not heard. Network policies keep the way to it open.

import Codec
import Model

extension StoredAllocation {
  /// The published ports of its services of provider `consul`, by name in lower case, from its stop until its end.
  var drainingPorts: [(name: String, port: PortMapping)] {
    guard isServerTerminal, !isClientTerminal, !ports.isEmpty, let group, group.longestShutdownDelay > .zero else {
      return []
    }
    return ([nil] + group.tasks.map(Optional.some)).flatMap { task in
      (task?.services ?? group.services).filter { $0.isConsul && $0.address.isEmpty }.flatMap { service in
        ports.filter { $0.label == service.portLabel }.map {
          (job.value.claimedName(of: service, in: group, task).lowercased(), $0)
        }
      }
    }
  }
}

extension TaskGroup {
  /// The delays of a stop that can follow each other: the group's, the leader's, the main tasks' and the others'.
  var longestShutdownDelay: Nanoseconds {
    var delays: [Nanoseconds] = [.zero, .zero, .zero]
    for task in tasks {
      let turn: Int = task.leader ? 0 : task.lifecycle == nil ? 1 : 2
      delays[turn] = max(delays[turn], task.shutdownDelay)
    }
    return delays.reduce(shutdownDelay ?? .zero, +)
  }
}

extension StateReader {
  /// An allocation's `drainingPorts` of one service.
  func drainingEndpoints(of id: Identifier, named name: String) -> [ServiceRegistration] {
    guard drainingServices[Name(name)]?[id] != nil, let allocation = allocations[id]?.value,
      !isClosed(name, to: allocation.jobKey.namespace)
    else { return [] }
    return allocation.drainingPorts.filter { $0.name == name }.map { _, port in
      var endpoint: ServiceRegistration = ServiceRegistration()
      (endpoint.nodeID, endpoint.address, endpoint.port) = (allocation.nodeID, port.hostIP, port.value)
      return endpoint
    }
  }
}

extension State {
  mutating func indexDraining(from old: StoredAllocation?, to new: StoredAllocation?) {
    guard let id = new?.id ?? old?.id else { return }
    for (name, _) in old?.drainingPorts ?? [] { Self.remove(id, &reader.drainingServices, Name(name)) }
    for (name, _) in new?.drainingPorts ?? [] { Self.insert(id, &reader.drainingServices, Name(name)) }
  }
}
