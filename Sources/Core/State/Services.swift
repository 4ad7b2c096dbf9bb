// Service registrations: a view of the allocations that run, never stored beside them. What an allocation offers is part
// of its record, so when it ends or its node is lost, its registrations are gone in the same apply.

public import Codec
public import Model

/// A service in a namespace; `id` is its name.
public typealias ServiceKey = JobKey

/// Who offers a service.
public struct ServiceOffers: Sendable {
  /// The allocations, each with one instance or more.
  var allocations = StateReader.IdentifierSet()
  /// How many registrations have each tag, so that a list of services reads no instance. Only for provider `nomad`.
  var tags: OrderedTable<Name, Int> = OrderedTable()
  /// Log index of the last change of any instance, removals included.
  public internal(set) var modifyIndex: UInt64 = 0

  /// How many allocations offer the service.
  public var allocationCount: Int { allocations.count }
}

extension StoredAllocation {
  /// The services of provider `nomad` that can be used now: none of an allocation that has ended or whose node is not
  /// heard of.
  public var services: [OfferedService] {
    liveServices.filter { !$0.isDeleted && $0.catalog == nil }
  }

  /// Those of both providers, also the deleted ones.
  var liveServices: [OfferedService] {
    isClientTerminal || clientStatus == .unknown ? [] : reportedServices
  }

  /// Those of `services` that have a registration. An ingress proxy sends requests to whatever is registered, so an instance
  /// that asks for them is left out while a check of it does not pass.
  var listedServices: [OfferedService] {
    listed(services)
  }

  fileprivate func listed(_ services: [OfferedService]) -> [OfferedService] {
    guard services.contains(where: \.isRouted) else { return services }
    let failing: Set<[String]> = Set(
      condition.checks.filter { $0.status != .passing && $0.status != .warning }.map {
        [$0.service, $0.task, $0.portLabel]
      })
    return services.filter { !$0.isRouted || !failing.contains([$0.name, $0.task, $0.portLabel]) }
  }

  /// The services as the client reported them last, also those that don't count.
  public var reportedServices: [OfferedService] { rare?.value.services ?? [] }

  fileprivate func registration(of service: OfferedService, datacenter: String) -> ServiceRegistration {
    var registration = ServiceRegistration()
    registration.id = service.id(allocation: id, group: groupName)
    registration.serviceName = service.name
    registration.namespace = jobKey.namespace
    registration.nodeID = nodeID
    registration.datacenter = datacenter
    registration.jobID = jobKey.id
    registration.allocID = id
    registration.tags = service.tags
    registration.address = service.address
    registration.port = service.port
    registration.meta = service.meta
    registration.hasFault = service.hasFault
    registration.hasLastingFault = service.hasLastingFault
    registration.createIndex = service.createIndex
    registration.modifyIndex = service.modifyIndex
    return registration
  }
}

extension StateReader {
  /// What an allocation has registered.
  public func registrations(of allocation: StoredAllocation) -> [ServiceRegistration] {
    let services = allocation.listedServices
    if services.isEmpty { return [] }
    let datacenter = node(allocation.nodeID)?.value.datacenter ?? ""
    return services.map { allocation.registration(of: $0, datacenter: datacenter) }
  }

  /// The instances of a service, by allocation; also those that `serving` leaves out.
  public func registrations(ofService key: ServiceKey) -> [ServiceRegistration] {
    offerers(ofService: key).flatMap { registrations(of: $0.key, named: key.id) }
  }

  /// Whether a service has an instance without a fault, so that those with a lasting one are left out.
  public func hasPassingInstance(ofService key: ServiceKey) -> Bool {
    offerers(ofService: key).contains { registrations(of: $0.key, named: key.id).contains { !$0.hasFault } }
  }

  /// The services of one namespace, by name.
  public func serviceKeys(inNamespace namespace: String) -> [ServiceKey] {
    services.from(ServiceKey(namespace, "")).prefix { $0.key.namespace == namespace }.map(\.key)
  }

  /// The allocations that offer a service.
  public func offerers(ofService key: ServiceKey) -> IdentifierSet { services[key]?.allocations ?? IdentifierSet() }

  /// One allocation's instances of a service.
  public func registrations(of id: Identifier, named name: String) -> [ServiceRegistration] {
    guard let allocation = allocations[id]?.value, !isClosed(name, to: allocation.jobKey.namespace) else { return [] }
    let datacenter: String = node(allocation.nodeID)?.value.datacenter ?? ""
    let all: [OfferedService] = allocation.liveServices
    let named: [OfferedService] = all.indices.filter { all[$0].name == name }.map { all[$0] }
    return allocation.listed(named.filter { !$0.isDeleted && $0.catalog == nil }).map {
      allocation.registration(of: $0, datacenter: datacenter)
    }
  }

