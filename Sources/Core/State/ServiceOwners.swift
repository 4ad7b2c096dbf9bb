// Which namespace may use the name of a service.

import Codec
public import Model

/// What the namespaces say about the names of services.
struct ListedNames: Sendable {
  /// What one namespace says.
  struct Listing: Equatable, Sendable {
    /// Its `service_names`, in lower case.
    let patterns: [String]
    let isConfined: Bool
  }

  private struct Claim: Sendable {
    let namespace: String
    let glob: Glob
  }

  /// Of the namespaces that have `service_names` or are confined.
  private(set) var byNamespace: OrderedTable<Name, Listing> = .init()
  /// By the bytes before a pattern's first `*`, so that a name is matched only against patterns that begin as it does.
  private var claims: OrderedTable<Name, [Claim]> = .init()
  /// How many claims have a key of each length.
  private var keyLengths: [Int: Int] = [:]

  var isEmpty: Bool { byNamespace.isEmpty }

  /// - Parameter listing: nil for none.
  mutating func set(_ listing: Listing?, of namespace: String) {
    let former: Listing? = byNamespace.remove(Name(namespace))
    for key in (former?.patterns ?? []).map(Self.key) {
      claims.modify(key, initial: []) { claims in
        claims.removeAll { $0.namespace == namespace }
        return !claims.isEmpty
      }
      let length = key.text.utf8.count
      keyLengths[length, default: 0] -= 1
      if keyLengths[length] == 0 { keyLengths[length] = nil }
    }

    guard let listing else { return }
    byNamespace.set(Name(namespace), listing)
    for pattern in listing.patterns {
      let key = Self.key(of: pattern)
      claims.modify(key, initial: []) { claims in
        claims.append(Claim(namespace: namespace, glob: Glob(pattern)))
        return true
      }
      keyLengths[key.text.utf8.count, default: 0] += 1
    }
  }

  /// The namespaces that list a name, in order.
  func owners(of name: String) -> [String] {
    let name = name.lowercased()
    var owners: Set<String> = []
    for length in keyLengths.keys where length <= name.utf8.count {
      let key = Name(String(decoding: name.utf8.prefix(length), as: UTF8.self))
      for claim in claims[key] ?? [] where claim.glob.matches(name) { owners.insert(claim.namespace) }
    }
    return owners.sorted()
  }

  private static func key(of pattern: String) -> Name {
    Name(String(decoding: pattern.utf8.prefix { $0 != UInt8(ascii: "*") }, as: UTF8.self))
  }
}

extension StateReader {
  /// Whether any name is closed to any namespace.
  public var hasListedNames: Bool { !listedNames.isEmpty }

  /// The namespaces that have a name in their `service_names`.
  public func namespaces(listing name: String) -> [String] { listedNames.owners(of: name) }

  /// Whether only other namespaces list a name. A confined one must list a name of the agents to use it.
  /// The name of a service's sidecar is closed with that of the service. A private name says itself whose it is.
  public func isClosed(_ name: String, to namespace: String) -> Bool {
    if let owner = PrivateName(parsing: name)?.namespace { return owner != namespace }
    if listedNames.isEmpty { return false }
    let suffix: String = MeshEndpoint.sidecarSuffix
    return isListedByOthers(name, than: namespace)
      || name.lowercased().hasSuffix(suffix) && isListedByOthers(String(name.dropLast(suffix.count)), than: namespace)
  }

  private func isListedByOthers(_ name: String, than namespace: String) -> Bool {
    let owners: [String] = namespaces(listing: name)
    let isReserved: Bool =
      listedNames.byNamespace[Name(namespace)]?.isConfined == true && AgentService(rawValue: name.lowercased()) != nil
    return (isReserved || !owners.isEmpty) && !owners.contains(namespace)
  }

