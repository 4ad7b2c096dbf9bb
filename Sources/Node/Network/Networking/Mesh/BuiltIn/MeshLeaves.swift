internal import Async
internal import Codec
internal import Lifecycle
internal import Model
internal import ServerConnection
internal import TLS
internal import Workload

/// A service's certificate from the servers, with its private key.
struct MeshLeaf: Sendable {
  let signed: SignedMeshCertificate
  /// As PEM.
  let privateKey: String
  /// Grows with each new certificate, also across agents.
  let index: UInt64
  let renewal: ContinuousClock.Instant

  /// Whether it is old enough, or its authority has been replaced.
  func isDue(under trust: MeshTrust?) -> Bool {
    if let trust, trust.version >= signed.version, trust.roots.activeRootID != signed.rootID { return true }
    return .now >= renewal
  }
}

/// The certificates of one allocation's services. Each key is made here and never leaves the node.
actor MeshLeaves {
  private let mesh: BuiltInMesh
  private let allocation: Identifier
  private var leaves: [String: MeshLeaf] = [:]

  init(mesh: BuiltInMesh, allocation: Identifier) { (self.mesh, self.allocation) = (mesh, allocation) }

  /// The service's certificate as soon as its index is not `index`, or as it is after `wait`.
  /// - Throws: when a new one is due and the servers do not sign it.
  func leaf(of service: String, after index: UInt64, wait: Duration) async throws(ClientError) -> MeshLeaf {
    let deadline = ContinuousClock.now + wait
    while let leaf = leaves[service] {
      let trust = mesh.trust.contents
      if leaf.isDue(under: trust) { break }
      let left = min(deadline, leaf.renewal) - .now
      if leaf.index != index || .now >= deadline || Task.isCancelled { return leaf }
      // While the servers are away the query fails at once, and the certificate is good all the same.
      if (try? await mesh.trust.contents(after: trust?.version ?? 0, wait: left)) == nil {
        await sleep(for: min(left, .seconds(1)))
      }
    }
    return try await renew(service)
  }

  /// The certificate that was last signed, whatever its age.
  func latest(of service: String) -> MeshLeaf? { leaves[service] }

  private func renew(_ service: String) async throws(ClientError) -> MeshLeaf {
    let key: KeyPair
    do { key = try KeyPair() } catch { throw ClientError(.system, "\(error)") }
    let signed = try await mesh.sign(key.publicKey, for: service, of: allocation)
    // Early, so that the servers may be away for half a lifetime; the jitter spreads the renewals.
    let age = Duration.nanoseconds(signed.lifetime.count) * Double.random(in: 0.33...0.45)
    let leaf = MeshLeaf(
      signed: signed, privateKey: String(decoding: key.privateKey, as: UTF8.self),
      index: max((leaves[service]?.index ?? 0) + 1, UInt64(clamping: Moment.now.wall.nanoseconds / 1_000_000)),
      renewal: .now + age)
    leaves[service] = leaf
    return leaf
  }
}