  /// A service as lists show it: with the tags of all its instances.
  public func stub(ofService key: ServiceKey) -> ServiceRegistrationStub {
    var stub = ServiceRegistrationStub()
    stub.serviceName = key.id
    if !isClosed(key.id, to: key.namespace) { stub.tags = services[key]?.tags.map(\.key.text) ?? [] }
    return stub
  }

  /// The index of the last change of a service: what a blocking query on it waits to move.
  public func index(ofService key: ServiceKey) -> UInt64 { services[key]?.modifyIndex ?? index(of: .services) }
}

extension State {
  /// What a client reports, with what the servers know of the same services.
  func merged(_ reported: [OfferedService], _ known: [OfferedService]) -> [OfferedService] {
    let earlier: [OfferedService.Identity: [OfferedService]] = Dictionary(grouping: known, by: \.identity)
    return reported.map { service in
      var service = service
      guard let before = earlier[service.identity]?.first else {
        (service.createIndex, service.modifyIndex) = (reader.index, reader.index)
        return service
      }
      let isDeleted = before.isDeleted || service.isDeleted
      let isSame = before.asReported == service.asReported && before.isDeleted == isDeleted
      service.isDeleted = isDeleted
      service.createIndex = before.createIndex
      service.modifyIndex = isSame ? before.modifyIndex : reader.index
      return service
    }
  }

  /// Keeps the registrations in step with an allocation's change.
  mutating func register(_ old: StoredAllocation?, _ new: StoredAllocation?, _ changes: inout Changes) {
    indexUnlistedServices(from: old, to: new)
    if old?.liveServices.isEmpty != false, new?.liveServices.isEmpty != false { return }
    updateCatalog(old, new, &changes)
    let (before, after) = (old?.listedServices ?? [], new?.listedServices ?? [])
    let (wereOffered, offered) = (old?.services ?? [], new?.services ?? [])
    if before == after, wereOffered == offered { return }
    let datacenter = (new ?? old).flatMap { reader.node($0.nodeID)?.value.datacenter } ?? ""
    var names: Set<Name> = Set(offered.differing(from: wereOffered).map { Name($0.name) })
    if let old {
      let kept: Set<OfferedService.Identity> = Set(after.map(\.identity))
      for service in before where !kept.contains(service.identity) {
        names.insert(Name(service.name))
        changes.records.append(.serviceRemoved(old.registration(of: service, datacenter: datacenter)))
      }
    }
    if let new {
      for service in after.missing(in: before) {
        names.insert(Name(service.name))
        changes.records.append(.service(new.registration(of: service, datacenter: datacenter)))
      }
    }
    guard let allocation = new ?? old else { return }
    let offeredNames: Set<Name> = Set(offered.map { Name($0.name) })
    for name in names.sorted().map(\.text) {
      if offeredNames.contains(Name(name)) {
        offer(name, by: allocation, at: reader.index)
      } else {
        let index: UInt64 = reader.index
        reader.services.modify(ServiceKey(allocation.jobKey.namespace, name), initial: ServiceOffers()) { offers in
          offers.allocations.remove(allocation.id)
          offers.modifyIndex = index
          return !offers.allocations.isEmpty
        }
      }
    }
    countTags(of: after, in: allocation.jobKey.namespace, 1)
    countTags(of: before, in: allocation.jobKey.namespace, -1)
    changes.tables.insert(.services)
  }

  /// Adds registrations to their services' counts of tags, or takes them off. A service that has gone stays away.
  mutating func countTags(of services: [OfferedService], in namespace: String, _ amount: Int) {
    for service in services where !service.tags.isEmpty {
      reader.services.modify(ServiceKey(namespace, service.name), initial: ServiceOffers()) { offers in
        for tag in service.tags {
          offers.tags.modify(Name(tag), initial: 0) { count in
            count += amount
            return count > 0
          }
        }
        return !offers.allocations.isEmpty
      }
    }
  }

  /// Writes down that an allocation offers a service.
  mutating func offer(_ name: String, by allocation: StoredAllocation, at index: UInt64) {
    reader.services.modify(ServiceKey(allocation.jobKey.namespace, name), initial: ServiceOffers()) { offers in
      offers.allocations.set(allocation.id, StateReader.Nothing())
      offers.modifyIndex = index
      return true
    }
  }
}

extension [OfferedService] {
  /// Those that `others` does not have, or has otherwise.
  func missing(in others: [OfferedService]) -> [OfferedService] {
    let known: [OfferedService.Identity: [OfferedService]] = Dictionary(grouping: others, by: \.identity)
    return filter { known[$0.identity]?.contains($0) != true }
  }

  /// Those that only one of the two lists has.
  func differing(from others: [OfferedService]) -> [OfferedService] {
    self == others ? [] : missing(in: others) + others.missing(in: self)
  }
}
