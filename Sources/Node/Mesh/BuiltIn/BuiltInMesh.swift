internal import Codec
package import Model
package import ServerConnection
package import Services
internal import Workload

/// The mesh of a client without Consul: the servers sign certificates and keep intentions, and the catalog has the instances.
/// Nothing is asked before the first use.
package final class BuiltInMesh: Sendable {
  /// Roots and intentions.
  let trust: ServerMirror<MeshTrust>
  /// The catalog's services.
  let services: CatalogMirror
  package let region: String
  /// The server behind the sockets of native services.
  let nativeServer: NativeMeshServer = NativeMeshServer()
  private let servers: ServerLink

  package init(servers: ServerLink, catalog: BuiltInCatalog) {
    (self.servers, region, services) = (servers, catalog.region, catalog.services)
    trust = ServerMirror(pause: .milliseconds(50)) { version, wait throws(ClientError) in
      var request = NodeMeshRequest()
      (request.nodeID, request.secretID) = servers.credentials
      (request.version, request.wait) = (version, .seconds(wait.components.seconds))
      do {
        let method = version == 0 ? ClientRPC.joinMesh : ClientRPC.watchMesh
        return try await servers.blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
      } catch {
        throw ClientError(.system, "read the mesh's roots and intentions: \(error)")
      }
    }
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

extension MeshTrust: MirroredContents {
  package var index: UInt64 { version }

  package static func index(of response: MeshTrust) -> UInt64 { response.version }

  package mutating func apply(_ response: MeshTrust) { self = response }
}

extension CatalogContents {
  /// The instances at which a service accepts mutual TLS. A sidecar also has the checks of the instance behind it.
  func meshInstances(of service: String) -> [CatalogInstance] {
    let behind = Dictionary((services[service.lowercased()] ?? []).map { ($0.id, $0) }) { first, _ in first }
    return services.values.joined().compactMap { instance in
      guard let endpoint = instance.service.catalog?.mesh, endpoint.services.contains(service) else { return nil }
      if endpoint.instanceID.isEmpty { return instance }
      guard let checks = behind[endpoint.instanceID]?.details.checks else { return nil }
      var instance = instance
      instance.service.catalog?.checks += checks
      return instance
    }.sorted { $0.id < $1.id }
  }
}
