// What a namespace lets its jobs use.

internal import Codec
internal import Model
internal import Net
internal import State

extension NamespaceCapabilities {
  /// What a job uses that its namespace does not allow, one sentence each.
  func problems(of job: Job) -> [String] {
    let name = job.namespace ?? "default"
    func refusal(_ what: String, _ values: Set<String>, _ enabled: [String], _ disabled: [String]) -> String? {
      let refused = values.filter { disabled.contains($0) || !(enabled.isEmpty || enabled.contains($0)) }.sorted()
      guard !refused.isEmpty else { return nil }
      let list = refused.map { "\"\($0)\"" }.joined(separator: ", ")
      return "job \"\(job.id)\": the namespace \"\(name)\" does not allow the \(what) \(list)"
    }
    let drivers = Set(job.taskGroups.flatMap { $0.tasks.filter { !$0.isBuiltInProxy }.map(\.driver) })
    var modes = Set(job.taskGroups.flatMap { $0.networks.map { $0.mode.isEmpty ? "host" : $0.mode } })
    // What tasks come to have without such a block, or in spite of it. A container's own bridge gives less than the host's network.
    let implied: [String] = job.taskGroups.flatMap { group in group.tasks.compactMap(group.networkMode) }
    modes.formUnion(implied.filter { $0 != "none" && !($0 == "bridge" && allows(networkMode: "host")) })
    let isBare: Bool =
      implied.contains("host") && !allows(networkMode: "host") && job.taskGroups.contains(where: \.networks.isEmpty)
    // Every node has both, so one would be a way around the other.
    let deniesPodman: Bool = disabledTaskDrivers.contains("docker") && !enabledTaskDrivers.contains("podman")
    return [
      refusal("task drivers", drivers, enabledTaskDrivers, disabledTaskDrivers + (deniesPodman ? ["podman"] : [])),
      refusal("network modes", modes, enabledNetworkModes, disabledNetworkModes).map {
        $0 + (isBare ? "; a group without a network block has the mode \"host\"" : "")
      },
    ].compactMap { $0 }
  }
}

extension Namespace {
  /// It does not say which, because the caller may not know that namespace.
  static func refusal(ofName name: String) -> String {
    AgentService(rawValue: name) != nil
      ? "the service name \"\(name)\" is reserved: choose another, or list it in service_names"
      : "the service name \"\(name)\" belongs to another namespace: choose another, or have both list it in service_names"
  }

  /// Why it does not allow a priority; nil if it does.
  func refusal(ofPriority priority: Int) -> String? {
    guard maxPriority > 0, priority > maxPriority else { return nil }
    return "priority is \(priority); it must be from 1 to \(maxPriority) (max_priority of the namespace \"\(name)\")"
  }

  /// The same for its capabilities, node pools and highest priority.
  func problems(of job: Job) -> [String] {
    let pool: String = job.nodePool ?? "default"
    let ofPriority: [String] = refusal(ofPriority: job.priority ?? 0).map { ["job \"\(job.id)\": \($0)"] } ?? []
    return (capabilities?.problems(of: job) ?? []) + ofPriority
      + (nodePoolConfiguration?.allows(pool) == false
        ? ["job \"\(job.id)\": the namespace \"\(name)\" does not allow the node pool \"\(pool)\""] : [])
  }
}

extension JobAdmission {
  /// The priority of a job that names none.
  func defaultPriority(in namespace: String) -> Int {
    let highest: Int = reader.namespace(namespace)?.value.maxPriority ?? 0
    return highest > 0 ? min(configuration.jobDefaultPriority, highest) : configuration.jobDefaultPriority
  }

  /// Refuses the priority of an evaluation or a dispatch that is above its namespace's highest.
  func requireAllowed(priority: Int, in namespace: String) throws(ServerError) {
    guard let refusal = reader.namespace(namespace)?.value.refusal(ofPriority: priority) else { return }
    throw ServerError(.invalid, refusal)
  }

  /// Names the containers that a quota has to take for unlimited.
  func unlimitedMemoryWarnings(_ job: Job) -> [String] {
    guard reader.quotaName(of: job.key.namespace) != nil else { return [] }

    let unlimited: [JobTask] = job.taskGroups.flatMap(\.tasks).filter {
      max($0.hardMemoryLimitMB, $0.memoryAndSwapMB) == JobTask.unlimitedMemoryMB
    }
    return unlimited.map {
      "task \"\($0.name)\": the quota counts its memory_hard_limit or memory_swap as unlimited; write a fixed size"
    }
  }

  /// Refuses a service with a name that is another namespace's.
  func requireOwnNames(_ job: Job, in state: StateReader) throws(ServerError) {
    let namespace: String = job.key.namespace
    let taken: [String] =
      (state.hasListedNames ? job.claimedNames(meshOnly: false) : []).sorted().filter {
        state.isClosed($0, to: namespace)
      }
      + job.claimedNames(meshOnly: true).sorted().filter {
        !state.isMeshNameOpen($0, to: namespace, enforcesACLs: configuration.acl.isEnabled) && !hasConsulClients
      }
    if let name = taken.first { throw ServerError(.invalid, Namespace.refusal(ofName: name)) }
  }

  /// Names of the mesh that two namespaces had before that was refused, and what a network policy would get in the way of.
  func namespaceWarnings(_ job: Job) -> [String] {
    let state: StateReader = reader
    var found: [String] = job.claimedNames(meshOnly: true).sorted().filter {
      configuration.acl.isEnabled && state.namespaces(listing: $0).isEmpty
        && state.namespaces(usingMeshName: $0).count > 1
    }.map {
      "service \"\($0)\": another namespace has this name in the mesh too, and gets some of its calls; list it in service_names"
    }
    if let policy = state.namespace(job.key.namespace)?.value.networkPolicy, policy.mode == .deny {
      for name in Set(job.taskGroups.flatMap(\.services).flatMap(\.upstreams).map { $0.destinationName.lowercased() })
        .sorted()
      {
        let users: [String] = state.namespaces(usingMeshName: name)
        if users.isEmpty || users.contains(job.key.namespace) { continue }
        if policy.egress.contains(where: { EgressRule($0) == EgressRule(.service(name), port: nil) }) { continue }
        found.append(
          "upstream \"\(name)\": the namespace's network policy has no entry \"\(name).service.consul\" without a port")
      }
    }
    return found + (state.namespace(job.key.namespace).map { configuration.auditWarnings(job, $0.value) } ?? [])
  }
}

extension ServerConfiguration {
  /// Under `audit`, what `deny` would rule out.
  func auditWarnings(_ job: Job, _ namespace: Namespace) -> [String] {
    guard namespace.egressMode == .audit, !namespace.isStrict else { return [] }
    var denying: Namespace = namespace
    denying.networkPolicy?.default = NetworkPolicy.Mode.deny.rawValue
    return namespaceProblems(job, denying).map { "with default = \"deny\" this would be refused: \($0)" }
  }

  /// Refuses more work of a registered job that its namespace has ruled out since.
  func requireStillAllowed(_ job: Job, in state: StateReader) throws(ServerError) {
    guard let namespace = state.namespace(job.key.namespace)?.value,
      let problem = (namespace.problems(of: job) + namespaceProblems(job, namespace)).first
    else { return }
    throw ServerError(.invalid, problem)
  }
}
