internal import ProxyConfig

/// Where a listener's connections go. It lasts as long as the configuration has it, and changes in place.
final class Route {
  enum Direction: String {
    case inbound
    case upstream
    case exposed
  }

  /// What is spoken to an instance.
  enum Transport {
    case plain
    /// Mutual TLS with a service of the mesh.
    case mesh(serverName: String)
    /// TLS with a service behind a terminating gateway.
    case external(Credentials, serverName: String)
  }

  let direction: Direction
  let service: String
  let counts: Counts
  var balancer: Balancer = Balancer()
  /// See `ProxyService.fallback`.
  var fallback: MeshAddress?
  var transport: Transport = .plain
  /// What the proxy shows in the mesh on this route; nil for an exposed path.
  var credentials: Credentials?
  var intentions: MeshIntentions = MeshIntentions()
  /// See `ProxyUpstream.opensWithInstance`.
  var opensWithInstance: Bool = false
  var connectNanoseconds: Int64 = 5_000_000_000
  /// 0 for any number.
  var maxConnections: Int = 0
  /// Those that are being set up included.
  var connections: Int = 0

  init(_ direction: Direction, service: String, counts: Counts) {
    (self.direction, self.service, self.counts) = (direction, service, counts)
  }

  /// Nil if the intentions allow the caller.
  func refusal(of caller: SPIFFEID) -> Refusal? {
    guard let rule = intentions.rule(for: caller) else {
      return intentions.allowsByDefault
        ? nil : Refusal(.intention, "no intention allows \(caller.service) => \(service), and the default is to deny")
    }
    return rule.allows
      ? nil
      : Refusal(.intention, "an intention for the source \"\(rule.source)\" denies \(caller.service) => \(service)")
  }
}

/// The metrics of all routes with one direction and service.
final class Counts {
  var value: RouteCounts = RouteCounts()

  init(_ direction: Route.Direction, service: String) {
    (value.direction, value.service) = (direction.rawValue, service)
  }
}

/// What a listener does with a connection.
enum Entrance {
  /// Mutual TLS, and then one of these.
  case inbound([Route])
  case upstream(Route, servesTLS: Bool)
  case exposed(Route, paths: [String], isHTTP2: Bool)
  case metrics

  /// Whether a listener that is not open yet stays closed.
  var awaitsInstance: Bool {
    guard case .upstream(let route, _) = self else { return false }
    return route.opensWithInstance && route.balancer.instances.isEmpty
  }
}
