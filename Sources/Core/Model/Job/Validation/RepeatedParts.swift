import Codec

extension JobLimits {
  /// Most bytes in a job's id or name, a group's name, a port's label and the name of its host network.
  public static let longestName: Int = 1024
  /// Most bytes of a group's `network` blocks as JSON, without their ports.
  public static let largestNetworks: Int = 32 << 10
  /// Most bytes of all the copies that a job's groups and services get of its placement rules and names.
  public static let mostRepeatedBytes: Int = 32 << 20
}

extension Job {
  /// The parts that are too large for being copied into every group, service or allocation, by which a small job would fill a
  /// server's memory. Ask before `canonicalize()`, which makes some of these copies.
  public func oversizedPart() -> String? {
    let limit: Int = JobLimits.longestName
    for (what, text) in [("id", id), ("name", name ?? "")] where text.utf8.count > limit {
      return "the job's \(what) is longer than \(limit) bytes"
    }
    let rules: Int = placementRuleBytes
    let names: Int = [id, name, parentID, namespace, region].reduce(0) { $0 + ($1?.utf8.count ?? 0) }
    var repeated: Int = 0
    for group in taskGroups {
      guard group.name.utf8.count <= limit else { return "a group's name is longer than \(limit) bytes" }
      if let problem = group.oversizedNetwork() { return "group \"\(group.name)\": \(problem)" }
      let own: Int = names + group.name.utf8.count
      // A message about a task names its job and group.
      repeated += rules + own * (group.tasks.count + Self.copiesOfNames(in: group.services))
      for task in group.tasks { repeated += (own + task.name.utf8.count) * Self.copiesOfNames(in: task.services) }
      guard repeated <= JobLimits.mostRepeatedBytes else {
        return
          "the job's constraints, affinities, spreads and datacenters count once for each group, and its names once "
          + "for each task and service; that is more than \(JobLimits.mostRepeatedBytes >> 20) MiB: shorten them, or split the job"
      }
    }
    return nil
  }

  private var placementRuleBytes: Int {
    var texts: [String] = datacenters
    for rule in constraints { texts += [rule.lTarget, rule.rTarget] }
    for rule in affinities { texts += [rule.lTarget, rule.rTarget] }
    for rule in spreads { texts += [rule.attribute] + rule.spreadTarget.map(\.value) }
    return texts.reduce(0) { $0 + $1.utf8.count + 1 }
  }

  /// A service without a name is called after its job, group and task, and each variable in a name may stand for these.
  private static func copiesOfNames(in services: [Service]) -> Int {
    services.reduce(0) { $0 + 1 + $1.name.utf8.count(where: { $0 == UInt8(ascii: "$") }) }
  }
}

extension TaskGroup {
  /// Every allocation has a copy of the networks.
  fileprivate func oversizedNetwork() -> String? {
    var bytes: Int = 0
    for var network in networks + tasks.flatMap({ $0.resources?.networks ?? [] }) {
      for port in network.reservedPorts + network.dynamicPorts
      where max(port.label.utf8.count, port.hostNetwork.utf8.count) > JobLimits.longestName {
        return "a port's label or host_network is longer than \(JobLimits.longestName) bytes"
      }
      (network.reservedPorts, network.dynamicPorts) = ([], [])
      bytes += JSON.encode(network).count
      guard bytes <= JobLimits.largestNetworks else {
        return "its network blocks, without their ports, are larger than \(JobLimits.largestNetworks >> 10) KiB"
      }
    }
    return nil
  }
}
