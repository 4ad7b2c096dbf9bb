import Model
import State

/// What `job why` says about a node that has suitable devices, of which too few are free.
struct DeviceShortage {
  /// The requirement that is not met.
  let text: String
  /// How many suitable devices have a free slot; nil when several requests compete.
  let available: Int?

  init(
    _ requirement: GrantRequirement, on node: Node, beside use: NamedUse,
    comparing comparison: inout OperandComparison
  ) {
    let requests: [DeviceRequirement] = requirement.tasks.flatMap(\.devices)
    var (isShared, most): (Bool, Int) = (false, 0)
    for request in requests {
      for group in node.nodeResources?.devices ?? [] {
        let usable: [NodeDevice] = request.usable(in: group, comparing: &comparison)
        isShared = isShared || usable.contains { $0.slots > 1 }
        most = max(most, usable.count { use.devices.freeSlots(of: $0, in: group.groupName) > 0 })
      }
    }
    text = requests.map(Self.name).joined(separator: ", ") + (isShared ? ", each with a free slot" : ", free")
    available = requests.count == 1 ? most : nil
  }

  /// What of a request a node could not serve even if it were empty: the number of devices, the constraints or their
  /// health. Nil when it could.
  static func missing(
    _ request: DeviceRequirement, on node: Node, comparing comparison: inout OperandComparison
  ) -> String? {
    if request.isOffered(by: node, comparing: &comparison) { return nil }
    let groups: [NodeDeviceResource] = (node.nodeResources?.devices ?? []).filter(request.isNamed)
    if groups.contains(where: { request.matching(in: $0, comparing: &comparison).count >= request.count }) {
      return name(request) + ", healthy"
    }
    if groups.contains(where: { $0.instances.count >= request.count }) {
      return name(request) + " with " + request.constraints.map(\.text).joined(separator: ", ")
    }
    // Slots may make it look as if there were enough.
    let isShared: Bool = groups.contains { $0.instances.contains { $0.slots > 1 } }
    return name(request) + (isShared ? ", as slots of distinct devices" : "")
  }

  private static func name(_ request: DeviceRequirement) -> String { "\(request.count) of device \"\(request.name)\"" }
}
