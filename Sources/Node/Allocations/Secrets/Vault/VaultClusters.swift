internal import Async
internal import Codec
internal import HTTP
internal import Locks
package import Log
internal import Model
package import VaultAPI

/// The Vault clusters of a client, and what its node's attributes say of them.
package final class VaultClusters: Sendable {
  /// By the cluster's name.
  let clients: [String: VaultClient]
  let accessors: VaultAccessors
  private let observed: Mutex<[String: String]> = Mutex([:])

  /// The agent has checked the addresses. Blocks.
  package init(_ configurations: [VaultConfiguration], stateDirectory: String, log: Logger) {
    accessors = VaultAccessors(directory: stateDirectory + "/vault-accessors", log: log)
    clients = Dictionary(configurations.compactMap { try? VaultClient($0) }.map { ($0.configuration.name, $0) }) { $1 }
  }

  /// Jobs are placed by `configured`, which does not depend on whether Vault answers.
  package var attributes: [String: String] {
    var all = observed.withLock { $0 }
    for name in clients.keys { all[Vault.attributePrefix(of: name) + "configured"] = "true" }
    for provider in ["nomad", "vault"] { all["plugins.secrets.\(provider).version"] = "1.0.0" }
    return all
  }

  /// Asks each cluster who it is until the task is cancelled. What was learned stays through an outage: an attribute that
  /// goes away would stop the system jobs that are constrained by it.
  package func watch(log: Logger, changed: @escaping @Sendable () async -> Void) async {
    await withDiscardingTaskGroup { group in
      group.addTask { await self.accessors.forgetExpired() }
      for (name, client) in clients { group.addTask { await self.watch(name, client, log, changed) } }
    }
  }

  private func watch(_ name: String, _ client: VaultClient, _ log: Logger, _ changed: @Sendable () async -> Void) async
  {
    var request = VaultRequest(.get, "sys/health")
    request.query.items = ["standbyok", "perfstandbyok"].map { HTTPQuery.Item(name: $0, value: "true") }
    request.usesNamespace = false
    var wasAvailable: Bool?
    repeat {
      do throws(VaultError) {
        let health = try await client.send(request)?.json
        var found: [String: String] = ["accessible": "true"]
        for key in ["version", "cluster_id", "cluster_name"] { found[key] = health?[key]?.stringValue }
        let before = attributes
        observed.withLock { for (key, value) in found { $0[Vault.attributePrefix(of: name) + key] = value } }
        if wasAvailable != true { log.info("Vault is available", ["cluster": name]) }
        wasAvailable = true
        if attributes != before { await changed() }
      } catch {
        if wasAvailable != false, !Task.isCancelled {
          log.warn("Vault is unavailable", ["cluster": name, "error": "\(error)"])
        }
        wasAvailable = false
      }
    } while await sleep(for: .seconds(wasAvailable == true ? 60 : 5) * Double.random(in: 0.8...1.2))
  }
}
