internal import Codec
internal import Model
public import State

/// Requests about service registrations.
extension Server {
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
      var payload = AllocationClientUpdates()
      payload.updates = [change]
      return .allocationClientUpdates(payload)
    }.index
  }
}
