internal import Async
package import ClientConfig
internal import Codec
internal import ConsulAPI
internal import Fingerprint
internal import Locks
package import Log
package import Model
internal import Secrets
package import ServerConnection
package import Storage
package import Workload

/// What a client does with its Consul clusters beside its allocations: the node's attributes, and the search for servers.
package final class NodeConsul: Sendable {
  /// By name.
  package let clusters: [String: ConsulCluster]
  private let servers: ServerLink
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
  package init(_ configuration: ClientConfiguration, servers: ServerLink, store: ClientStore, log: Logger)
    async throws(ClientError)
  {
    let owner = ConsulOwner([servers.identity.id.description, "\(configuration.nodeName) \(configuration.httpAddress)"])
    var clusters: [String: ConsulCluster] = [:]
    for block in configuration.consul {
      do throws(ConsulError) {
        // Two names may stand for one Consul agent, and must not remove each other's services.
        clusters[block.name] = try ConsulCluster(block, owner: owner.within(block.name), log: log)
      } catch {
        throw ClientError(.invalid, "consul: \(error)")
      }
    }
    (self.clusters, self.servers, self.store, self.log) = (clusters, servers, store, log.named("consul"))
    searchDelay =
      configuration.isDevelopment ? nil : configuration.servers.isEmpty ? .zero : Self.configuredServersGrace
    let stored = clusters.isEmpty ? nil : try? await store.records(.node).first { $0.key == Self.storeKey }?.bytes
    let earlier = stored.flatMap { try? JSON.decode([String: [String: String]].self, from: $0) } ?? [:]
    known = Mutex(earlier.filter { clusters[$0.key] != nil })
    for name in clusters.keys where earlier[name] == nil { _ = await refresh(name, warns: true) }
  }

  package var attributes: [String: String] {
    var all: [String: String] = [:]
    for name in clusters.keys { all[Consul.attributePrefix(of: name) + "configured"] = "true" }
    return known.withLock { $0.values.reduce(all) { $0.merging($1) { first, _ in first } } }
  }

  /// The real Consul of a task's templates or of a service; nil where Serai's own catalog stands in.
  package func cluster(of task: String, service: Service? = nil, in plan: AllocationPlan) -> ConsulCluster? {
    clusters.isEmpty ? nil : clusters[plan.group.consulCluster(of: plan.task(task), service: service)]
  }

  package func login(_ selector: IdentitySelector, to cluster: ConsulCluster, in context: isolated any HookContext)
    -> ConsulLogin
  {
    ConsulLogin(
      selector, to: cluster, namespace: context.plan.consulNamespace(of: selector.task),
      identities: AllocationIdentities(allocation: context.id, servers: servers), memory: context.memory)
  }

  /// Begins the background work. All allocations of an earlier agent must be restored by now.
  /// - Parameter changed: called when the attributes have changed.
  package func start(region: String, changed: @escaping @Sendable () async -> Void) -> [Task<Void, Never>] {
    var tasks = clusters.values.map { cluster in Task { await cluster.registrar.run() } }
    for name in clusters.keys {
      tasks.append(
        Task {
          repeat {
            if await refresh(name, warns: false) { await changed() }
          } while await sleep(about: known.withLock { $0[name] == nil } ? Self.firstInterval : Self.fingerprintInterval)
        })
    }
    if let client = clusters[Consul.defaultCluster]?.client, client.configuration.clientJoins, let searchDelay {
      tasks.append(Task { await keepFindingServers(in: region, with: client, after: searchDelay) })
    }
    return tasks
  }

  /// - Returns: whether the attributes have changed.
  private func refresh(_ name: String, warns: Bool) async -> Bool {
    let attributes: [String: String]?
    let address: String = await BlockingPool.node.run {
      (try? SockaddrTemplate.evaluate("{{ or GetPrivateIP GetPublicIP }}")) ?? ""
    }
    do throws(ConsulError) {
      let client = clusters[name]?.client
      attributes = try await client?.info(anew: true).attributes(
        cluster: name, hostAddress: address, proxiesUseTLS: client?.configuration.grpcCAFile.isEmpty == false)
    } catch {
      if warns { log.warn("failed to reach Consul, retrying", ["error": error.description]) }
      return false
    }
    let all = known.withLock { known in known.updateValue(attributes ?? [:], forKey: name) == attributes ? nil : known }
    guard let all else { return false }
    do throws(StorageError) { try await store.write([.put(.node, key: Self.storeKey, JSON.encode(all))]) } catch {
      log.warn(
        "failed to store Consul's attributes: the next agent has none until Consul answers", ["error": "\(error)"])
    }
    return true
  }

  /// Beside the link's own attempts, which a Consul that hangs must not delay.
  private func keepFindingServers(in region: String, with client: ConsulClient, after delay: Duration)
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
          log.warn("failed to look for servers in Consul, retrying", ["error": error.description])
        }
        lastProblem = error.description
      }
    } while await sleep(about: Self.firstInterval)
  }

}
