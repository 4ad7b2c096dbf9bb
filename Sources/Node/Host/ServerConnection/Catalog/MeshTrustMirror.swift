internal import Codec
package import Model
internal import Workload

extension ServerLink {
  /// A copy of the mesh's roots and its default intention.
  package nonisolated func meshTrust() -> ServerMirror<MeshTrust> {
    ServerMirror(pause: .milliseconds(50)) { [self] version, wait throws(ClientError) in
      var request: NodeMeshRequest = NodeMeshRequest()
      (request.nodeID, request.secretID) = credentials
      (request.version, request.wait, request.omitsIntentions) = (
        version, .seconds(wait.components.seconds), true
      )
      do {
        let method: String = version == 0 ? ClientRPC.joinMesh : ClientRPC.watchMesh
        return try await blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
      } catch {
        throw ClientError(.system, "read the mesh's roots: \(error)")
      }
    }
  }
}

extension MeshTrust: MirroredContents {
  package var index: UInt64 { version }

  package static func index(of response: MeshTrust) -> UInt64 { response.version }

  package mutating func apply(_ response: MeshTrust) { self = response }
}
