internal import Async
internal import Linux
package import Log
package import Transport
internal import Workload

/// Stands in for a client's `verify_server_hostname` where the `tls` block leaves it out.
///
/// Without the check, any certificate of the CA can pose as a server and run tasks on this node. But some servers' certificates may
/// lack the name. So the client checks it while its servers do, and remembers that across restarts. Only a server that has passed the
/// check can end it.
package actor ServerNameMemory {
  private let path: String
  private let endpoint: RPCEndpoint
  private let log: Logger
  private var isStored: Bool

  /// Protects the endpoint, which must not have connected yet.
  package init(stateDirectory: String, endpoint: RPCEndpoint, log: Logger) async {
    let path = stateDirectory + "/verify-server-hostname"
    self.path = path
    self.endpoint = endpoint
    self.log = log
    isStored = await BlockingPool.node.run { Files.exists(path) }
    endpoint.requireServerNames(isStored)
  }

  /// Follows what a server has said of the cluster.
  func follow(isRequired: Bool) async {
    if isRequired != endpoint.requiresServerNames { endpoint.requireServerNames(isRequired) }
    if isRequired == isStored { return }

    do {
      try await BlockingPool.node.run { [path] in
        if isRequired { try Files.replace(path, with: [], durable: true) } else { try Files.remove(path) }
      }
      isStored = isRequired
    } catch {
      log.warn(
        "failed to store whether servers need their name, retrying after the next heartbeat", ["error": "\(error)"])
    }
  }
}
