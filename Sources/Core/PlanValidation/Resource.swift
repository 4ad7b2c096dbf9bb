import Model
import State

/// Something of which a node has a limited amount.
enum Resource: Hashable, CustomStringConvertible {
  case cpu, memory, disk, allocations
  /// Without an address, the port on all addresses.
  case port(Int, address: String?)
  case core(Int)
  case device(DeviceInstance)

  var description: String {
    switch self {
    case .cpu: "CPU"
    case .memory: "memory"
    case .disk: "disk"
    case .allocations: "node_max_allocs"
    case .port(let number, _): "port \(number)"
    case .core(let number): "core \(number)"
    case .device(let device): "device \(device.id)"
    }
  }

  /// Whether it is one particular thing, and not an amount.
  var isExclusive: Bool {
    switch self {
    case .cpu, .memory, .disk, .allocations: false
    case .port, .core, .device: true
    }
  }

  func capacity(on node: Node) -> Int {
    let total = node.nodeResources
    let reserved = node.reservedResources

    switch self {
    case .cpu: return Self.remainder(of: total?.cpu.cpuShares, after: reserved?.cpu.cpuShares)
    case .memory: return Self.remainder(of: total?.memory.memoryMB, after: reserved?.memory.memoryMB)
    case .disk: return Self.remainder(of: total?.disk.diskMB, after: reserved?.disk.diskMB)
    case .allocations: return node.nodeMaxAllocs > 0 ? Int(node.nodeMaxAllocs) : .max
    case .port, .core: return 1
    case .device(let device):
      let groups = (total?.devices ?? []).filter { "\($0.vendor)/\($0.type)/\($0.name)" == device.group }
      return groups.flatMap(\.instances).filter { $0.id == device.id }.map(\.slots).max() ?? 0
    }
  }

  /// Nodes report these figures, so they may be negative.
  private static func remainder(of total: Int64?, after reserved: Int64?) -> Int {
    Int(max(max(total ?? 0, 0) - max(reserved ?? 0, 0), 0))
  }
}
