internal import ProxyConfig

/// Takes turns among the instances of a service. Pure.
struct Balancer {
  private(set) var instances: [MeshAddress] = []
  private var next: Int = 0
  /// Until when an instance that did not answer in time comes last.
  private var suspects: [MeshAddress: Int64] = [:]

  private static let suspicionNanoseconds: Int64 = 10_000_000_000

  mutating func update(_ instances: [MeshAddress]) {
    let known = Set(instances)
    self.instances = known.sorted { ($0.host, $0.port) < ($1.host, $1.port) }
    suspects = suspects.filter { known.contains($0.key) }
  }

  /// The next instance that a connection has not tried yet.
  mutating func pick(besides tried: Set<MeshAddress>, now: Int64) -> MeshAddress? {
    let order = instances.indices.lazy.map { [next, instances] in (next + $0) % instances.count }
      .filter { [instances] in !tried.contains(instances[$0]) }
    guard let index = order.first(where: { suspects[instances[$0]] ?? .min <= now }) ?? order.first else { return nil }
    next = index + 1
    return instances[index]
  }

  /// An instance has let a connection wait. One that refuses at once costs little, and keeps its turn.
  mutating func suspect(_ instance: MeshAddress, now: Int64) { suspects[instance] = now + Self.suspicionNanoseconds }

  mutating func trust(_ instance: MeshAddress) { suspects[instance] = nil }
}
