package import ConsulAPI
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
package import Services
package import Workload

/// Lets tasks that join the mesh themselves reach a real Consul from the allocation's network: `alloc/tmp/consul_http.sock`, and
/// `alloc/tmp/consul_grpc.sock` for a proxy that a `sidecar_task` brings.
package final class ConsulSocketsHook: AllocationHook {
  package static let name: String = "consul_sockets"

  /// By file name.
  private var forwarders: [String: SocketForwarder] = [:]

  private let consul: NodeConsul

  package init(_ consul: NodeConsul) { self.consul = consul }

  /// A socket's place below the allocation's shared directory.
  package static func path(_ kind: String, of cluster: ConsulConfiguration) -> String {
    "tmp/" + fileName(kind, of: cluster)
  }

  private static func fileName(_ kind: String, of cluster: ConsulConfiguration) -> String {
    cluster.name == ConsulConfiguration.defaultName ? "consul_\(kind).sock" : "consul_\(cluster.name)_\(kind).sock"
  }

  package func restore(in context: isolated any HookContext) async {
    for task in context.plan.group.tasks where context.machine.members[task.name]?.machine.isDead == false {
      do throws(SystemError) { try listen(for: task, in: context) } catch {
        context.log.warn("failed to create a socket to Consul", ["error": "\(error)"])
      }
    }
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func detach() {
    for forwarder in forwarders.values { forwarder.stop() }
    forwarders = [:]
  }

  /// Opens the sockets that a task needs, unless they are open. The allocation's directory must exist.
  func listen(for task: JobTask, in context: isolated any HookContext) throws(SystemError) {
    guard let role = task.meshRole, !task.isBuiltInProxy, let service = context.plan.group.meshService(of: task),
      let cluster = consul.cluster(of: "", service: service, in: context.plan)?.client.configuration
    else { return }
    let http = SocketForwarder.Target(cluster.address, defaultPort: cluster.isHTTPS ? 443 : 80)
    var targets: [String: SocketForwarder.Target] = [:]
    if context.plan.group.networks.first?.hasOwnNamespace == true { targets["http"] = http }
    if role.isProxy {
      let known: String? = context.nodeValues["attr." + Consul.attributePrefix(of: cluster.name) + "grpc"]
      let port: Int = known.flatMap { Int($0) }.flatMap { $0 > 0 ? $0 : nil } ?? 8502
      let host: String = if case .tcp(let address) = http { address.address } else { "127.0.0.1" }
      targets["grpc"] =
        cluster.grpcAddress.isEmpty ? .tcp(ConsulAddress(host, port)) : .init(cluster.grpcAddress, defaultPort: port)
    }
    let shared: String = context.directory.task(task.name).shared
    for (kind, target) in targets {
      let name: String = Self.fileName(kind, of: cluster)
      if forwarders[name] != nil { continue }
      // Without a suspension, so that two tasks do not both bind it.
      let directory = try FileDescriptor.open(shared, [.path, .directory, .noFollow])
        .open(beneath: "tmp", [.path, .directory, .noFollow])
      forwarders[name] = try SocketForwarder(name, in: directory, to: target)
    }
  }
}
