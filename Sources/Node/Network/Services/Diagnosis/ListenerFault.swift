internal import Net

/// Where a check arrives in the network of one task.
struct CheckTarget: Equatable, Sendable {
  var address: IPAddress
  var port: Int
  /// The label of the job's port; empty for a bare number.
  var label: String = ""
  /// The port's `to`; 0 for none.
  var to: Int = 0
  var isHostNetwork: Bool = true
  /// False if the task's container has not asked for the port, so that nothing forwards it.
  var isPublished: Bool = true
}

/// Why a check does not reach a task. Pure.
enum ListenerFault: Equatable, Sendable, CustomStringConvertible {
  case unpublished(label: String)
  case otherAddress(Listener, CheckTarget)
  case onlyUDP(port: Int)
  case otherPort([Listener], CheckTarget)
  case noListener(port: Int)

  private static let mostListenersShown: Int = 3

  /// The most telling fault of an allocation's tasks. Nil if the check reaches one of them.
  static func find(among tasks: [(target: CheckTarget, listeners: [Listener])]) -> ListenerFault? {
    let faults: [ListenerFault] = tasks.compactMap { ListenerFault($0.target, $0.listeners) }
    return faults.count == tasks.count ? faults.min { $0.rank < $1.rank } : nil
  }

  private init?(_ target: CheckTarget, _ listeners: [Listener]) {
    let tcp: [Listener] = listeners.filter { $0.transport == .tcp }
    let onPort: [Listener] = tcp.filter { $0.port == target.port }

    if onPort.contains(where: { $0.accepts(target.address) }) {
      if target.isPublished { return nil }
      self = .unpublished(label: target.label)
    } else if let listener = onPort.first {
      self = .otherAddress(listener, target)
    } else if listeners.contains(where: { $0.port == target.port }) {
      self = .onlyUDP(port: target.port)
    } else {
      self = tcp.isEmpty ? .noListener(port: target.port) : .otherPort(tcp, target)
    }
  }

  private var rank: Int {
    switch self {
    case .unpublished: 0
    case .otherAddress: 1
    case .onlyUDP: 2
    case .otherPort: 3
    case .noListener: 4
    }
  }

  var description: String {
    switch self {
    case .unpublished(let label):
      return "the container does not publish port \"\(label)\": add it to ports in the task's config"
    case .otherAddress(let listener, let target):
      let kind: String = listener.address.isLoopback ? " (loopback)" : ""
      return "the task listens only on \(listener)\(kind), but the check asks \(target.address): "
        + "listen on \(target.address.isIPv6 ? "[::]" : "0.0.0.0")"
    case .onlyUDP(let port): return "the task listens on port \(port) only with UDP, but the check uses TCP"
    case .otherPort(let listeners, let target):
      let shown: String = listeners.prefix(Self.mostListenersShown).map(\.description).joined(separator: ", ")
      let more: String = listeners.count > Self.mostListenersShown ? " and more" : ""
      return "the task listens on \(shown)\(more), but the check asks port \(target.port)"
        + Self.remedy(for: listeners, target)
    case .noListener(let port): return "the task listens on no TCP port, and the check asks port \(port)"
    }
  }

  private static func remedy(for listeners: [Listener], _ target: CheckTarget) -> String {
    if target.label.isEmpty { return "" }
    if !target.isHostNetwork { return ": set the port's `to` to the number that the task uses" }
    if listeners.contains(where: { $0.port == target.to }) { return ": `to` has no effect in the host's network" }
    return ": listen on $NOMAD_PORT_\(target.label)"
  }
}

extension Listener {
  /// `::` takes IPv4 too, unless the socket has an option that /proc does not show.
  fileprivate func accepts(_ wanted: IPAddress) -> Bool {
    address == wanted || address.isUnspecified && (address.isIPv6 || !wanted.isIPv6)
  }
}
