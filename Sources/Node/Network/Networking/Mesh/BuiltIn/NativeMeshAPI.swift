internal import Async
internal import Codec
internal import ConsulAPI
internal import HTTP
internal import Locks
internal import Model
internal import ServerConnection
internal import Services
internal import TLS
internal import Workload

/// The HTTP server behind the sockets of native services. It is started for the first of them.
final class NativeMeshServer: Sendable {
  private let server: Mutex<HTTPServer?> = Mutex(nil)
  /// By the name of the socket's peer.
  private let apis: Mutex<[String: NativeMeshAPI]> = Mutex([:])

  /// Has `api` answer the requests of a peer, and returns the server that the peer's socket is to be added to.
  func serve(_ api: NativeMeshAPI, to peer: String) throws(HTTPServerError) -> HTTPServer {
    apis.withLock { $0[peer] = api }
    return try server.withLock { server throws(HTTPServerError) in
      if let server { return server }
      var configuration = HTTPServerConfiguration(addresses: [])
      (configuration.threads, configuration.maxConnectionsPerClient, configuration.maxBodyBytes) = (1, 256, 64 << 10)
      let started = try HTTPServer(configuration: configuration) { [self] request in
        let api = apis.withLock { $0[request.remoteAddress] }
        return .onPool { await api?.answer(request) ?? .text("the task has ended", status: .serviceUnavailable) }
      }
      try started.startWithoutAddresses()
      server = started
      return started
    }
  }

  func forget(_ peer: String) { apis.withLock { $0[peer] = nil } }

  func stop() { server.withLock { $0 = nil } }
}

/// The part of Consul's API with which a program joins the mesh itself, for one allocation.
struct NativeMeshAPI: Sendable {
  private static let longestWait: Nanoseconds = .minutes(10)

  let mesh: BuiltInMesh
  let leaves: MeshLeaves

  /// A blocking query's parameters.
  private struct Query {
    let index: UInt64
    let wait: Duration

    /// Waits only for the servers' first answer.
    static let current: Query = Query(index: 0, wait: .seconds(10))

    private init(index: UInt64, wait: Duration) { (self.index, self.wait) = (index, wait) }

    init?(_ query: HTTPQuery) {
      guard let index = UInt64(query["index"] ?? "0", in: 0...UInt64.max),
        let wait = Nanoseconds(parsing: query["wait"] ?? "5m")
      else {
        return nil
      }
      (self.index, self.wait) = (index, .nanoseconds(min(max(wait, .zero), NativeMeshAPI.longestWait).count))
    }
  }

  func answer(_ request: HTTPRequest) async -> HTTPResponse {
    guard let query = Query(request.query) else {
      return .text("index must be a whole number, and wait a duration such as 30s", status: .badRequest)
    }
    if let name = ["filter", "node-meta"].first(where: { request.query[$0]?.isEmpty == false }) {
      return .text("this socket does not run \(name): leave it out", status: .badRequest)
    }
    let (path, name) = (request.target.path, request.target.segments.last ?? "")
    do throws(ClientError) {
      switch (request.method, path) {
      case (.get, "/v1/agent/connect/ca/roots"), (.get, "/v1/connect/ca/roots"):
        let trust = try await Self.contents(of: mesh.trust, query)
        return Self.json(trust.roots, index: trust.version)
      case (.get, "/v1/agent/connect/ca/leaf/\(name)"): return try await leaf(of: name, query)
      case (.post, "/v1/agent/connect/authorize"): return try await authorize(request.body)
      case (.get, "/v1/catalog/services"):
        let names: CatalogFeed.Reading = try await read([CatalogTopic(.names)], query)
        return Self.json(names.topics[0].instances.tagsByService, index: names.index)
      case (.get, "/v1/health/connect/\(name)"), (.get, "/v1/health/service/\(name)"):
        let isMesh: Bool = request.target.segments[2] == "connect"
        let catalog: CatalogFeed.Reading = try await read(
          (isMesh ? .endpoints(of: name) : [CatalogTopic(.service, name)]) + [CatalogTopic(.hosts, name)], query)
        let all: [CatalogInstance] = (isMesh ? catalog.meshInstances : catalog.topics[0].instances).placed(
          on: catalog.topics.flatMap(\.nodes))
        return Self.json(selected(all, request.query).map { entry($0, of: name) }, index: catalog.index)
      default: return .text("this socket serves Consul's API for native mesh services only", status: .notFound)
      }
    } catch {
      return .text(error.message, status: .internalServerError)
    }
  }

  /// While the servers are away, the last copy answers.
  private static func contents<Contents>(
    of mirror: ServerMirror<Contents>, _ query: Query
  ) async throws(ClientError) -> Contents {
    do {
      return try await mirror.contents(after: query.index, wait: query.wait)
    } catch {
      guard let last = mirror.contents, last.index != query.index else { throw error }
      return last
    }
  }

