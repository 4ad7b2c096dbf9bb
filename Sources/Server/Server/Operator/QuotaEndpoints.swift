internal import Codec
public import Model
internal import State

/// Requests about quotas.
extension NamespaceEndpoints {
  /// Makes or replaces a quota.
  public func upsertQuota(_ given: QuotaSpec) async throws(ServerError) -> UInt64 {
    if let problem = given.problem(regions: otherRegions + [configuration.region]) {
      throw ServerError(.invalid, problem)
    }
    let quota: QuotaSpec = given.asStored
    return try await core.propose(.quotaChange(QuotaChange.with { $0.quota = quota })).index
  }

  /// Removes a quota that no namespace names.
  public func deleteQuota(_ name: String) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.quota(name) != nil else { throw ServerError(.notFound, "quota \"\(name)\" not found") }
      if let user = state.namespaces(withQuota: name).first {
        throw ServerError(.conflict, "quota \"\(name)\" is in use by namespace \"\(user)\": remove it there first")
      }
      return .quotaChange(QuotaChange.with { ($0.quota.name, $0.isDeletion) = (name, true) })
    }.index
  }
}

extension StateReader {
  /// Refuses a host volume whose capacity would exceed its quota. It may always shrink.
  func requireQuota(for volume: DynamicHostVolume, region: String) throws(ServerError) {
    guard let name = quotaName(of: volume.namespace),
      let limit = quota(name)?.limit(in: region)?.regionLimit.storage?.hostVolumesMB, limit != 0
    else { return }
    var asked: DynamicHostVolume = volume
    asked.capacityBytes = max(volume.capacityBytes, volume.requestedCapacityMinBytes, volume.requestedCapacityMaxBytes)
    guard asked.quotaMB > 0 else {
      throw ServerError(.invalid, "quota \"\(name)\" limits host volumes: give the volume a capacity_max")
    }
    let growth: Int = asked.quotaMB - (hostVolumes[volume.id]?.value.quotaMB ?? 0)
    let needed: Int = hostVolumeMB(ofQuota: name) &+ growth
    if growth > 0, needed > limit {
      throw ServerError(StorageExcess(quota: name, resource: .hostVolumes, needed: needed, limit: limit))
    }
  }
}

extension ServerError {
  init(_ excess: StorageExcess) { self.init(.invalid, excess.description) }
}
