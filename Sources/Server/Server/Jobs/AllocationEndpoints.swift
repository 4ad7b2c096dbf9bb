public import Codec
public import Model
internal import Replica
public import State

/// Requests about allocations and their service registrations.
public struct AllocationEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase

  /// Takes one instance of a service out of what consumers find. Its client registers it anew when it has started the
  /// service again.
  /// - Parameter id: as the registration has it.
  /// - Throws: `ServerError` `.notFound` when there is no such instance.
  public func deleteService(_ key: ServiceKey, id: String) async throws -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard let registration = state.registrations(ofService: key).first(where: { $0.id == id }),
        let allocation = state.allocation(registration.allocID)?.value
      else {
        throw ServerError(
          .notFound, "service \"\(key.id)\" has no registration \"\(id)\" in namespace \"\(key.namespace)\"")
      }
      // What its client said last, with one difference.
      var change = AllocationStatusChange()
      change.id = allocation.id
      change.clientStatus = allocation.clientStatus
      change.clientDescription = allocation.clientDescription
      var services = allocation.reportedServices
      for index in services.indices
      where services[index].id(allocation: allocation.id, group: allocation.groupName) == id {
        services[index].isDeleted = true
      }
      change.services = OfferedServices(services)
      return .allocationClientUpdates(AllocationClientUpdates.with { $0.updates = [change] })
    }.index
  }

  /// Stops an allocation and has it replaced.
  /// - Parameter reschedule: one of a batch job is replaced only when and if its `reschedule` block says so.
  public func stopAllocation(
    _ id: Identifier, noShutdownDelay: Bool, reschedule: Bool = false
  ) async throws(ServerError) -> AllocStopResponse {
    let evaluationID = Identifier.random()
    let applied = try await core.propose { state throws(ServerError) in
      guard let allocation = state.allocation(id)?.value else { throw ServerError(.notFound, "alloc not found") }
      var random = SystemRandomNumberGenerator()
      var evaluation = Evaluation(
        of: state.job(allocation.jobKey)?.spec.value ?? allocation.job.value, because: .allocStop, random: &random)
      evaluation.id = evaluationID
      var payload = AllocationTransitions()
      payload.allocations = [id]
      payload.transition.migrate = true
      if reschedule { payload.transition.reschedule = true }
      if noShutdownDelay { payload.transition.noShutdownDelay = true }
      payload.evaluations = [evaluation]
      return .allocationTransitions(payload)
    }
    return .with { ($0.evalID, $0.index) = (evaluationID, applied.index) }
  }
}
