import Model
import State

/// Why a node cannot serve a group's requests for devices.
package enum DeviceShortage: Hashable {
  package struct Request: Hashable {
    package let name: String
    package let count: Int
  }

  /// The node has enough suitable devices, but too few are free.
  case inUse([Request], areShared: Bool)
  case unhealthy(Request)
  case unmetConstraints(Request, [String])
  case tooFew(Request, areShared: Bool)

  /// - Returns: also the most devices with a free slot that any request could use.
  static func inUse(
    _ requirement: GrantRequirement, on node: Node, beside use: NamedUse, comparing comparison: inout OperandComparison
  ) -> (shortage: DeviceShortage, free: Int) {
    let requests: [DeviceRequirement] = requirement.tasks.flatMap(\.devices)
    var areShared: Bool = false
    var free: Int = 0

    for request in requests {
      for group in node.nodeResources?.devices ?? [] {
        let usable: [NodeDevice] = request.usable(in: group, comparing: &comparison)
        areShared = areShared || usable.contains { $0.slots > 1 }
        free = max(free, usable.count { use.devices.freeSlots(of: $0, in: group.groupName) > 0 })
      }
    }
    return (.inUse(requests.map { Request(name: $0.name, count: $0.count) }, areShared: areShared), free)
  }

  /// What of a request a node could not serve even if it were empty; nil if it could.
  static func missing(
    _ requirement: DeviceRequirement, on node: Node, comparing comparison: inout OperandComparison
  ) -> DeviceShortage? {
    if requirement.isOffered(by: node, comparing: &comparison) { return nil }

    let request: Request = .init(name: requirement.name, count: requirement.count)
    let groups: [NodeDeviceResource] = (node.nodeResources?.devices ?? []).filter(requirement.isNamed)
    if groups.contains(where: { requirement.matching(in: $0, comparing: &comparison).count >= request.count }) {
      return .unhealthy(request)
    }
    if groups.contains(where: { $0.instances.count >= request.count }) {
      return .unmetConstraints(request, requirement.constraints.map(\.text))
    }

    // Slots may make it look as if there were enough.
    return .tooFew(request, areShared: groups.contains { $0.instances.contains { $0.slots > 1 } })
  }
}
