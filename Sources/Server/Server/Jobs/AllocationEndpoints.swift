public import Codec
internal import Locks
public import Model
internal import Replica
internal import Scheduler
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

  /// Has all allocations of a job restart at once with the changes of templates that they hold back.
  /// - Parameter groups: none for all.
  public func promoteTemplates(of key: JobKey, groups: [String]) async throws(ServerError) -> TemplatePromotionResponse
  {
    let promoted: Mutex<[Identifier]> = Mutex([])
    let applied: ServerCore.Applied = try await core.propose { state throws(ServerError) in
      guard let job = state.job(key)?.spec.value else { throw ServerError(.notFound, "job not found") }
      if let unknown = groups.first(where: { job.group(named: $0) == nil }) {
        throw ServerError(.invalid, "job \"\(key.id)\" has no group \"\(unknown)\"")
      }
      var entry: TemplateOrders = TemplateOrders()
      entry.orders = TemplateRollouts.promotion(of: key, in: state).filter {
        groups.isEmpty || groups.contains(state.allocation($0.allocation)?.value.groupName ?? "")
      }
      guard !entry.orders.isEmpty else {
        throw ServerError(
          .invalid, "no allocation of job \"\(key.id)\" holds back a change of a template: there is nothing to promote")
      }
      promoted.withLock { $0 = entry.orders.map(\.allocation) }
      return .templateOrders(entry)
    }
    return .with { ($0.allocations, $0.index) = (promoted.withLock { $0 }, applied.index) }
  }

  /// Stops an allocation and has it replaced.
  /// - Parameter reschedule: one of a batch job is replaced only when and if its `reschedule` block says so.
  /// - Parameter prepare: it keeps running until its replacement is prepared, and for good if that fails.
  /// - Parameter maxParallel: with `prepare`, how many instances may be down; nil for what the `migrate` block says.
  public func stopAllocation(
    _ id: Identifier, noShutdownDelay: Bool, reschedule: Bool = false, prepare: Bool = false, maxParallel: Int? = nil
  ) async throws(ServerError) -> AllocStopResponse {
    let evaluationID = Identifier.random()
    let applied = try await core.propose { state throws(ServerError) in
      guard let allocation = state.allocation(id)?.value else { throw ServerError(.notFound, "alloc not found") }
      guard !prepare || !allocation.isInTemplateHalt else {
        throw ServerError(
          .conflict,
          "its job's template rollout is halted, and a replacement may get the bad value: set a new value first, "
            + "or use `serai alloc stop \(id)`"
        )
      }
      var random = SystemRandomNumberGenerator()
      var evaluation = Evaluation(
        of: state.job(allocation.jobKey)?.spec.value ?? allocation.job.value, because: .allocStop, random: &random)
      evaluation.id = evaluationID
      var payload = AllocationTransitions()
      payload.allocations = [id]
      payload.transition.migrate = true
      if prepare {
        payload.transition.prepare = true
        payload.transition.maxParallel = maxParallel
      }
      if reschedule { payload.transition.reschedule = true }
      if noShutdownDelay { payload.transition.noShutdownDelay = true }
      payload.evaluations = [evaluation]
      return .allocationTransitions(payload)
    }
    return .with { ($0.evalID, $0.index) = (evaluationID, applied.index) }
  }
}
