internal import Async
internal import Codec
internal import ConsulAPI
internal import Log
internal import Membership
internal import Server

/// The agent's own services in Consul (`auto_advertise`), and a server's search for its peers (`server_auto_join`).
final class ConsulPresence: Sendable {
  /// The ports that the agent has got.
  struct Ports {
    var http: UInt16
    var rpc: UInt16
  }

  private let registrar: ConsulRegistrar
  private let tasks: [Task<Void, Never>]

  private static let workload: String = "agent"

  /// Nil without a default cluster.
  init?(_ settings: Settings, ports: Ports, server: Server?, membership: Membership?, logger: Logger) throws {
    guard let consul = settings.configuration.consuls.first(where: { $0.name == ConsulConfiguration.defaultName })
    else {
      return nil
    }
    let (client, logger) = (try ConsulClient(consul), logger.named("consul"))
    let own = OwnServices(settings: settings, consul: consul, ports: ports, serfPort: membership?.port)
    let registrar = ConsulRegistrar(client: client, owner: ConsulOwner(["agent " + own.identity]), log: logger)
    self.registrar = registrar
    var tasks: [Task<Void, Never>] = []
    if consul.advertises {
      registrar.set(ConsulRegistrar.Workload(own.all.map { WantedService($0, isWatched: false) }), for: Self.workload)
      tasks.append(Task { await registrar.run() })
    }
    // A server that is a cluster by itself has no leader only for a moment, in which it must not join another cluster.
    if consul.serverJoins, settings.configuration.server.bootstrapExpect != 1, let server, let membership {
      let (region, serf) = (settings.configuration.region, own.serf)
      tasks.append(Task { await Self.keepJoining(server, membership, region, besides: serf, client, logger) })
    }
    self.tasks = tasks
    isAdvertised = consul.advertises
  }

  private let isAdvertised: Bool

  /// Takes the agent's services out of Consul, if that answers soon.
  func stop() async {
    registrar.set(nil, for: Self.workload)
    if isAdvertised { await registrar.flush(timeout: .seconds(2)) }
    for task in tasks { task.cancel() }
  }

  /// Whenever the server has no leader, it joins the servers in the catalog.
  private static func keepJoining(
    _ server: Server, _ membership: Membership, _ region: String, besides own: ConsulAddress?, _ client: ConsulClient,
    _ logger: Logger
  ) async {
    var last = ""
    repeat {
      guard server.leaderAddress.isEmpty else { continue }
      do throws(ConsulError) {
        let others = try await client.servers(of: region, tag: "serf").filter { $0 != own }.map(\.authority).sorted()
        guard !others.isEmpty, await membership.join(others).reached > 0, "\(others)" != last else { continue }
        logger.info("joined the servers found in Consul", ["servers": others.joined(separator: ",")])
        last = "\(others)"
      } catch {
        if error.description != last {
          logger.warn("failed to look for servers in Consul, retrying", ["error": "\(error)"])
        }
        last = error.description
      }
      // The jitter keeps agents that start together from asking together.
    } while await sleep(for: .seconds(Double.random(in: 1...3)))
  }
}

/// What an agent registers for itself, with the names and tags that Nomad's agents have. Pure.
struct OwnServices {
  let settings: Settings
  let consul: ConsulConfiguration
  let ports: ConsulPresence.Ports
  /// Nil for an agent without a server.
  let serfPort: UInt16?

  private var configuration: AgentConfiguration { settings.configuration }
  private var httpHost: String { settings.httpHosts.first ?? "" }
  private var http: ConsulAddress { advertised(configuration.advertise.http, httpHost, ports.http) }

  var serf: ConsulAddress? { serfPort.map { advertised(configuration.advertise.serf, settings.serfHost, $0) } }
  /// What tells the agent from others that use the same Consul agent.
  var identity: String { "\(settings.nodeName) \(configuration.region) \(ports.http)" }

  var all: [ConsulRegistration] {
    var services: [ConsulRegistration] = []
    if let serf, let serfPort {
      let rpc = advertised(configuration.advertise.rpc, settings.rpcHost, ports.rpc)
      services = [
        service(isServer: true, "http", at: http, httpCheck(consul.serverHTTPCheckName, type: "server")),
        service(isServer: true, "rpc", at: rpc, tcpCheck(consul.serverRPCCheckName, rpc, settings.rpcHost, ports.rpc)),
        service(
          isServer: true, "serf", at: serf, tcpCheck(consul.serverSerfCheckName, serf, settings.serfHost, serfPort)),
      ]
    }
    guard configuration.client.enabled else { return services }
    return services + [
      service(isServer: false, "http", at: http, httpCheck(consul.clientHTTPCheckName, type: "client"))
    ]
  }

  private func advertised(_ given: String, _ host: String, _ port: UInt16) -> ConsulAddress {
    ConsulAddress(parsing: given.isEmpty ? settings.reachable(host) : given, defaultPort: Int(port))
  }

  private func checked(_ advertised: ConsulAddress, _ host: String, _ port: UInt16) -> String {
    (consul.checksUseAdvertise ? advertised : ConsulAddress(settings.reachable(host), Int(port))).authority
  }

  private func tcpCheck(_ name: String, _ advertised: ConsulAddress, _ host: String, _ port: UInt16)
    -> ConsulCheckDefinition
  {
    var check = ConsulCheckDefinition()
    (check.name, check.tcp) = (name, checked(advertised, host, port))
    return check
  }

  private func httpCheck(_ name: String, type: String) -> ConsulCheckDefinition {
    let tls = configuration.tls
    // Consul has no certificate of this cluster to show.
    if tls.enableHTTP, tls.verifyHTTPSClient { return tcpCheck(name, http, httpHost, ports.http) }
    var check = ConsulCheckDefinition()
    (check.name, check.tlsSkipsVerification) = (name, tls.enableHTTP)
    check.http =
      "\(tls.enableHTTP ? "https" : "http")://\(checked(http, httpHost, ports.http))/v1/agent/health?type=\(type)"
    return check
  }

  private func service(
    isServer: Bool, _ tag: String, at place: ConsulAddress, _ definition: ConsulCheckDefinition
  ) -> ConsulRegistration {
    var service = ConsulRegistration()
    let hash = String(XXHash64.hash(Array("\(identity) \(tag)".utf8)), radix: 16)
    service.id = "_nomad-\(isServer ? "server" : "client")-\(hash)"
    service.name = isServer ? consul.serverServiceName : consul.clientServiceName
    (service.tags, service.address, service.port) = ([tag] + consul.tags, place.address, place.port)
    service.meta[ConsulClient.regionKey] = configuration.region
    var check = definition
    (check.interval, check.timeout) = ("10s", "5s")
    check.failuresBeforeCritical = isServer ? consul.serverFailuresBeforeCritical : consul.clientFailuresBeforeCritical
    check.failuresBeforeWarning = isServer ? consul.serverFailuresBeforeWarning : consul.clientFailuresBeforeWarning
    check.identify(at: service.id)
    service.checks = [check]
    return service
  }
}
