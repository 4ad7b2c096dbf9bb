import Model
import State

/// What `job why` says about a node that has suitable devices, of which too few are free.
struct DeviceShortage {
  /// The requirement that is not met.
  let text: String
  /// How many suitable devices have a free slot; nil when several requests compete.
  var available: Int?
  let shortfall: Shortfall
}

extension DeviceShortage {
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
    let need: String = listed(requests.map(Self.need)) + (isShared ? " with a free slot" : "")
    shortfall =
      requests.count == 1
      ? Shortfall(requests[0].count, .devices, name: need) : Shortfall(needs: need, .have, "too few free")
  }

  /// What of a request a node could not serve even if it were empty: the number of devices, the constraints or their
  /// health. Nil when it could.
  static func missing(
    _ request: DeviceRequirement, on node: Node, comparing comparison: inout OperandComparison
  ) -> DeviceShortage? {
    if request.isOffered(by: node, comparing: &comparison) { return nil }
    func shortage(_ suffix: String, _ fact: String) -> DeviceShortage {
      DeviceShortage(text: name(request) + suffix, shortfall: Shortfall(needs: need(request), .have, fact))
    }
    let groups: [NodeDeviceResource] = (node.nodeResources?.devices ?? []).filter(request.isNamed)
    let few: String = request.count == 1 ? "no such device" : "too few such devices"
    if groups.contains(where: { request.matching(in: $0, comparing: &comparison).count >= request.count }) {
      return shortage(", healthy", "\(few) in good health")
    }
    if groups.contains(where: { $0.instances.count >= request.count }) {
      let constraints: String = " with " + request.constraints.map(\.text).joined(separator: ", ")
      return shortage(constraints, few + constraints)
    }
    // Slots may make it look as if there were enough.
    let isShared: Bool = groups.contains { $0.instances.contains { $0.slots > 1 } }
    return isShared
      ? shortage(", as slots of distinct devices", "too few (slots of one device count once)") : shortage("", few)
  }

  private static func name(_ request: DeviceRequirement) -> String { "\(request.count) of device \"\(request.name)\"" }

  private static func need(_ request: DeviceRequirement) -> String {
    counted(request.count, "\"\(request.name)\" device")
  }
}
