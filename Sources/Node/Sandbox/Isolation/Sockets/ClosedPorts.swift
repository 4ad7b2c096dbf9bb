internal import CSocketRights
internal import Linux
internal import Locks

/// The ports below 1024 that a node has given away, in a BPF array that every task's `LowPorts` program reads.
///
/// The programs keep the array alive, and the node's next agent finds it by its name.
public final class ClosedPorts: Sendable {
  private struct State {
    var ports: [String: [UInt16]] = [:]
    var map: OpenFile?
  }
  private let name: String
  private let state = Mutex<State>(State())

  /// - Parameter directory: the node's state directory, which tells it from others on this host.
  public init(directory: String) {
    // FNV-1a.
    let hash: UInt32 = directory.utf8.reduce(0x811c_9dc5) { ($0 ^ UInt32($1)) &* 0x0100_0193 }
    name = "serai_" + String(hash, radix: 16)
    state.withLock { $0.map = open(creating: false) }
  }

  private func open(creating: Bool) -> OpenFile? {
    let number: Int32 = serai_port_map_open(name, creating ? 1 : 0)
    return number < 0 ? nil : OpenFile(FileDescriptor(adopting: number))
  }

  /// Replaces the ports that an allocation or the agent holds.
  public func set(_ ports: [Int], heldBy holder: String) {
    let low: [UInt16] = ports.filter { (1..<LowPorts.limit).contains($0) }.map { UInt16($0) }
    state.withLock { state in
      let before: [UInt16] = state.ports[holder] ?? []
      state.ports[holder] = low.isEmpty ? nil : low
      Self.write(before + low, of: state)
    }
  }

  private static func write(_ ports: some Sequence<UInt16>, of state: State) {
    guard let map = state.map else { return }
    let closed: Set<UInt16> = Set(state.ports.values.joined())
    // Writing an entry of an array cannot fail.
    for port in ports { _ = serai_port_map_set(map.descriptor.number, UInt32(port), closed.contains(port) ? 1 : 0) }
  }

  /// What a task of this holder may bind; nil on a host without cgroup v2 or BPF.
  public func grant(to holder: String) -> LowPorts? {
    state.withLock { state in
      if state.map == nil, LowPorts.hasHierarchy {
        state.map = open(creating: true)
        Self.write(state.ports.values.joined(), of: state)
      }
      guard let map = state.map, let id = UInt32(exactly: serai_port_map_id(map.descriptor.number)) else { return nil }
      return LowPorts(closed: id, own: Set(state.ports[holder] ?? []).sorted())
    }
  }
}
