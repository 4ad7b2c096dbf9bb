internal import Async
internal import ConsulAPI
internal import ProxyConfig
internal import Services

/// A real Consul as one service's proxy may read it.
struct ConsulMeshSource: MeshSource {
  let cluster: ConsulCluster
  let namespace: String
  /// Nil for the agent's token.
  let login: ConsulLogin?

  /// A Consul that hangs, or whose index has gone backwards, is noticed when this is over.
  private static let wait: Duration = .seconds(20)

  var system: String { cluster.title }

  func roots(after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshRoots> {
    try await read(.roots, after: index, .relaxed) {
      var roots = MeshRoots()
      (roots.trustDomain, roots.certificates) = ($0.trustDomain, $0.certificates)
      return roots
    }
  }

  func certificate(
    of service: String, after previous: MeshAnswer<MeshCertificate>?
  ) async throws(MeshSourceError) -> MeshAnswer<MeshCertificate> {
    try await read(.leaf(of: service), after: previous?.index ?? 0, .relaxed) {
      var leaf = MeshCertificate()
      (leaf.certificate, leaf.privateKey) = $0
      return leaf
    }
  }

  func instances(
    of upstream: MeshUpstreamName, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]> {
    try await read(
      .instances(of: upstream.service, inMesh: true, datacenter: upstream.datacenter), after: index, .normal
    ) {
      $0.map { MeshAddress($0.address, $0.port) }
    }
  }

  func externalInstances(
    of service: String, after index: UInt64
  ) async throws(MeshSourceError) -> MeshAnswer<[MeshAddress]> {
    try await read(.instances(of: service, inMesh: false), after: index, .normal) {
      $0.map { MeshAddress($0.address, $0.port) }
    }
  }

  func intentions(to service: String, after index: UInt64) async throws(MeshSourceError) -> MeshAnswer<MeshIntentions> {
    var answer: MeshAnswer<MeshIntentions> = try await read(.intentionChange, after: index, .urgent) {
      MeshIntentions()
    }
    answer.value.rules = try await read(.intentions(to: service), after: 0, .urgent) {
      $0.map { MeshRule(namespace: $0.namespace, source: $0.source, allows: $0.allows) }
    }.value
    if answer.value.rules.contains(where: { $0.source == "*" }) { return answer }
    // The Consul agent decides from a copy, which has a deleted intention for a moment longer.
    for _ in 0..<20 {
      let allows: Bool? = try await withScope { scope throws(ConsulError) in
        try await cluster.client.allowsByDefault(to: service, scope: scope)
      }
      answer.value.allowsByDefault = allows ?? false
      if allows != nil { break }
      await sleep(for: .milliseconds(25))
    }
    return answer
  }

  private func read<Found, Value>(
    _ query: ConsulClient.MeshQuery<Found>, after index: UInt64, _ urgency: ConsulCluster.Urgency,
    convert: (Found) -> Value
  ) async throws(MeshSourceError) -> MeshAnswer<Value> {
    let found = try await withScope { scope throws(ConsulError) in
      try await cluster.admit(after: index, urgency) { index throws(ConsulError) in
        try await cluster.client.read(query, after: index, wait: Self.wait, scope: scope)
      }
    }
    // With index 0 the next query would not block.
    return MeshAnswer(value: convert(found.value), index: max(found.index, 1))
  }

  private func withScope<Result>(
    _ request: (ConsulScope) async throws(ConsulError) -> Result
  ) async throws(MeshSourceError) -> Result {
    var token: String = ""
    do throws(ConsulError) {
      token = try await login?.current() ?? ""
      return try await request(ConsulScope(token: token, namespace: namespace))
    } catch {
      if error.status == 403 { await login?.doubt(token) }
      throw MeshSourceError(error.description)
    }
  }
}
