import Codec

extension JobValidator {
  private static let privateNameRule: String = "at most 63 letters, digits and hyphens, with no hyphen at an end"

  /// What `uses` and `private` ask of a group, after their expansion.
  mutating func validatePrivateServices(_ group: TaskGroup) {
    for name in group.uses where !Service.isValidName(name) || name == "localhost" {
      fail("uses has \"\(name)\"; write the name of a private service of this namespace: \(Self.privateNameRule)")
    }
    require(
      group.uses.count <= PrivateUpstreams.maximumCount,
      "uses has \(group.uses.count) names; keep at most \(PrivateUpstreams.maximumCount)")

    for service in group.services where !service.isPrivate {
      for name in service.callees + service.linkedServices where PrivateName(parsing: name) != nil {
        fail("service \"\(service.name)\" names \"\(name)\", which is reserved for a private service; list it in uses")
      }
    }

    guard group.hasPrivateServices else { return }
    require(
      group.networks.first?.hasOwnNamespace == true,
      "uses and private services need a network of the group's own; remove the network's mode, or set it to \"bridge\"")
    for task in group.tasks where ContainerOptions.drivers.contains(task.driver) {
      guard task.config["network_mode"]?.stringValue?.isEmpty == false else { continue }
      warn("task \"\(task.name)\" has a network_mode, so it neither reaches nor serves a private service; remove that")
    }
  }

  /// `task` is nil for a service of the group.
  mutating func validatePrivate(_ service: Service, task: JobTask?) {
    guard task == nil else { return fail("only a service of the group can be private; move the service there") }
    guard let name = service.privateName else { return }

    require(
      Service.isValidName(name) && PrivateName(parsing: service.name) != nil,
      "a private service's name must be \(Self.privateNameRule), and have no variable of the node or the allocation")
    require(
      Int(service.portLabel).map { (1...65535).contains($0) && $0 != PrivateUpstreams.port } == true,
      "port is \"\(service.portLabel)\"; a private service needs the number on which its task listens, "
        + "from 1 to 65535 except \(PrivateUpstreams.port)")
    require(service.address.isEmpty, "a private service has no address outside its group; remove address")
    require(
      service.connect?.sidecarTask?.bringsOwnProxy != true,
      "a private service runs Serai's proxy; remove driver and config from sidecar_task")
  }
}
