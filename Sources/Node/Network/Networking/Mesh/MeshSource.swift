internal import Model
internal import ProxyConfig
package import Services
internal import Workload

/// Where a proxy's certificates, instances and intentions come from: a real Consul, or the servers.
///
/// All methods are blocking queries. With `index` 0 they answer at once; otherwise when the value may have changed, or
/// after a wait of the source's choice. They end early when the calling task is cancelled.
protocol MeshSource: Sendable {
  /// Who answers, as events name it.
  var system: String { get }

  func roots(after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshRoots>
  /// - Parameters:
  ///   - service: the proxy's own, or one that its terminating gateway stands in for.
  ///   - previous: it is returned again after a wait unless a new one is due. One of an earlier agent has index 0.
  func certificate(
    of service: String, after previous: MeshAnswer<MeshCertificate>?
  ) async throws(MeshSourceError) -> MeshAnswer<MeshCertificate>
  /// The healthy ends of mutual TLS: sidecars, native instances and terminating gateways.
  func instances(
    of upstream: MeshUpstreamName, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]>
  /// The healthy instances of a service behind a terminating gateway. Hosts may be names.
  func externalInstances(
    of service: String, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]>
  func intentions(to service: String, after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshIntentions>
}

/// The answer to a blocking query.
struct MeshAnswer<Value: Sendable & Equatable>: Sendable {
  var value: Value
  /// What the next query waits for a change after.
  var index: UInt64
}

/// The service that an upstream leads to.
struct MeshUpstreamName: Hashable, Sendable {
  var service: String
  /// Empty for the caller's.
  var datacenter: String
}

/// Why a source gave no answer.
struct MeshSourceError: Error {
  var message: String

  init(_ message: String) { self.message = message }
}

/// Finds the source of each mesh service of one allocation.
package struct MeshSources {
  let consul: NodeConsul
  /// Has the logins that services share with their proxies.
  let services: ConsulServicesHook
  /// Nil on a client with Consul.
  let builtIn: BuiltInMesh?

  package init(consul: NodeConsul, services: ConsulServicesHook, builtIn: BuiltInMesh?) {
    (self.consul, self.services, self.builtIn) = (consul, services, builtIn)
  }

  /// Nil where Serai's own catalog stands in for Consul.
  func consul(for service: Service, in context: isolated any HookContext) -> ConsulMeshSource? {
    consul.cluster(of: "", service: service, in: context.plan).map { cluster in
      ConsulMeshSource(
        cluster: cluster, namespace: context.plan.consulNamespace(of: ""),
        login: services.login(ofGroupService: service, context))
    }
  }

  func source(for service: Service, in context: isolated any HookContext) -> (any MeshSource)? {
    consul(for: service, in: context)
      ?? builtIn.map { BuiltInMeshSource(mesh: $0, leaves: MeshLeaves(mesh: $0, allocation: context.id)) }
  }
}
