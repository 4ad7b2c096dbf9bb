internal import CNet
internal import Codec
internal import Linux
internal import Log
internal import Net
internal import ProxyConfig

/// The listeners and connections of a proxy.
final class ProxyServer {
  let loop: EventLoop
  let sessions: SessionContext
  private(set) var handshakeNanoseconds: Int64 = 0
  private(set) var isLeaving: Bool = false
  /// Is called whenever a metric may have changed.
  var countsChanged: () -> Void = {}
  private let warnings: ThrottledLog
  private var table: RouteTable = RouteTable()
  private var listeners: [ListenAddress: Listener] = [:]
  private var connections: [ObjectIdentifier: Connection] = [:]
  /// Callers that have not been admitted, including those that are being told so.
  private var handshakes: PendingHandshakes<ObjectIdentifier> = PendingHandshakes(capacity: 1024)
  private(set) var isDraining: Bool = false

  var report: ProxyReport { table.report }
  var connectionCount: Int { connections.count }

  init(_ loop: EventLoop, log: Logger) throws(ProxyError) {
    (self.loop, sessions, warnings) = (loop, try SessionContext(), ThrottledLog(log, loop))
  }

  /// Open connections stay, unless an intention denies them now. If a listener cannot be opened, the rest is applied.
  func apply(_ configuration: ProxyConfiguration) throws(ProxyError) {
    let entrances: [ListenAddress: Entrance] = try table.apply(configuration)
    (handshakeNanoseconds, isLeaving) = (configuration.handshakeTimeout.count, configuration.isLeaving)
    for connection in connections.values {
      connection.reauthorize()
      connection.followInstance()
    }
    countsChanged()
    if isDraining { return }
    for place in listeners.keys where entrances[place] == nil { listeners.removeValue(forKey: place)?.stop() }
    var problems: [String] = []
    for (place, entrance) in entrances where listeners[place] != nil || !entrance.awaitsInstance {
      do throws(SystemError) { try listen(at: place, for: entrance) } catch { problems.append("\(error)") }
    }
    if !problems.isEmpty { throw ProxyError(problems.sorted().joined(separator: "; ")) }
  }

  /// Takes no more connections.
  func drain() {
    (isDraining, isLeaving) = (true, true)
    for listener in listeners.values { listener.stop() }
    listeners = [:]
  }

  private func listen(at place: ListenAddress, for entrance: Entrance) throws(SystemError) {
    let listener: Listener = if let open = listeners[place] { open } else { try Listener(place, loop) }
    listeners[place] = listener
    listener.accepted = { [unowned self] number, peer in
      let connection = Connection(Stream(adopting: number, loop, sessions), from: peer, self)
      connections[ObjectIdentifier(connection)] = connection
      connection.begin(at: entrance)
      if connection.phase == .greeting || connection.phase == .parting {
        evict(handshakes.begin(ObjectIdentifier(connection), from: peer.host))
      }
      connection.settle()
    }
    listener.exhausted = { [unowned self] errno in
      evict(handshakes.evict())
      warnings.warn(kind: "accept") {
        $0.warn("cannot accept connections", ["listener": "\(place)", "error": "\(errno)"])
      }
    }
  }

  func forget(_ connection: Connection) {
    endHandshake(of: connection)
    connections[ObjectIdentifier(connection)] = nil
  }

  /// Bytes have come from a caller that is not admitted.
  func received(_ count: Int, inHandshakeOf connection: Connection) {
    for evicted in handshakes.received(count, on: ObjectIdentifier(connection)) { evict(evicted) }
  }

  func endHandshake(of connection: Connection) { handshakes.end(ObjectIdentifier(connection)) }

  private func evict(_ id: ObjectIdentifier?) {
    guard let id, let connection = connections[id] else { return }
    if connection.phase == .greeting {
      report(Refusal(.limit, "its handshake is too large, or too many are unfinished"), of: connection)
    }
    connection.close()
  }

  func report(_ refusal: Refusal, of connection: Connection) {
    let reason: String = refusal.reason.rawValue
    let counts: Counts =
      connection.route?.counts ?? table.counts(refusal.reason == .path ? .exposed : .inbound, service: "")
    counts.value.refusals[reason, default: 0] += 1
    warnings.warn(kind: reason) {
      $0.warn(
        "refused a caller",
        ["service": counts.value.service, "from": connection.peer.text, "reason": reason, "detail": refusal.detail])
    }
  }

  func reportFailure(of connection: Connection, _ problem: String) {
    guard let route = connection.route else { return }
    warnings.warn(kind: "\(route.direction.rawValue) \(route.service)") {
      $0.warn(
        "failed to reach a service",
        ["service": route.service, "direction": route.direction.rawValue, "error": problem])
    }
  }
}
