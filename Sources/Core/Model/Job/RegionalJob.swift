// The copy of a multiregion job that one region runs, and the way back from it.

public import Codec

/// The values of a multiregion job that a `region` block has replaced.
public struct MultiregionOverridden: Record {
  /// The groups whose count was 0.
  public var groups: [String] = []
  /// The job's own datacenters.
  public var datacenters: [String] = []
  /// The job's own node pool.
  public var nodePool: String?
  /// The job's own values for the keys of the region's `meta`.
  public var meta: [String: String] = [:]

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Groups", &groups)
    v.field(2, "Datacenters", &datacenters)
    v.field(3, "NodePool", &nodePool)
    v.field(4, "Meta", &meta)
  }
}

extension Job {
  /// The regions of a multiregion job in the order of its rollout; empty for any other job.
  public var regionNames: [String] { multiregion?.regions.map(\.name) ?? [] }

  /// Whether the regions take turns with a new version. Jobs that have no deployments are started everywhere at once.
  public var rollsOutByRegion: Bool {
    multiregion != nil && stop != true && [.service, .system].contains(type ?? .service)
  }

  /// The copy for a region, with the values of its `region` block; the job itself if it has no such block.
  public func regional(_ name: String) -> Job {
    guard let block = multiregion?.regions.first(where: { $0.name == name }) else { return self }
    var (job, overridden) = (self, MultiregionOverridden())
    job.region = name
    for index in taskGroups.indices where taskGroups[index].count == 0 {
      overridden.groups.append(taskGroups[index].name)
      job.taskGroups[index].count = block.count ?? 1
    }
    (overridden.datacenters, overridden.nodePool) = (datacenters, nodePool)
    if let own = block.datacenters, !own.isEmpty { job.datacenters = own }
    if !block.nodePool.isEmpty { job.nodePool = block.nodePool }
    for (key, value) in block.meta ?? [:] { overridden.meta[key] = job.meta.updateValue(value, forKey: key) }
    job.multiregion?.overridden = overridden
    return job
  }

  /// Undoes `regional` for a job that was read from a region and is registered again, so that this region's values do not
  /// spread to the others. Values that were edited in between are kept.
  /// - Parameter stored: the copy that was read.
  public func withoutRegionalValues(of stored: Job) -> Job {
    guard let overridden = stored.multiregion?.overridden,
      let block = stored.multiregion?.regions.first(where: { $0.name == stored.region })
    else { return self }
    var job: Job = self
    job.multiregion?.overridden = nil
    let (names, positions) = (Set(overridden.groups), stored.groupPositions)
    for (index, group) in taskGroups.enumerated() where names.contains(group.name) {
      guard let position = positions[group.name], stored.taskGroups[position].count == group.count else { continue }
      job.taskGroups[index].count = 0
    }
    if datacenters == stored.datacenters { job.datacenters = overridden.datacenters }
    if nodePool == stored.nodePool { job.nodePool = overridden.nodePool }
    for (key, value) in block.meta ?? [:] where meta[key] == value { job.meta[key] = overridden.meta[key] }
    return job
  }
}
