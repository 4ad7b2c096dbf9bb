internal import Async
internal import Codec
internal import ConsulAPI
internal import Drivers
internal import Linux
internal import Model
package import Services
package import Workload

/// With a real Consul: gives a native service's task, and a proxy that a `sidecar_task` brings, what it needs to ask Consul
/// itself. Variables that the task sets stay as they are. The agent's own token is never handed over.
package final class ConsulBootstrapHook: TaskHook {
  package static let name: String = "consul_mesh"

  package private(set) var variables: [String: String] = [:]

  private static let firstAdminPort: Int = 19001

  private let sources: MeshSources
  private let sockets: ConsulSocketsHook
  private let planner: ServicesHook

  package init(_ sources: MeshSources, sockets: ConsulSocketsHook, planner: ServicesHook) {
    (self.sources, self.sockets, self.planner) = (sources, sockets, planner)
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard let service = Self.service(of: task, context) else { return }
    guard let source = sources.consul(for: service, in: context) else {
      if task.spec.meshRole == .native { return }
      throw .setup(
        "the proxy that the sidecar_task of service \"\(service.name)\" brings needs a real Consul, and this node has none: "
          + "remove the block's driver and config to use Serai's proxy")
    }
    let cluster: ConsulConfiguration = source.cluster.client.configuration
    var token: String = ""
    if let login = source.login { token = try await context.waitForToken(of: login, for: task.name) }
    var files: [String: String] = token.isEmpty ? [:] : ["si_token": token]
    do throws(SystemError) {
      try sockets.listen(for: task.spec, in: context)
      for file in Self.sharedFiles(of: cluster) { files[file.name] = try await Self.read(file.path) }
      if service.meshRole?.isProxy == true {
        var bootstrap: EnvoyBootstrap = bootstrap(task, service, cluster, token: token, context)
        if !cluster.grpcCAFile.isEmpty { bootstrap.authority = try await Self.read(cluster.grpcCAFile) }
        files["envoy_bootstrap.json"] = JSON.text(bootstrap.json, pretty: true)
      }
    } catch {
      throw HookFailure("prepare the task for Consul: \(error)", isTemporary: true)
    }
    for (name, text) in files { try await context.write(token: text, to: "secrets/" + name, of: task) }
    export(task, service, cluster, token: token, context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    guard let service = Self.service(of: task, context), let source = sources.consul(for: service, in: context) else {
      return
    }
    export(task, service, source.cluster.client.configuration, token: source.login?.inherited ?? "", context)
  }

  private static func service(of task: HookTask, _ context: isolated any HookContext) -> Service? {
    task.spec.meshRole == nil || task.spec.isBuiltInProxy ? nil : context.plan.group.meshService(of: task.spec)
  }

  private func export(
    _ task: HookTask, _ service: Service, _ cluster: ConsulConfiguration, token: String,
    _ context: isolated any HookContext
  ) {
    var all: [String: String] = ["CONSUL_HTTP_ADDR": cluster.address]
    if context.plan.group.networks.first?.hasOwnNamespace == true {
      all["CONSUL_HTTP_ADDR"] = "unix://" + Self.socket("http", of: cluster, task)
      if cluster.isHTTPS { all["CONSUL_TLS_SERVER_NAME"] = "localhost" }
    }
    if !cluster.tlsServerName.isEmpty { all["CONSUL_TLS_SERVER_NAME"] = cluster.tlsServerName }
    if !token.isEmpty { all["CONSUL_HTTP_TOKEN"] = token }
    let secrets: String = task.isIsolated ? "/secrets" : context.directory.task(task.name).secrets
    for file in Self.sharedFiles(of: cluster) { all[file.variable] = secrets + "/" + file.name }
    if cluster.sharesTLS, cluster.isHTTPS {
      (all["CONSUL_HTTP_SSL"], all["CONSUL_HTTP_SSL_VERIFY"]) = ("true", String(cluster.verifiesTLS))
    }
    if service.meshRole?.isProxy == true {
      let bootstrap: EnvoyBootstrap = bootstrap(task, service, cluster, token: token, context)
      (all["CONSUL_GRPC_ADDR"], all["CONNECT_PROXY_ID"]) = ("unix://" + bootstrap.socketPath, bootstrap.proxyID)
      all["NOMAD_ENVOY_ADMIN_ADDR_" + bootstrap.service] = bootstrap.adminPort.map {
        "\(EnvoyBootstrap.adminHost):\($0)"
      }
    }
    variables = all.filter { task.spec.env[$0.key] == nil }
  }

  /// The agent's files for TLS with Consul, of which the task gets copies.
  private static func sharedFiles(of cluster: ConsulConfiguration) -> [(variable: String, name: String, path: String)] {
    [
      ("CONSUL_CACERT", "consul_ca_file.pem", cluster.caFile),
      ("CONSUL_CLIENT_CERT", "consul_cert_file.pem", cluster.certificateFile),
      ("CONSUL_CLIENT_KEY", "consul_key_file.pem", cluster.keyFile),
    ].filter { cluster.sharesTLS && !$0.2.isEmpty }
  }

  private static func socket(_ kind: String, of cluster: ConsulConfiguration, _ task: HookTask) -> String {
    // A host path would be too long for a socket's address; such a task starts in its own directory.
    (task.isIsolated ? "/alloc/" : "../alloc/") + ConsulSocketsHook.path(kind, of: cluster)
  }

  private func bootstrap(
    _ task: HookTask, _ service: Service, _ cluster: ConsulConfiguration, token: String,
    _ context: isolated any HookContext
  ) -> EnvoyBootstrap {
    let group: TaskGroup = context.plan.group
    let offered: OfferedService? = planner.services.first { $0.source == service }?.offered
    let id: String = offered?.id(allocation: context.id, group: group.name) ?? ""
    let number: Int = group.services.firstIndex(of: service) ?? 0
    return EnvoyBootstrap(
      service: offered?.name ?? service.name,
      proxyID: service.meshRole == .sidecar ? ExternalService.sidecarID(of: id) : id,
      namespace: context.plan.consulNamespace(of: ""), socketPath: Self.socket("grpc", of: cluster, task), token: token,
      adminPort: group.networks.first?.hasOwnNamespace == true ? Self.firstAdminPort + number : nil)
  }

  private static func read(_ path: String) async throws(SystemError) -> String {
    try await BlockingPool.node.run { () throws(SystemError) in try Files.readText(path, limit: 512 << 10) }
  }
}
