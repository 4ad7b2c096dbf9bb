internal import Codec
internal import ConsulAPI
internal import Log
internal import Model
internal import Storage
internal import Synchronization

/// What a client does with its Consul clusters beside its allocations: the node's attributes, and the search for servers.
final class NodeConsul: Sendable {
  /// By name.
  let clusters: [String: ConsulCluster]
  private let store: ClientStore
  private let log: Logger
  /// Nil for a development agent, which keeps to its own server.
  private let searchDelay: Duration?
  /// The last that each cluster gave. They outlast an outage and a restart of the agent, because allocations whose
  /// constraints no longer hold may be stopped.
  private let known: Mutex<[String: [String: String]]>

  private static let storeKey: String = "consul-attributes"
  private static let fingerprintInterval: Duration = .seconds(15)
  /// While a cluster has never answered.
  private static let firstInterval: Duration = .seconds(2)
  /// How long servers that the configuration names may be away before others are looked for.
  private static let configuredServersGrace: Duration = .seconds(10)

  /// Asks the clusters that were never reached before once, so that the node is registered with their attributes.
  init(_ configuration: ClientConfiguration, node: Identifier, store: ClientStore, log: Logger)
    async throws(ClientError)
  {
    let owner = ConsulOwner([node.description, "\(configuration.nodeName) \(configuration.httpAddress)"])
    var clusters: [String: ConsulCluster] = [:]
    for block in configuration.consul {
      do throws(ConsulError) {
        // Two names may stand for one Consul agent, and must not remove each other's services.
        clusters[block.name] = try ConsulCluster(block, owner: owner.within(block.name), log: log)
      } catch {
        throw ClientError(.invalid, "consul: \(error)")
      }
    }
    (self.clusters, self.store, self.log) = (clusters, store, log.named("consul"))
    searchDelay =
      configuration.isDevelopment ? nil : configuration.servers.isEmpty ? .zero : Self.configuredServersGrace
    let stored = clusters.isEmpty ? nil : try? await store.records(.node).first { $0.key == Self.storeKey }?.bytes
    let earlier = stored.flatMap { try? JSON.decode([String: [String: String]].self, from: $0) } ?? [:]
    known = Mutex(earlier.filter { clusters[$0.key] != nil })
    for name in clusters.keys where earlier[name] == nil { _ = await refresh(name, warns: true) }
  }

  var attributes: [String: String] {
    var all: [String: String] = [:]
    for name in clusters.keys { all[Consul.attributePrefix(of: name) + "configured"] = "true" }
    return known.withLock { $0.values.reduce(all) { $0.merging($1) { first, _ in first } } }
  }

  /// Begins the background work. All allocations of an earlier agent must be restored by now.
  /// - Parameter changed: called when the attributes have changed.
  func start(servers: ServerLink, region: String, changed: @escaping @Sendable () async -> Void) -> [Task<Void, Never>]
  {
    var tasks = clusters.values.map { cluster in Task { await cluster.registrar.run() } }
    for name in clusters.keys {
      tasks.append(
        Task {
          repeat {
            if await refresh(name, warns: false) { await changed() }
          } while await rest(known.withLock { $0[name] == nil } ? Self.firstInterval : Self.fingerprintInterval)
        })
    }
    if let client = clusters[Consul.defaultCluster]?.client, client.configuration.clientJoins, let searchDelay {
      tasks.append(Task { await keepFinding(servers, in: region, with: client, after: searchDelay) })
    }
    return tasks
  }

  /// - Returns: whether the attributes have changed.
  private func refresh(_ name: String, warns: Bool) async -> Bool {
    let attributes: [String: String]?
    do throws(ConsulError) {
      attributes = try await clusters[name]?.client.info(anew: true).attributes(cluster: name)
    } catch {
      if warns { log.warn("failed to reach Consul, retrying", (key: "error", value: error.description)) }
      return false
    }
    let all = known.withLock { known in known.updateValue(attributes ?? [:], forKey: name) == attributes ? nil : known }
    guard let all else { return false }
    // Without the record the next agent has no attributes until Consul answers.
    try? await store.write([.put(.node, key: Self.storeKey, JSON.encode(all))])
    return true
  }

  /// Beside the link's own attempts, which a Consul that hangs must not delay.
  private func keepFinding(_ servers: ServerLink, in region: String, with client: ConsulClient, after delay: Duration)
    async
  {
    var lastProblem = ""
    var lastContact = ContinuousClock.now
    repeat {
      guard await servers.server == nil else {
        lastContact = .now
        continue
      }
      guard lastContact + delay <= .now else { continue }
      do throws(ConsulError) {
        await servers.add(found: try await client.servers(of: region, tag: "rpc").map(\.authority))
      } catch {
        if error.description != lastProblem {
          log.warn("failed to look for servers in Consul, retrying", (key: "error", value: error.description))
        }
        lastProblem = error.description
      }
    } while await rest(Self.firstInterval)
  }

  /// False when the task is cancelled.
  private func rest(_ interval: Duration) async -> Bool {
    (try? await Task.sleep(for: interval * Double.random(in: 0.5...1))) != nil
  }
}
