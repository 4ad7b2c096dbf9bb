internal import Model

extension AllocationRunner {
  /// The servers as the source of a service's proxy; nil on a client without servers.
  func builtInMeshSource(for service: Service) -> (any MeshSource)? { nil }
}