  /// The same for a service and for those whose calls it accepts. A job does not choose its sidecar's name, so no glob takes that away.
  public func isClosed(_ service: OfferedService, to namespace: String) -> Bool {
    if listedNames.isEmpty, service.meshServices.isEmpty, PrivateName(parsing: service.name) == nil { return false }
    let isSidecar: Bool = service.meshServices.contains { $0 + MeshEndpoint.sidecarSuffix == service.name }
    return ((isSidecar ? [] : [service.name]) + service.meshServices).contains { isClosed($0, to: namespace) }
  }

  /// The namespaces whose jobs have a name in the mesh. One that only a node completes is that of its oldest allocation.
  public func namespaces(usingMeshName name: String) -> [String] {
    if let users = meshNames[Name(name.lowercased())] { return users.keys.sorted() }
    let oldest: Shared<StoredAllocation>? = meshEndpoints[Name(name)]?.compactMap { allocations[$0.key] }.min {
      $0.value.createIndex < $1.value.createIndex
    }
    return oldest.map { [$0.value.jobKey.namespace] } ?? []
  }

  /// Whether a namespace may have the certificate and the calls of a name in the mesh.
  public func isMeshNameOpen(_ name: String, to namespace: String, enforcesACLs: Bool) -> Bool {
    if let owner = PrivateName(parsing: name)?.namespace { return owner == namespace }
    var owners: [String] = namespaces(listing: name)
    if owners.isEmpty, enforcesACLs { owners = namespaces(usingMeshName: name) }
    return owners.isEmpty || owners.contains(namespace)
  }
}

extension State {
  /// A launched job is left out, because nothing checks the names that its parameters make.
  mutating func indexMeshNames(from old: StoredJob?, to new: StoredJob?) {
    for (job, amount) in [(old, -1), (new, 1)] {
      guard let job, job.spec.value.parentKey == nil else { continue }
      for name in job.spec.value.claimedNames(meshOnly: true).sorted() {
        reader.meshNames.modify(Name(name), initial: [:]) { users in
          let count: Int = users[job.key.namespace, default: 0] + amount
          users[job.key.namespace] = count > 0 ? count : nil
          return !users.isEmpty
        }
      }
    }
  }

  /// Has the services read again whose instances may have been hidden or shown since the listings were `old`.
  mutating func noteListedNames(since old: OrderedTable<Name, ListedNames.Listing>, _ changes: inout Changes) {
    guard changes.isRestoration || !touchedListings.isEmpty else { return }

    let new = reader.listedNames.byNamespace
    let namespaces: [Name] = changes.isRestoration ? old.map(\.key) + new.map(\.key) : touchedListings
    let changed = Set(namespaces).filter { old[$0] != new[$0] }.flatMap { [old[$0], new[$0]].compactMap { $0 } }
    if changed.isEmpty { return }

    let globs = changed.flatMap(\.patterns).map { Glob($0) }
    let hasConfined = changed.contains(where: \.isConfined)
    func isAffected(_ name: String) -> Bool {
      let name = name.lowercased()
      let suffix = MeshEndpoint.sidecarSuffix
      if name.hasSuffix(suffix), isAffected(String(name.dropLast(suffix.count))) { return true }
      return globs.contains { $0.matches(name) } || hasConfined && AgentService(rawValue: name) != nil
    }

    // A gateway is closed with any service whose calls it accepts.
    let proxies = reader.meshEndpoints.filter { isAffected($0.key.text) }.flatMap { $0.value.map(\.key) }
    let proxyNames = Set(
      proxies.flatMap { reader.allocations[$0]?.value.catalogServices ?? [] }.map { $0.name.lowercased() })
    for (name, var offers) in reader.catalog where isAffected(name.text) || proxyNames.contains(name.text) {
      offers.modifyIndex = reader.index
      reader.catalog.set(name, offers)
      changes.catalogNames.append(name.text)
    }
    for (key, var offers) in reader.services where isAffected(key.id) {
      offers.modifyIndex = reader.index
      reader.services.set(key, offers)
      changes.serviceKeys.append(key)
    }
    changes.tables.formUnion([.catalog, .services])
    changes.hasNewServiceOwners = true
  }
}
