import Codec
import Model
import State

/// A `device` block: how many devices of which kind a task asks for.
///
/// Source: "device Block" of Nomad's public jobspec documentation.
struct DeviceRequirement: Sendable {
  /// As written.
  let name: String
  let count: Int
  /// One of the block's constraints say which devices, by their ids.
  let constraints: [Condition]
  let affinities: [(condition: Condition, weight: Int)]
  private let vendor: String?
  let type: String
  private let model: String?

  /// A constraint or affinity over one device.
  struct Condition: Sendable {
    let left: Target
    let right: Target
    let operation: ConstraintOperator?
    /// As written.
    let text: String

    init(left: String, operand: String, right: String) {
      self.left = Target(left)
      self.right = Target(right)
      operation = ConstraintOperator(operand)
      text = [left, operand, right].filter { !$0.isEmpty }.joined(separator: " ")
    }

    func holds(
      on instance: NodeDevice, of group: NodeDeviceResource, comparing comparison: inout OperandComparison
    ) -> Bool {
      guard let operation else { return false }
      return DeviceValue.holds(
        operation, left.value(of: instance, in: group), right.value(of: instance, in: group), comparing: &comparison)
    }
  }

  enum Target: Hashable, Sendable {
    case literal(String)
    case vendor
    case type
    case model
    case ids
    case attribute(String)
    case unknown

    init(_ text: String) {
      guard text.hasPrefix("${"), text.hasSuffix("}") else {
        self = .literal(text)
        return
      }
      let name = text.dropFirst(2).dropLast()
      switch name {
      case "device.vendor": self = .vendor
      case "device.type": self = .type
      case "device.model": self = .model
      case "device.ids": self = .ids
      default: self = name.hasPrefix("device.attr.") ? .attribute(String(name.dropFirst(12))) : .unknown
      }
    }

    func value(of instance: NodeDevice, in device: NodeDeviceResource) -> DeviceValue? {
      switch self {
      case .literal(let text): DeviceValue(text)
      case .vendor: .text(device.vendor)
      case .type: .text(device.type)
      case .model: .text(device.name)
      case .ids: .text(device.instances.map(\.id).sorted().joined(separator: ","))
      case .attribute(let key): (instance.attributes[key] ?? device.attributes[key]).flatMap { DeviceValue($0) }
      case .unknown: nil
      }
    }
  }

  init(_ request: RequestedDevice) {
    name = request.name
    count = Int(clamping: request.count ?? 1)
    constraints = request.constraints.map { Condition(left: $0.lTarget, operand: $0.operand, right: $0.rTarget) }
    affinities = request.affinities.map {
      (Condition(left: $0.lTarget, operand: $0.operand, right: $0.rTarget), $0.weight ?? 50)
    }
    let parts = request.name.split(atASCII: "/", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
    switch parts.count {
    case 1: (vendor, type, model) = (nil, parts[0], nil)
    case 2: (vendor, type, model) = (parts[0], parts[1], nil)
    default: (vendor, type, model) = (parts[0], parts[1], parts[2])
    }
  }

  /// The devices of a group that the name and the constraints ask for, healthy or not. Constraints over ids are left to
  /// `admits`, because a class of nodes does not tell ids.
  func matching(in group: NodeDeviceResource, comparing comparison: inout OperandComparison) -> [NodeDevice] {
    guard isNamed(group) else { return [] }
    let verdicts: [Bool] = Self.evaluate(group.instances) { instance in
      constraints.allSatisfy { $0.left == .ids || $0.holds(on: instance, of: group, comparing: &comparison) }
    }
    return verdicts.contains(false) ? zip(group.instances, verdicts).filter(\.1).map(\.0) : group.instances
  }

  /// Whether the block's name covers the group.
  func isNamed(_ group: NodeDeviceResource) -> Bool {
    group.type == type && vendor.map { $0 == group.vendor } ?? true && model.map { $0 == group.name } ?? true
  }

  /// Whether one group of a node has enough healthy devices, free or not.
  func isOffered(by node: Node, comparing comparison: inout OperandComparison) -> Bool {
    (node.nodeResources?.devices ?? []).contains {
      matching(in: $0, comparing: &comparison).count(where: \.healthy) >= count
    }
  }

  /// The devices of a group that can serve the request, free or not.
  func usable(in group: NodeDeviceResource, comparing comparison: inout OperandComparison) -> [NodeDevice] {
    matching(in: group, comparing: &comparison).filter { $0.healthy && admits($0) }
  }

  /// A value for each device, computed once for neighbours with equal attributes.
  private static func evaluate<Value>(_ instances: [NodeDevice], _ compute: (NodeDevice) -> Value) -> [Value] {
    var last: (attributes: [String: DeviceAttribute], value: Value)?
    return instances.map { instance in
      if let last, last.attributes == instance.attributes { return last.value }
      let value: Value = compute(instance)
      last = (instance.attributes, value)
      return value
    }
  }

  /// Whether constraints over `${device.ids}` admit one device of a group.
  func admits(_ instance: NodeDevice) -> Bool {
    constraints.allSatisfy { condition in
      guard condition.left == .ids, case .literal(let list) = condition.right else { return true }
      let isNamed = list.split(atASCII: ",").contains { $0.trimmingWhitespace() == instance.id }
      return condition.operation == .notEqual ? !isNamed : isNamed
    }
  }

  var asksForIDs: Bool { constraints.contains { $0.left == .ids } }

  /// For each device, the sum of the weights of the affinities that it meets.
  func weights(
    of instances: [NodeDevice], in group: NodeDeviceResource, comparing comparison: inout OperandComparison
  ) -> [Int] {
    Self.evaluate(instances) { instance in
      affinities.reduce(0) {
        $0 + ($1.condition.holds(on: instance, of: group, comparing: &comparison) ? $1.weight : 0)
      }
    }
  }

  var totalWeight: Int { affinities.reduce(0) { $0 + abs($1.weight) } }
}

extension NodeDeviceResource {
  /// `vendor/type/name`.
  var groupName: String { "\(vendor)/\(type)/\(name)" }
}

extension Multiset<DeviceInstance> {
  /// How many more tasks a device can take beside these holders; negative when it has too many.
  func freeSlots(of instance: NodeDevice, in group: String) -> Int {
    // A node has few devices, so a scan is quicker than the generic search of `count(of:)`.
    instance.slots - elements.count { $0.id == instance.id && $0.group == group }
  }
}
