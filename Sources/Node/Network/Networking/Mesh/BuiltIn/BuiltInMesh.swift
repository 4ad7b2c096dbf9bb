internal import Codec
internal import Model
package import ServerConnection
package import Services
internal import Workload

/// The mesh of a client without Consul: the servers sign certificates and keep intentions, and the catalog has the instances.
/// Nothing is asked before the first use.
package final class BuiltInMesh: Sendable {
  /// Roots and the default intention.
  let trust: ServerMirror<MeshTrust>
  /// Instances and intentions.
  let feed: CatalogFeed
  package let region: String
  /// The server behind the sockets of native services.
  let nativeServer: NativeMeshServer = NativeMeshServer()
  private let servers: ServerLink

  package init(servers: ServerLink, catalog: BuiltInCatalog) {
    (self.servers, region, feed) = (servers, catalog.region, catalog.feed)
    trust = servers.meshTrust()
  }

  /// Has the servers certify a key for a service of an allocation.
  func sign(
    _ publicKey: [UInt8], for service: String, of allocation: Identifier
  ) async throws(ClientError) -> SignedMeshCertificate {
    var request = NodeMeshCertificateRequest()
    (request.nodeID, request.secretID) = servers.credentials
    request.allocationID = allocation
    (request.service, request.publicKey) = (service, String(decoding: publicKey, as: UTF8.self))
    return try await ClientError.wrapping("get a certificate for service \"\(service)\"") {
      try await servers.blockingCall(ClientRPC.signMeshCertificate, request, timeout: ServerLink.callTimeout)
    }
  }

  package func stop() {
    trust.stop()
    nativeServer.stop()
  }
}

extension [CatalogTopic] {
  /// What `meshInstances` needs.
  static func endpoints(of service: String) -> [CatalogTopic] {
    [CatalogTopic(.mesh, service), CatalogTopic(.service, service)]
  }

  static func intentions(to service: String) -> [CatalogTopic] {
    [CatalogTopic(.intentions, service), CatalogTopic(.intentions, Intention.wildcard)]
  }
}

extension CatalogFeed.Reading {
  /// The instances at which a service accepts mutual TLS. A sidecar also has the checks of the instance behind it.
  var meshInstances: [CatalogInstance] {
    let behind = Dictionary(topics[1].instances.map { ($0.id, $0) }) { first, _ in first }
    return topics[0].instances.compactMap { instance in
      guard let endpoint = instance.service.catalog?.mesh else { return nil }
      if endpoint.instanceID.isEmpty { return instance }
      guard let checks = behind[endpoint.instanceID]?.details.checks else { return nil }
      var instance = instance
      instance.service.catalog?.checks += checks
      return instance
    }.sorted { $0.id < $1.id }
  }
}
