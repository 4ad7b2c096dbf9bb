// What a network policy opens for a service's name besides the instances in the catalog: those of provider `nomad`, and those in
// their `shutdown_delay`, which have left the catalog and serve whoever has not heard.

import Codec
import Model

extension StoredAllocation {
  /// The published ports of its services, by name in lower case, from its stop until its end. While it runs, they are
  /// those of the tasks that offer no service, since a task that restarts has a `shutdown_delay` too.
  var drainingPorts: [(name: String, port: PortMapping)] {
    guard !ports.isEmpty, !isClientTerminal, isServerTerminal || clientStatus == .running else { return [] }
    guard let group, group.longestShutdownDelay > .zero else { return [] }

    // Nil stands for the group, whose services stay in the catalog through a restart.
    let owners: [JobTask?] =
      isServerTerminal
      ? [nil] + group.tasks.map(Optional.some)
      : group.tasks.filter { task in !reportedServices.contains { $0.task == task.name } }.map(Optional.some)

    return owners.flatMap { task in
      (task?.services ?? group.services).filter { $0.address.isEmpty }.flatMap { service in
        ports.filter { $0.label == service.portLabel }.map {
          (job.value.claimedName(of: service, in: group, task).lowercased(), $0)
        }
      }
    }
  }

  /// The names, in lower case, under which it may have `unlistedEndpoints`.
  var unlistedNames: [String] { drainingPorts.map(\.name) + services.map { $0.name.lowercased() } }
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
  /// The addresses and ports at which an allocation serves a name outside the catalog.
  /// - Parameter name: in lower case.
  func unlistedEndpoints(of id: Identifier, named name: String) -> [ServiceRegistration] {
    guard unlistedServices[Name(name)]?[id] != nil, let allocation = allocations[id]?.value,
      !isClosed(name, to: allocation.jobKey.namespace)
    else { return [] }

    let registered: [OfferedService] = allocation.services.filter { $0.name.lowercased() == name }
    let draining: [PortMapping] = allocation.drainingPorts.filter { $0.name == name }.map(\.port)
    return heldEndpoints(of: allocation, services: registered, ports: draining)
  }

  /// The namespaces that have an instance of a service now, with either provider.
  /// - Parameter name: in lower case.
  public func namespaces(offering name: String) -> Set<String> {
    let offerers: [IdentifierSet] = [catalog[Name(name)]?.allocations, unlistedServices[Name(name)]].compactMap { $0 }
    return Set(offerers.joined().compactMap { allocations[$0.key]?.value.jobKey.namespace })
  }
}

extension State {
  mutating func indexUnlistedServices(from old: StoredAllocation?, to new: StoredAllocation?) {
    let before: [String] = old?.unlistedNames ?? []
    let after: [String] = new?.unlistedNames ?? []
    guard before != after, let id = new?.id ?? old?.id else { return }

    for name in before { Self.remove(id, &reader.unlistedServices, Name(name)) }
    for name in after { Self.insert(id, &reader.unlistedServices, Name(name)) }
  }
}
