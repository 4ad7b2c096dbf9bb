internal import Model
internal import ProxyConfig
internal import ServerConnection
internal import Services
internal import Workload

/// The servers as the source of one allocation's proxy.
struct BuiltInMeshSource: MeshSource {
  private static let wait: Duration = .seconds(60)

  let system: String = "the servers"
  let mesh: BuiltInMesh
  let leaves: MeshLeaves

  func roots(after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshRoots> {
    try await Self.answer(from: mesh.trust, after: index) { trust in
      var roots = MeshRoots()
      (roots.trustDomain, roots.certificates) = (trust.roots.trustDomain, trust.roots.roots.map(\.certificate))
      return roots
    }
  }

  func certificate(
    of service: String, after previous: MeshAnswer<MeshCertificate>?
  ) async throws(MeshSourceError) -> MeshAnswer<MeshCertificate> {
    let leaf: MeshLeaf
    do { leaf = try await leaves.leaf(of: service, after: previous?.index ?? 0, wait: Self.wait) } catch {
      throw MeshSourceError(error.message)
    }
    var certificate = MeshCertificate()
    (certificate.certificate, certificate.privateKey) = (leaf.signed.chain, leaf.privateKey)
    return MeshAnswer(value: certificate, index: leaf.index)
  }

  func instances(
    of upstream: MeshUpstreamName, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]> {
    try await answer(from: .endpoints(of: upstream.service), after: index) { reading in
      Self.healthy(
        reading.meshInstances.filter {
          $0.node.isIn(datacenter: upstream.datacenter, region: mesh.region)
        })
    }
  }

  func externalInstances(
    of service: String, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]> {
    try await answer(from: [CatalogTopic(.service, service)], after: index) { reading in
      Self.healthy(reading.topics[0].instances.filter { $0.details.mesh == nil })
    }
  }

  func intentions(to service: String, after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshIntentions> {
    let trust: MeshAnswer<Bool> = try await Self.answer(from: mesh.trust, after: 0, \.allowsByDefault)
    let rules: MeshAnswer<[Intention]> = try await answer(from: .intentions(to: service), after: 0) {
      $0.topics.flatMap(\.intentions)
    }
    guard trust.index &+ rules.index == index else {
      var intentions: MeshIntentions = MeshIntentions()
      intentions.allowsByDefault = trust.value
      intentions.rules = rules.value.byPrecedence.map { MeshRule(namespace: "*", source: $0.source, allows: $0.allows) }
      return MeshAnswer(value: intentions, index: trust.index &+ rules.index)
    }
    await withTaskGroup(of: Void.self) { group in
      // The next reading reports a failure.
      group.addTask { _ = try? await mesh.trust.contents(after: trust.index, wait: Self.wait) }
      group.addTask { _ = try? await mesh.feed.read(.intentions(to: service), after: rules.index, wait: Self.wait) }
      await group.next()
      group.cancelAll()
    }
    return try await intentions(to: service, after: 0)
  }

  private func answer<Value>(
    from topics: [CatalogTopic], after index: UInt64, _ value: (CatalogFeed.Reading) -> Value
  ) async throws(MeshSourceError) -> MeshAnswer<Value> {
    do {
      let reading: CatalogFeed.Reading = try await mesh.feed.read(topics, after: index, wait: Self.wait)
      return MeshAnswer(value: value(reading), index: reading.index)
    } catch {
      throw MeshSourceError(error.message)
    }
  }

  /// An instance whose checks only warn still gets calls.
  private static func healthy(_ instances: [CatalogInstance]) -> [MeshAddress] {
    instances.filter { $0.details.status != .critical }.map { MeshAddress($0.service.address, $0.service.port) }
  }

  private static func answer<Contents, Value>(
    from mirror: ServerMirror<Contents>, after index: UInt64, _ value: (Contents) -> Value
  ) async throws(MeshSourceError) -> MeshAnswer<Value> {
    do {
      let contents = try await mirror.contents(after: index, wait: wait)
      return MeshAnswer(value: value(contents), index: contents.index)
    } catch {
      throw MeshSourceError(error.message)
    }
  }
}
