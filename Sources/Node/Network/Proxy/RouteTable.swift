internal import Codec
internal import ProxyConfig

/// Turns configurations into what listeners do. Routes, metrics and unchanged credentials carry over from one to the next.
struct RouteTable {
  private struct Key: Hashable {
    let place: ListenAddress?
    let direction: Route.Direction
    let service: String
  }

  private var routes: [Key: Route] = [:]
  private var counts: [Key: Counts] = [:]
  private var applied: ProxyConfiguration = ProxyConfiguration()
  /// By service.
  private var credentials: [String: Credentials] = [:]

  var report: ProxyReport {
    var report = ProxyReport()
    report.routes = counts.values.map(\.value).sorted { ($0.direction, $0.service) < ($1.direction, $1.service) }
    return report
  }

  mutating func counts(_ direction: Route.Direction, service: String) -> Counts {
    let key = Key(place: nil, direction: direction, service: service)
    let found: Counts = counts[key] ?? Counts(direction, service: service)
    counts[key] = found
    return found
  }

  /// Changes nothing if it throws.
  mutating func apply(_ configuration: ProxyConfiguration) throws(ProxyError) -> [ListenAddress: Entrance] {
    try Self.check(configuration)
    let transports: [Route.Transport] = try (configuration.inbound?.services ?? []).map {
      service throws(ProxyError) in
      try service.tls.map { files throws(ProxyError) in .external(try Credentials(files), serverName: files.serverName)
      }
        ?? .plain
    }
    credentials = try makeCredentials(configuration)
    applied = configuration
    let before: [Key: Route] = routes
    routes = [:]
    func route(_ direction: Route.Direction, _ service: String, at place: ListenAddress, to targets: [MeshAddress])
      -> Route
    {
      let key = Key(place: place, direction: direction, service: service)
      let route: Route = before[key] ?? Route(direction, service: service, counts: counts(direction, service: service))
      route.balancer.update(targets)
      routes[key] = route
      return route
    }
    var entrances: [ListenAddress: Entrance] = [:]
    if let inbound = configuration.inbound {
      entrances[.tcp(inbound.address)] = .inbound(
        zip(inbound.services, transports).map { service, transport in
          let route: Route = route(.inbound, service.name, at: .tcp(inbound.address), to: service.targets)
          (route.credentials, route.intentions) = (credentials[service.name], service.intentions)
          (route.transport, route.connectNanoseconds) = (transport, inbound.connectTimeout.count)
          route.fallback = service.fallback
          return route
        })
    }
    for upstream in configuration.upstreams {
      let route: Route = route(.upstream, upstream.service, at: upstream.place, to: upstream.instances)
      route.credentials = credentials[configuration.caller(of: upstream)]
      route.transport = .mesh(
        serverName: route.credentials?.identity?.serverName(of: upstream.service, in: upstream.datacenter) ?? "")
      (route.connectNanoseconds, route.maxConnections) = (upstream.connectTimeout.count, upstream.maxConnections)
      route.opensWithInstance = upstream.opensWithInstance
      entrances[upstream.place] = .upstream(route, servesTLS: upstream.servesTLS)
    }
    for exposure in configuration.exposed {
      let route: Route = route(.exposed, configuration.service, at: .tcp(exposure.address), to: [exposure.target])
      entrances[.tcp(exposure.address)] = .exposed(route, paths: exposure.paths, isHTTP2: exposure.isHTTP2)
    }
    if let address = configuration.metrics { entrances[.tcp(address)] = .metrics }
    // The callers of a service that a gateway no longer stands in for are denied.
    for (key, route) in before where routes[key] == nil { route.intentions = MeshIntentions() }
    return entrances
  }

  private static func check(_ configuration: ProxyConfiguration) throws(ProxyError) {
    let addresses: [MeshAddress?] =
      [configuration.inbound?.address, configuration.metrics] + configuration.exposed.map(\.address)
    var seen: Set<ListenAddress> = []
    for place in addresses.compactMap({ $0.map(ListenAddress.tcp) }) + configuration.upstreams.map(\.place)
    where !seen.insert(place).inserted {
      throw ProxyError("two listeners have the address \(place): give each a port of its own")
    }
    let shown: [String] =
      (configuration.inbound?.services.map(\.name) ?? [])
      + configuration.upstreams.map(configuration.caller)
    for service in shown where configuration.certificates[service] == nil {
      throw ProxyError("there is no certificate for the service \"\(service)\"")
    }
  }

  private func makeCredentials(_ configuration: ProxyConfiguration) throws(ProxyError) -> [String: Credentials] {
    var result: [String: Credentials] = [:]
    for (service, certificate) in configuration.certificates {
      let isSame: Bool = applied.roots == configuration.roots && applied.certificates[service] == certificate
      do throws(ProxyError) {
        result[service] = isSame ? credentials[service] : try Credentials(certificate, roots: configuration.roots)
      } catch {
        throw ProxyError("service \"\(service)\": \(error)")
      }
    }
    return result
  }
}

extension ProxyUpstream {
  fileprivate var place: ListenAddress {
    socketPath.isEmpty ? .tcp(address) : .unix(path: socketPath, mode: socketMode)
  }
}
