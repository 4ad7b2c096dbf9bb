internal import Codec
internal import Model
internal import Workload

/// The mesh's part in Serai's own catalog.
extension ServicePlanner {
  /// The service marked as an end of the mesh if it is one, followed by its sidecar's registration if it has one.
  func withMeshEndpoint(_ service: PlannedService) -> [PlannedService] {
    guard service.problem == nil, let role = service.source.meshRole else { return [service] }
    if role == .sidecar { return [service, sidecar(of: service)] }
    let names = role == .native ? [service.offered.name] : interpolation(of: nil)(service.source.linkedServices)
    var marked = service
    if role != .ingress { marked.offered.catalog?.mesh = MeshEndpoint(role, services: names) }
    return [marked]
  }

  /// Named as Consul names it. Without tags or meta of its own it has the service's.
  private func sidecar(of parent: PlannedService) -> PlannedService {
    let block = parent.source.connect?.sidecarService ?? ConsulSidecarService()
    var service = Service()
    (service.name, service.provider) = (parent.offered.name + MeshEndpoint.sidecarSuffix, parent.source.provider)
    (service.taskName, service.onUpdate) = (parent.source.taskName, parent.source.onUpdate)
    service.tags = block.tags.isEmpty ? parent.offered.tags : block.tags
    service.meta = block.meta.isEmpty ? parent.offered.meta : block.meta
    // The label may have a variable in it, which is not to be interpolated.
    let label = parent.source.meshPortLabel ?? ""
    guard let port = plan.ports(visibleTo: nil).first(where: { $0.label == label }) else {
      return PlannedService(source: service, problem: "service \"\(service.name)\": the group has no port \"\(label)\"")
    }
    let mode = parent.source.addressMode
    let isDirect = mode.hasPrefix("alloc")
    service.portLabel = String(isDirect ? port.containerPort : port.hostPort)
    let host: String = (parent.source.isPrivate ? clusterAddress : nil) ?? port.hostIP
    (service.addressMode, service.address) = isDirect ? (mode, "") : ("auto", host)
    if !block.disableDefaultTCPCheck {
      var check = ServiceCheck()
      (check.name, check.type) = ("Connect Sidecar Listening", "tcp")
      (check.interval, check.timeout) = (.seconds(2), .seconds(2))
      service.checks = [check]
    }
    var result = planned(service, of: nil)
    let id = parent.offered.id(allocation: plan.allocation.id, group: plan.group.name)
    result.offered.catalog?.mesh = MeshEndpoint(.sidecar, services: [parent.offered.name], instanceID: id)
    return result
  }
}
