public import Model

/// The identities with which workloads log in to one Consul cluster, unless their job has others.
public struct ConsulIdentities: Sendable {
  let service: WorkloadIdentity?
  /// For each task with a `consul` block.
  public let task: WorkloadIdentity?

  /// Nil where the client's own token is used.
  public init(service: WorkloadIdentity?, task: WorkloadIdentity?) {
    self.service = service
    self.task = task
  }
}

extension Job {
  /// Adds the identities that services and tasks log in to Consul with, and constraints to nodes that reach the clusters and
  /// partitions that the job names. The default cluster needs none: a node without Consul has Serai's own catalog. Repeating
  /// it changes nothing.
  /// - Parameter identities: by the cluster's name.
  mutating func addConsulRequirements(_ identities: [String: ConsulIdentities]) {
    for index in taskGroups.indices { taskGroups[index].addConsulRequirements(identities) }
  }
}

extension TaskGroup {
  fileprivate mutating func addConsulRequirements(_ identities: [String: ConsulIdentities]) {
    let group = self
    var clusters: Set<String> = []
    func completed(_ service: Service, of task: JobTask?) -> Service {
      guard service.provider == "consul" else { return service }
      let cluster = group.consulCluster(of: task, service: service)
      clusters.insert(cluster)
      guard var identity = service.identity ?? identities[cluster]?.service else { return service }
      let parts = [task?.name, service.name, service.portLabel].compactMap { $0 }.joined(separator: "-")
      let name = parts.filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }
      (identity.name, identity.serviceName) = (String(("consul-service_" + name).prefix(128)), service.name)
      var service = service
      service.identity = identity
      return service
    }
    services = services.map { completed($0, of: nil) }
    for (index, task) in group.tasks.enumerated() {
      tasks[index].services = task.services.map { completed($0, of: task) }
      guard let block = task.consul ?? group.consul else { continue }
      let cluster = group.consulCluster(of: task)
      clusters.insert(cluster)
      let partition = block.partition.isEmpty ? group.consul?.partition ?? "" : block.partition
      if !partition.isEmpty { require("partition", of: cluster, partition) }
      guard var identity = identities[cluster]?.task else { continue }
      identity.name = Consul.identityName(cluster: cluster)
      if task.identities?.contains(where: { $0.name == identity.name }) == true { continue }
      tasks[index].identities = (task.identities ?? []) + [identity]
    }
    for cluster in clusters.sorted() where cluster != Consul.defaultCluster {
      require("configured", of: cluster, "true")
    }
  }

  private mutating func require(_ attribute: String, of cluster: String, _ value: String) {
    var constraint = Constraint()
    constraint.lTarget = "${attr.\(Consul.attributePrefix(of: cluster))\(attribute)}"
    (constraint.operand, constraint.rTarget) = ("=", value)
    if !constraints.contains(constraint) { constraints.append(constraint) }
  }
}
