// What is wrong with a namespace, node pool, quota, policy or role in any cluster. Servers refuse it, and `serai apply` checks
// it before it changes anything.

internal import Codec

extension Namespace {
  /// What is wrong with it, apart from what it refers to; nil if nothing is.
  /// - Parameter isEgressRule: whether a text is a valid entry of a network policy's `egress`.
  public func problem(isEgressRule: (String) -> Bool) -> String? {
    if let problem = problemWith(name: name, description: description) { return problem }
    guard isolation.isEmpty || isStrict else {
      return "isolation is \"\(isolation)\": write \"strict\" or \"sandboxed\", or leave it out"
    }
    guard maxPriority == 0 || JobLimits.priorities.contains(maxPriority) else {
      return
        "max_priority is \(maxPriority): write a number from 1 to \(JobLimits.priorities.upperBound), or leave it out"
    }
    if serviceNames.count > 1024 { return "service_names has more than 1024 entries: use globs" }
    if let name = serviceNames.first(where: { !isName(String($0.map { "*.".contains($0) ? "-" : $0 })) }) {
      return
        "service_names has \"\(name.prefix(200))\": write 1 to 128 letters, digits, hyphens, underscores, dots and *"
    }
    if let problem = trafficLimits?.problem { return problem }
    if let pools = nodePoolConfiguration, !pools.denied.isEmpty {
      if pools.allowed?.isEmpty == false { return "node_pool_config takes allowed or denied, not both" }
      if pools.denied.contains(where: { Glob($0).matches(pools.defaultPool) }) {
        return "node_pool_config denies its default pool \"\(pools.defaultPool)\": name another default"
      }
    }
    guard let policy = networkPolicy else { return nil }
    guard NetworkPolicy.Mode(rawValue: policy.default) != nil else {
      return "network_policy: default is \"\(policy.default)\": write \"deny\", \"audit\" or \"allow\""
    }
    if policy.egress.count > NetworkPolicy.mostEntries {
      return "network_policy: egress has more than \(NetworkPolicy.mostEntries) entries"
    }
    return policy.egress.first { !isEgressRule($0) }.map {
      "network_policy: egress has \"\($0.prefix(300))\": write a service, a network or a host name, with one port or none, such as "
        + "\"db.service.consul\", \"10.1.0.0/16:5432\", \"[fd00::1]:443\" or \"*.example.org:443\""
    }
  }
}

extension NodePool {
  /// What is wrong with it; nil if nothing is.
  public var problem: String? {
    guard isName(name) else {
      return "invalid name \"\(name)\". Must be 1 to 128 letters, digits, hyphens and underscores"
    }
    if name == "default" || name == "all" {
      return "node pool \"\(name)\" is built in and can't be changed: make one of your own"
    }
    guard nodeIdentityTTL >= .zero else { return "NodeIdentityTTL is \(nodeIdentityTTL); it must not be negative" }

    guard let algorithm = schedulerConfiguration?.schedulerAlgorithm, !algorithm.isEmpty else { return nil }
    return SchedulerConfiguration.problem(withAlgorithm: algorithm)
  }
}

extension SchedulerConfiguration {
  /// Nil for the name of a scheduler algorithm.
  public static func problem(withAlgorithm name: String) -> String? {
    ["binpack", "spread"].contains(name) ? nil : "unknown scheduler algorithm \"\(name)\": use binpack or spread"
  }
}

extension QuotaSpec {
  /// What is wrong with it; nil if nothing is.
  /// - Parameter regions: those of the cluster.
  public func problem(regions: [String]) -> String? {
    if let problem = problemWith(name: name, description: description) { return problem }
    guard Set(limits.map(\.region)).subtracting([""]).count == limits.count else {
      return "each limit needs a region, and a region can have only one"
    }
    if let first = limits.first, !limits.contains(where: { regions.contains($0.region) }) {
      let known: String = regions.sorted().joined(separator: ", ")
      return "region \"\(first.region)\" is not known, so nothing would be limited: the regions are \(known)"
    }

    for limit in limits {
      if let problem = limit.regionLimit.problem { return "the limit for \"\(limit.region)\": \(problem)" }
    }
    return nil
  }

  /// The quota as servers store it.
  public var asStored: QuotaSpec {
    var quota: QuotaSpec = self
    for (place, var limit) in limits.enumerated() {
      if let older = limit.variablesLimit, older != 0, limit.regionLimit.storage?.variablesMB ?? 0 == 0 {
        limit.regionLimit.storage = limit.regionLimit.storage ?? QuotaStorage()
        limit.regionLimit.storage?.variablesMB = older
      }
      // Nomad's command line shows the older field.
      limit.variablesLimit = limit.regionLimit.storage?.variablesMB
      // Sixteen hexadecimal digits are base 64 too.
      limit.hash = ""
      limit.hash = String(XXHash64.hash(Binary.encode(limit)) | 1 << 63, radix: 16)
      quota.limits[place] = limit
    }
    return quota
  }
}

extension QuotaResources {
  fileprivate var problem: String? {
    guard nodePool.isEmpty, Set(nodePools.map(\.nodePool)).subtracting(["", "all"]).count == nodePools.count else {
      return "each node_pool needs a name of its own, other than \"all\""
    }
    if nodePools.contains(where: { $0.storage ?? QuotaStorage() != QuotaStorage() || !$0.nodePools.isEmpty }) {
      return "a node_pool takes neither storage nor a node_pool: move it to the region_limit"
    }
    let all: [RequestedDevice] = devices + nodePools.flatMap(\.devices)
    guard all.count + nodePools.count <= 1024 else { return "it has more than 1024 devices and node pools" }
    return all.first {
      !(1...3).contains($0.name.split(separator: "/").count) || $0.count == nil || !$0.constraints.isEmpty
        || !$0.affinities.isEmpty
    }.map {
      "device \"\($0.name)\" needs a name such as \"nvidia/gpu\" and a count, and takes no constraint or affinity"
    }
  }
}

extension ACLPolicy {
  /// What is wrong with its name or description; nil if nothing is.
  public var problemWithLabels: String? { problemWith(aclName: name, description: description, of: "policy") }
}

extension ACLRole {
  /// What is wrong with its name or description; nil if nothing is.
  public var problemWithLabels: String? { problemWith(aclName: name, description: description, of: "role") }
}

private let mostDescriptionBytes: Int = 256

private func problemWith(aclName name: String, description: String, of kind: String) -> String? {
  guard isName(name), !name.contains("_") else {
    return "invalid name \"\(name)\": that of a \(kind) has 1 to 128 letters, digits or hyphens"
  }
  guard description.utf8.count > mostDescriptionBytes else { return nil }
  return "\(kind) \"\(name)\": the description is longer than \(mostDescriptionBytes) bytes"
}

private func problemWith(name: String, description: String) -> String? {
  guard isName(name) else { return "invalid name \"\(name)\". Must be 1 to 128 letters, digits and hyphens" }
  return description.utf8.count > mostDescriptionBytes ? "description longer than \(mostDescriptionBytes) bytes" : nil
}

/// Whether it consists of 1 to 128 ASCII letters, digits, hyphens and underscores.
private func isName(_ name: String) -> Bool {
  (1...128).contains(name.utf8.count)
    && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }
}
