// Which namespace may use the name of a service.

import Codec
public import Model

/// What a namespace says about the names of services.
struct ListedNames: Equatable {
  /// Its `service_names`, in lower case.
  let globs: [Glob]
  let isConfined: Bool
}

/// The `ListedNames` of all namespaces. Finding who lists a name costs its length, however many namespaces there are.
struct ListedNameIndex: Equatable {
  private var byNamespace: [String: ListedNames] = [:]
  /// The globs of each namespace, under the hash of their bytes before the first `*`.
  private var byPrefix: [UInt64: [String: [Glob]]] = [:]

  static func == (left: Self, right: Self) -> Bool { left.byNamespace == right.byNamespace }

  var isEmpty: Bool { byNamespace.isEmpty }

  subscript(namespace: String) -> ListedNames? {
    get { byNamespace[namespace] }
    set {
      for hash in (byNamespace[namespace]?.globs ?? []).map(Self.hash) {
        byPrefix[hash]?[namespace] = nil
        if byPrefix[hash]?.isEmpty == true { byPrefix[hash] = nil }
      }
      for glob in newValue?.globs ?? [] {
        byPrefix[Self.hash(of: glob), default: [:]][namespace, default: []].append(glob)
      }
      byNamespace[namespace] = newValue
    }
  }

  /// - Parameter name: in lower case.
  func namespaces(listing name: String) -> Set<String> {
    var found: Set<String> = []
    func collect(_ hash: UInt64) {
      for (namespace, globs) in byPrefix[hash] ?? [:] where globs.contains(where: { $0.matches(name) }) {
        found.insert(namespace)
      }
    }

    var hash: UInt64 = 0
    collect(hash)
    for byte in name.utf8 {
      hash = Self.extend(hash, by: byte)
      collect(hash)
    }
    return found
  }

  private static func hash(of glob: Glob) -> UInt64 { glob.literalPrefix.reduce(0, extend) }

  /// A collision only costs a needless match.
  private static func extend(_ hash: UInt64, by byte: UInt8) -> UInt64 { hash &* 257 &+ UInt64(byte) }
}

extension StateReader {
  /// Whether any name is closed to any namespace.
  public var hasListedNames: Bool { !listedNames.isEmpty }

  /// The namespaces that have a name in their `service_names`.
  public func namespaces(listing name: String) -> [String] {
    listedNames.isEmpty ? [] : listedNames.namespaces(listing: name.lowercased()).sorted()
  }

  /// Whether only other namespaces list a name. A confined one must list a name of the agents to use it.
  /// The name of a service's sidecar is closed with that of the service.
  public func isClosed(_ name: String, to namespace: String) -> Bool {
    if listedNames.isEmpty { return false }
    let suffix: String = MeshEndpoint.sidecarSuffix
    return isListedByOthers(name, than: namespace)
      || name.lowercased().hasSuffix(suffix) && isListedByOthers(String(name.dropLast(suffix.count)), than: namespace)
  }

  private func isListedByOthers(_ name: String, than namespace: String) -> Bool {
    let owners: [String] = namespaces(listing: name)
    let isReserved: Bool =
      listedNames[namespace]?.isConfined == true && AgentService(rawValue: name.lowercased()) != nil
    return (isReserved || !owners.isEmpty) && !owners.contains(namespace)
  }

  /// The same for a service and for those whose calls it accepts. A job does not choose its sidecar's name, so no glob takes that away.
  public func isClosed(_ service: OfferedService, to namespace: String) -> Bool {
    if listedNames.isEmpty { return false }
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

  /// Has all services read again, because instances may have been hidden or shown.
  mutating func noteListedNames(_ changes: inout Changes) {
    for (name, var offers) in reader.catalog {
      offers.modifyIndex = reader.index
      reader.catalog.set(name, offers)
      changes.catalogNames.append(name.text)
    }
    for (key, var offers) in reader.services {
      offers.modifyIndex = reader.index
      reader.services.set(key, offers)
      changes.serviceKeys.append(key)
    }
    changes.tables.formUnion([.catalog, .services])
    changes.hasNewServiceOwners = true
  }
}
