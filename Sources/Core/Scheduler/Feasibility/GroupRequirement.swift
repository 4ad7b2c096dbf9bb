import Codec
import Model
import State

/// What one group asks of a node, collected from its job, itself and its tasks: compiled once for each evaluation.
struct GroupRequirement: Sendable {
  let jobName: String
  let groupName: String
  let count: Int
  let ask: Demand
  let diskGeometry: DiskGeometry
  let isStrict: Bool
  let constraints: [NodeConstraint]
  let affinities: [NodeAffinity]
  let spreads: [SpreadRequirement]
  let drivers: [String]
  let javaVersions: [JavaVersion]
  /// Its host volumes.
  let volumes: [VolumeRequest]
  /// Those of the volumes that may be written to.
  let writtenVolumes: [VolumeRequest]
  /// Those that depend on the allocation's number: by their names, or because a claim shuts other numbers out.
  var volumesPerAllocation: [VolumeRequest]
  /// The claims that may shut other instances out, where placements are made.
  var claims: [HostVolumeClaim] = []
  let namespace: String
  let grants: GrantRequirement
  let group: TaskGroup
  let network: NetworkRequirement
  let distinctHosts: DistinctScope?
  let distinctProperties: [DistinctProperty]
  let prefersPreviousNode: Bool
  let isBatch: Bool

  /// Among which allocations something must not repeat.
  enum DistinctScope: Sendable {
    case job
    case group
  }

  /// At most `limit` allocations of the scope on nodes with one value of the property.
  struct DistinctProperty: Sendable {
    let property: Operand
    let text: String
    let scope: DistinctScope
    let limit: Int
  }

  /// - Parameter state: adds what the job's namespace needs of a node.
  init(job: Job, group: TaskGroup, _ state: StateReader? = nil) {
    jobName = job.id
    groupName = group.name
    isBatch = job.type == .batch
    count = group.count ?? 1
    ask = Demand(of: group)
    network = NetworkRequirement(group: group, region: job.region ?? "global")
    volumes = group.volumes.keys.sorted().compactMap { group.volumes[$0] }.filter { $0.type != "csi" }
    prefersPreviousNode = group.ephemeralDisk?.keepsData ?? false
    drivers = Array(Set(group.tasks.map(\.driver))).sorted()
    javaVersions = group.tasks.compactMap(JavaVersion.init(of:))
    writtenVolumes = volumes.filter { VolumeClaim($0, index: 0) != nil }
    volumesPerAllocation = volumes.filter(\.perAlloc)
    namespace = job.namespace ?? "default"
    diskGeometry = DiskGeometry(of: group)
    isStrict = state?.namespace(namespace)?.value.isStrict == true
    grants = GrantRequirement(group)
    self.group = group

    let region = job.region ?? "global"
    let groupConstraints = group.constraints + group.tasks.flatMap(\.constraints)
    var plain: [NodeConstraint] = []
    var hosts: DistinctScope?
    var properties: [DistinctProperty] = []
    for (scope, list) in [(DistinctScope.job, job.constraints), (.group, groupConstraints)] {
      for constraint in list {
        switch ConstraintOperator(constraint.operand) {
        case .distinctHosts:
          if constraint.booleanValue != false, hosts == nil { hosts = scope }
        case .distinctProperty:
          let limit = constraint.rTarget.isEmpty ? 1 : Int(constraint.rTarget) ?? 0
          properties.append(
            DistinctProperty(
              property: Operand(constraint.lTarget), text: constraint.lTarget, scope: scope, limit: limit))
        default: plain.append(NodeConstraint(constraint, region: region))
        }
      }
    }
    // What a task's options need of the node's kernel.
    var needed = group.tasks.flatMap { DriverConfig.attributes(neededBy: $0.config, driver: $0.driver) }
    needed += state?.namespace(namespace)?.value.neededAttributes ?? []
    plain += Set(needed).sorted().map(NodeConstraint.init(needing:))
    // As a constraint, it has nodes examined one by one.
    for port in network.ports where port.hostNetworkName.isUniqueToNode {
      plain.append(NodeConstraint(left: port.hostNetwork, operand: "is_set", right: ""))
    }
    if group.tasks.contains(where: group.needsOwnBridge) {
      plain.append(
        NodeConstraint(left: "${attr.\(NetworkAttribute.problemPrefix)bridge}", operand: "is_not_set", right: ""))
    }
    constraints = plain
    // As in Nomad, every group of a system or sysbatch job runs on each node. Otherwise all but one would run nowhere.
    distinctHosts = hosts != nil && job.runsOnEveryNode ? .group : hosts
    distinctProperties = properties
    affinities = (job.affinities + group.affinities + group.tasks.flatMap(\.affinities)).map {
      NodeAffinity($0, region: region)
    }
    spreads = SpreadRequirement.list(job.spreads + group.spreads, count: group.count ?? 1)
  }
}

extension NodeConstraint {
  /// Holds on the nodes that have a feature, which they show by setting its attribute to `true`.
  init(needing attribute: String) { self.init(left: "${attr.\(attribute)}", operand: "=", right: "true") }
}