  /// The same for the catalog.
  private func read(_ topics: [CatalogTopic], _ query: Query) async throws(ClientError) -> CatalogFeed.Reading {
    let last: CatalogFeed.Reading? = mesh.feed.lookUp(topics).reading
    if let last, last.index != query.index { return last }
    let query: Query = last == nil ? .current : query
    do { return try await mesh.feed.read(topics, after: query.index, wait: query.wait) } catch {
      guard let last else { throw error }
      await sleep(for: min(query.wait, .seconds(1)))
      return last
    }
  }

  private func leaf(of service: String, _ query: Query) async throws(ClientError) -> HTTPResponse {
    let leaf: MeshLeaf
    do {
      leaf = try await leaves.leaf(of: service, after: query.index, wait: query.wait)
    } catch {
      guard let last = await leaves.latest(of: service), last.index != query.index else { throw error }
      leaf = last
    }
    // Its first caller may come in an outage.
    mesh.feed.lookUp(.intentions(to: service))
    let domain = try await Self.contents(of: mesh.trust, .current).roots.trustDomain
    var answer: JSONObject = [
      "CertPEM": .string(leaf.signed.chain), "PrivateKeyPEM": .string(leaf.privateKey), "Service": .string(service),
      "ServiceURI": .string(ServiceIdentity(trustDomain: domain, datacenter: mesh.region, service: service).uri),
    ]
    do throws(TLSError) {
      let certificate = try Certificate(pem: Array(leaf.signed.chain.utf8))
      for (key, seconds) in [("ValidAfter", certificate.notBefore), ("ValidBefore", certificate.notAfter)] {
        answer[key] = .string("\(Timestamp(nanoseconds: Int64(seconds) &* 1_000_000_000))")
      }
    } catch {
      throw ClientError(.system, "\(error)")
    }
    return Self.json(answer, index: leaf.index)
  }

  private func authorize(_ body: [UInt8]) async throws(ClientError) -> HTTPResponse {
    guard let question = try? JSON.decode(JSONObject.self, from: body), let target = question["Target"]?.stringValue,
      !target.isEmpty, let caller = question["ClientCertURI"]?.stringValue.flatMap({ ServiceIdentity(uri: $0) })
    else { return .text("send Target, and a service's SPIFFE id as ClientCertURI", status: .badRequest) }
    let trust = try await Self.contents(of: mesh.trust, .current)
    let intentions: [Intention] = try await read(.intentions(to: target), .current).topics.flatMap(\.intentions)
    var decision = IntentionDecision(
      from: caller.service, to: target, by: intentions, allowsByDefault: trust.allowsByDefault)
    if caller.trustDomain != trust.roots.trustDomain {
      (decision.isAllowed, decision.reason) = (false, "the caller is of another trust domain")
    }
    let answer: JSONObject = ["Authorized": .bool(decision.isAllowed), "Reason": .string(decision.reason)]
    return Self.json(answer, index: trust.version)
  }

  private func selected(_ instances: [CatalogInstance], _ query: HTTPQuery) -> [CatalogInstance] {
    let onlyPassing = query["passing"].map { !["0", "false"].contains($0) } ?? false
    let tags = Set(query.all("tag").filter { !$0.isEmpty })
    return instances.filter {
      (!onlyPassing || $0.details.status == .passing) && tags.isSubset(of: $0.service.tags)
        && $0.node.isIn(datacenter: query["dc"] ?? "", region: mesh.region)
    }
  }

  /// Callers work out an instance's SPIFFE id from its node's datacenter and the service behind it.
  private func entry(_ instance: CatalogInstance, of name: String) -> JSONValue {
    var converted = ConsulInstance(instance)
    converted.node.datacenter = mesh.region
    var entry = (try? JSON.decode(JSONObject.self, from: JSON.encode(converted))) ?? JSONObject()
    var service = entry["Service"]?.objectValue ?? JSONObject()
    let endpoint = instance.details.mesh ?? MeshEndpoint()
    let role = MeshRole(rawValue: endpoint.role)
    // Consul's library reads both of these without looking whether they are there.
    service["Connect"] = ["Native": .bool(role == .native)]
    service["Proxy"] = .object(JSONObject())
    if role?.isProxy == true {
      service["Kind"] = role == .sidecar ? "connect-proxy" : "terminating-gateway"
      let destination = endpoint.services.contains(name) ? name : endpoint.services.first ?? ""
      service["Proxy"] = ["DestinationServiceName": .string(destination)]
    }
    entry["Service"] = .object(service)
    return .object(entry)
  }

  /// Consul's Go client fails on an answer without these headers.
  private static func json(_ value: some FieldValue, index: UInt64) -> HTTPResponse {
    HTTPResponse(
      headers: [
        "Content-Type": "application/json", "X-Consul-Index": "\(max(index, 1))", "X-Consul-KnownLeader": "true",
        "X-Consul-LastContact": "0",
      ], bytes: JSON.encode(value))
  }
}
