internal import Codec
internal import HTTP

extension ConsulClient {
  /// What `/v1/catalog/node` answers.
  private struct NodeWithServices: Record {
    var node: ConsulNode?
    var services: [String: ConsulService] = [:]

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Node", &node)
      v.field(2, "Services", &services)
    }
  }

  /// Asks a question, as a blocking query if `index` is not 0. The answer's index may be less than the one given, such as
  /// after a restore, and is 0 where Consul has no blocking query.
  public func read(
    _ query: ConsulQuery, after index: UInt64 = 0, wait: Duration = .zero, scope: ConsulScope = ConsulScope()
  ) async throws(ConsulError) -> ConsulAnswer {
    var answer = ConsulAnswer()
    func get<Value: FieldValue>(_ path: String, recurses: Bool = false) async throws(ConsulError) -> Value {
      func ask(stale: Bool, blocking: Bool) async throws(ConsulError) -> Response {
        let parameters: KeyValuePairs<String, String?> = [
          "recurse": recurses ? "true" : nil, "dc": query.datacenter.isEmpty ? nil : query.datacenter,
          "near": query.near.isEmpty ? nil : query.near, "stale": stale ? "true" : nil,
          "index": blocking ? String(index) : nil, "wait": blocking ? "\(max(wait.components.seconds, 1))s" : nil,
        ]
        return try await send(.get, path, parameters, scope: scope, wait: blocking ? wait : .zero)
      }
      let allowsStale: Bool = query.maxStale > .zero
      var response: Response = try await ask(stale: allowsStale, blocking: index > 0)
      // A follower's answer that is older than the last one would turn a file back; the leader's is right.
      if allowsStale, response.lastContact > query.maxStale || response.lastContact > .zero && response.index < index {
        response = try await ask(stale: false, blocking: false)
      }
      // Consul's own 404 has an index; a proxy's must not pass for an empty store.
      guard response.body != nil || path.hasPrefix("kv/") && response.index > 0 else {
        throw ConsulError("GET /v1/\(path) gave 404, and not as Consul does: check the address", status: 404)
      }
      guard !path.hasPrefix("kv/") || response.index > 0 else {
        throw ConsulError("GET /v1/\(path) gave an answer without Consul's index: check the address")
      }
      answer.index = response.index
      return try response.decoded()
    }
    switch query.subject {
    case .key(let key): answer.pairs = try await get("kv/" + key)
    case .keys(let prefix): answer.pairs = try await get("kv/" + prefix, recurses: true)
    case .service(let name): answer.instances = try await get("health/service/" + name)
    case .services: answer.services = try await get("catalog/services")
    case .nodes: answer.nodes = try await get("catalog/nodes")
    case .node(let name):
      let found: NodeWithServices? = try await get("catalog/node/" + (name.isEmpty ? info().nodeName : name))
      answer.nodes = found?.node.map { [$0] } ?? []
      answer.nodeServices = found?.services.values.sorted { $0.id < $1.id } ?? []
    case .datacenters:
      for name in try await get("catalog/datacenters") as [String] {
        if query.onlyReachable, (try? await send(.get, "catalog/services", ["dc": name], scope: scope)) == nil {
          continue
        }
        answer.datacenters.append(name)
      }
    }
    return answer
  }
}
