internal import Codec
public import Model
internal import Net
internal import State

/// Requests about namespaces and node pools.
public struct NamespaceEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let regions: Regions

  /// Makes or replaces a namespace.
  /// - Parameter isGiven: whether the request has a field. Nomad's tools leave out those that they do not know, which then stay.
  public func upsertNamespace(_ namespace: Namespace, isGiven: @escaping @Sendable (String) -> Bool = { _ in true })
    async throws(ServerError) -> UInt64
  {
    if let problem = namespace.problem(isEgressRule: { EgressRule($0) != nil }) { throw ServerError(.invalid, problem) }
    return try await core.propose { state throws(ServerError) in
      guard namespace.quota.isEmpty || state.quota(namespace.quota) != nil else {
        throw ServerError(
          .invalid, "quota \"\(namespace.quota)\" does not exist: create it with `serai quota apply <file>`")
      }
      if let pool = namespace.nodePoolConfiguration?.defaultPool, state.nodePool(pool) == nil {
        throw ServerError(
          .invalid,
          "node_pool_config: the default pool \"\(pool)\" does not exist: create it with `serai node pool apply \(shellWord(pool))`"
        )
      }
      let old: Namespace = state.namespace(namespace.name)?.value ?? Namespace()
      var new: Namespace = namespace
      new.keepOwnFields(of: old, unless: isGiven)
      return .namespaceUpsert(NamespaceUpsert.with { $0.namespaces = [new] })
    }.index
  }

  /// Settings of a namespace that do not do what they seem to, and the first registered jobs that do not keep to them.
  public func warnings(aboutNamespace name: String) -> [String] {
    let state: StateReader = reader
    guard let namespace = state.namespace(name)?.value else { return [] }
    var found: [String] = Array(namespace.doubts(in: state).prefix(10))
    for stored in namespace.serviceNames.isEmpty ? state.jobs(inNamespace: name) : state.jobs.map(\.value) {
      let (job, key): (Job, JobKey) = (stored.spec.value, stored.key)
      if found.count >= 20 { break }
      if stored.status == .dead || job.parentKey != nil { continue }
      if key.namespace == name {
        found += configuration.namespaceProblems(job, namespace).prefix(1).map {
          "job \"\(key.id)\" can no longer run: \($0)"
        }
        found += configuration.auditWarnings(job, namespace).prefix(1).map { "job \"\(key.id)\": \($0)" }
        found += namespace.problems(of: job).map { "\($0); it runs on until it is stopped" }
        found += namespace.warnings(aboutNodesOf: stored, in: state)
      }
      for service in job.claimedNames(meshOnly: false).sorted()
      where state.isClosed(service, to: key.namespace)
        && (state.namespaces(listing: service) + [key.namespace]).contains(name)
      {
        found.append(
          "job \"\(key.id)\" of namespace \"\(key.namespace)\" may no longer offer the service \"\(service)\"")
      }
    }
    return found
  }

  /// Removes a namespace whose jobs are all dead. The leader then purges those.
  public func deleteNamespace(_ name: String) async throws(ServerError) -> UInt64 {
    try await regions.requireUnusedElsewhere(DeletionQuery(namespace: name))
    return try await core.propose(.namespaceDeletion(NamespaceDeletion.with { $0.names = [name] })).index
  }

  /// Makes or replaces a node pool.
  public func upsertNodePool(_ pool: NodePool) async throws(ServerError) -> UInt64 {
    if let problem = pool.problem { throw ServerError(.invalid, problem) }
    return try await core.propose(.nodePoolUpsert(NodePoolUpsert.with { $0.pools = [pool] })).index
  }

  /// Removes a node pool that nothing uses.
  public func deleteNodePool(_ name: String) async throws(ServerError) -> UInt64 {
    try await regions.requireUnusedElsewhere(DeletionQuery(nodePool: name))
    return try await core.propose { state throws(ServerError) in
      for (key, namespace) in state.namespaces
      where namespace.value.nodePoolConfiguration?.defaultPool == name
        && state.obstacle(toDeletingNodePool: name) == nil
      {
        throw ServerError(
          .invalid, "node pool \"\(name)\" is the default of namespace \"\(key.text)\": change that first")
      }
      return .nodePoolDeletion(NodePoolDeletion.with { $0.names = [name] })
    }.index
  }

}

extension Namespace {
  fileprivate func doubts(in state: StateReader) -> [String] {
    let modes: [String] = capabilities.map { $0.enabledNetworkModes + $0.disabledNetworkModes } ?? []
    var found: [String] = modes.filter { !["host", "bridge", "none"].contains($0) && !$0.hasPrefix("cni/") }.map {
      "there is no network mode \"\($0)\": write host, bridge, none or cni/NAME"
    }

    // A misspelt name in a list of what is forbidden forbids nothing.
    for driver in capabilities?.disabledTaskDrivers ?? [] where DriverConfig.keys(of: driver) == nil {
      if state.nodes.contains(where: { $0.value.value.drivers[driver] != nil }) { continue }
      found.append("disabled_task_drivers: no node has a driver \"\(driver)\": check its spelling")
    }
    for pattern in nodePoolConfiguration?.denied ?? [] {
      let glob = Glob(pattern)
      if state.nodePools.contains(where: { glob.matches($0.key.text) }) { continue }
      found.append("node_pool_config: no node pool matches the denied \"\(pattern)\": check its spelling")
    }

    if allowsHostNetwork, (trafficLimits?.connections ?? 0) > 0 {
      found.append(
        "traffic_limits: connections does not limit jobs on the host's network: add \"host\" to disabled_network_modes")
    }
    for entry in networkPolicy?.egress ?? [] {
      guard case .service(let service) = EgressRule(entry)?.target else { continue }
      if AgentService(rawValue: service) != nil, state.namespaces(listing: service).isEmpty {
        found.append(
          "egress \"\(entry)\": a job of any namespace without deny or strict can take this name; list it in a trusted one's service_names"
        )
      } else if state.namespaces(listing: service).isEmpty,
        state.namespaces(offering: service).subtracting([name]).count > 1
      {
        found.append(
          "egress \"\(entry)\" opens the services of several namespaces: list the name in the service_names of one")
      }
    }
    return found
  }

  /// Names a node that runs an allowed job in a forbidden pool. Services stay on a node that changes its pool.
  fileprivate func warnings(aboutNodesOf job: StoredJob, in state: StateReader) -> [String] {
    guard let pools = nodePoolConfiguration, !pools.allows("all"), pools.allows(job.spec.value.nodePool ?? "default")
    else { return [] }

    let nodes = state.allocations(ofJob: job.key).filter { !$0.value.isTerminal }.compactMap {
      state.node($0.value.nodeID)?.value
    }
    guard let node = nodes.first(where: { !pools.allows($0.nodePool) }) else { return [] }

    return [
      "job \"\(job.key.id)\" still runs on node \"\(node.name)\", whose pool \"\(node.nodePool)\" the namespace does not "
        + "allow: drain that node to move it"
    ]
  }
}
