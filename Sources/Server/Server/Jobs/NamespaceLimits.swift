// What a namespace lets its jobs use.

internal import Codec
internal import Model
internal import Net
internal import State

extension Namespace {
  /// It does not say which, because the caller may not know that namespace.
  static func refusal(ofName name: String) -> String {
    AgentService(rawValue: name) != nil
      ? "the service name \"\(name)\" is reserved: choose another, or list it in service_names"
      : "the service name \"\(name)\" belongs to another namespace: choose another, or have both list it in service_names"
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

  /// Refuses a private service that another job offers. Callers would take turns between the two, as between two databases.
  func requireUnofferedPrivateNames(_ job: Job, in state: StateReader) throws(ServerError) {
    let names: Set<String> = job.privateNames
    if names.isEmpty { return }

    // A launched job has the names of its parent.
    for other in state.jobs(inNamespace: job.key.namespace) where other.spec.value.parentKey == nil {
      guard other.key != job.key, other.key != job.parentKey,
        let name = names.intersection(other.offeredPrivateNames).min()
      else { continue }
      throw ServerError(
        .invalid,
        "job \"\(other.key.id)\" already offers the private service \"\(name)\" in namespace \"\(job.key.namespace)\": "
          + "choose another name or namespace, or stop that job first")
    }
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
