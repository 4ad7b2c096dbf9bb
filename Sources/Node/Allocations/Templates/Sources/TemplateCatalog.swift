internal import Async
internal import ClientConfig
internal import Codec
package import Model
package import ServerConnection
internal import TemplateEngine
internal import Workload

/// Asks the servers what this node's templates want to know of services and variables.
package actor TemplateCatalog {
  private let servers: ServerLink
  private let feed: CatalogFeed
  /// How many questions wait at a server for news.
  private var waiting = 0

  /// How long a server waits for news before it answers all the same.
  private static let wait = Nanoseconds.seconds(30)
  /// More don't wait, and are asked again every few seconds: each takes one of the calls that the connection allows, and
  /// heartbeats need it, too.
  private static let mostWaiting = 1024
  private static let pollingInterval = Duration.seconds(10)

  /// Marks an index as the feed's, which means nothing to a server.
  private static let ofFeed: UInt64 = 1 << 63

  package init(servers: ServerLink, feed: CatalogFeed) { (self.servers, self.feed) = (servers, feed) }

  /// - Parameters:
  ///   - reader: whose identity reads variables.
  ///   - index: of the last answer; 0 for none.
  ///   - waits: whether to wait for news.
  package func answer(
    to query: ServerQuery, for reader: VariableReader?, since index: UInt64, waits: Bool
  ) async throws(TemplateSourceError) -> ServerAnswer {
    if let answer = try await followed(query, since: waits ? index ^ Self.ofFeed : 0) { return answer }
    let index: UInt64 = index < Self.ofFeed ? index : 0
    guard waits else { return try await ask(query, reader, since: index, wait: .zero) }
    guard waiting < Self.mostWaiting else {
      // Not all in one moment.
      await sleep(about: Self.pollingInterval)
      return try await ask(query, reader, since: index, wait: .zero)
    }
    waiting += 1
    defer { waiting -= 1 }
    return try await ask(query, reader, since: index, wait: Self.wait)
  }

  /// Nil if the server does not send it as a topic. A query then gets it, or the reason.
  private func followed(_ query: ServerQuery, since index: UInt64) async throws(TemplateSourceError) -> ServerAnswer? {
    let topic: CatalogTopic
    switch query {
    case .service(let name, let namespace): topic = CatalogTopic(.registrations, "\(namespace)/\(name)")
    case .services(let namespace): topic = CatalogTopic(.registry, namespace)
    case .variable, .variables: return nil
    }
    do throws(ClientError) {
      let reading: CatalogFeed.Reading = try await feed.read(
        [topic], after: index, wait: index == 0 ? ServerLink.callTimeout : .seconds(600))
      var response: NodeServicesResponse = NodeServicesResponse()
      response.index = reading.index | Self.ofFeed
      if topic.kind == .registrations { response.registrations = reading.topics[0].registrations }
      for each in reading.topics[0].registrations where topic.kind == .registry {
        var stub: ServiceRegistrationStub = ServiceRegistrationStub()
        (stub.serviceName, stub.tags) = (each.serviceName, each.tags)
        response.services.append(stub)
      }
      return .services(response)
    } catch {
      if error.code == .forbidden { return nil }
      throw TemplateSourceError(error.message, recovery: feed.recovery)
    }
  }

  private func ask(
    _ query: ServerQuery, _ reader: VariableReader?, since index: UInt64, wait: Nanoseconds
  ) async throws(TemplateSourceError) -> ServerAnswer {
    switch query {
    case .service(let name, let namespace): return try await services(name, namespace, index, wait)
    case .services(let namespace): return try await services("", namespace, index, wait)
    case .variable(let path, let namespace):
      return try await variables(path, namespace, isPrefix: false, reader, index, wait)
    case .variables(let prefix, let namespace):
      return try await variables(prefix, namespace, isPrefix: true, reader, index, wait)
    }
  }

  private func services(
    _ name: String, _ namespace: String, _ index: UInt64, _ wait: Nanoseconds
  ) async throws(TemplateSourceError) -> ServerAnswer {
    var request = NodeServicesRequest()
    (request.nodeID, request.secretID) = servers.credentials
    (request.namespace, request.name) = (namespace, name)
    (request.index, request.wait) = (index, wait)
    return .services(try await call(ClientRPC.services, request, wait))
  }

  private func variables(
    _ path: String, _ namespace: String, isPrefix: Bool, _ reader: VariableReader?, _ index: UInt64, _ wait: Nanoseconds
  ) async throws(TemplateSourceError) -> ServerAnswer {
    var request = NodeVariablesRequest()
    (request.nodeID, request.secretID) = servers.credentials
    (request.namespace, request.path, request.isPrefix) = (namespace, path, isPrefix)
    request.reader = reader
    (request.index, request.wait) = (index, wait)
    return .variables(try await call(ClientRPC.variables, request, wait))
  }

  /// The changes that have halted the rollout of a task's group, and the versions that it holds on to; nil if no server says.
  func rollout(for reader: VariableReader) async -> (halted: [SourceChange], held: [VariableMetadata])? {
    guard await servers.server != nil else { return nil }

    var request: NodeVariablesRequest = request(of: reader, namespace: reader.namespace)
    request.wantsHalts = true
    let response: NodeVariablesResponse? = try? await call(ClientRPC.variables, request, .zero)
    return response.map { ($0.halted, $0.list) }
  }

  /// Newest first; none if the call fails.
  func earlierVersions(of variable: Variable, for reader: VariableReader) async -> [Variable] {
    var request: NodeVariablesRequest = request(of: reader, namespace: variable.namespace)
    request.path = variable.path
    request.wantsEarlier = true
    let response: NodeVariablesResponse? = try? await call(ClientRPC.variables, request, .zero)
    return response?.earlier ?? []
  }

  private func request(of reader: VariableReader, namespace: String) -> NodeVariablesRequest {
    var request: NodeVariablesRequest = .init()
    request.nodeID = servers.credentials.0
    request.secretID = servers.credentials.1
    request.namespace = namespace
    request.reader = reader
    return request
  }

  private func call<Request: Record, Answer: Record>(
    _ method: String, _ request: Request, _ wait: Nanoseconds
  ) async throws(TemplateSourceError) -> Answer {
    do {
      return try await servers.blockingCall(method, request, timeout: .nanoseconds(wait.count) + ServerLink.callTimeout)
    } catch {
      throw TemplateSourceError("\(error)", recovery: feed.recovery)
    }
  }
}

/// Answers `nomadService`, `nomadVar` and their like.
struct ServerTemplateSource: TemplateSource {
  private struct Query: TemplateQuery {
    let catalog: TemplateCatalog
    let query: ServerQuery
    /// Nil for services, which all tasks share.
    let reader: VariableReader?

    var key: String {
      // Each name has its length before it, so that no job can spell the key of another reader.
      let names: [String] = reader.map { [$0.namespace, $0.jobID, $0.group, $0.task] } ?? []
      return "servers/" + names.map { "\($0.utf8.count):\($0)" }.joined() + "/" + query.key
    }
    var system: String { "the servers" }
    var retry: KeyPath<TemplateSettings, TemplateSettings.Retry> { \.nomadRetry }
    var awaited: String { "until that variable exists" }
    var subject: String? {
      func name(_ path: String, _ namespace: String) -> String {
        namespace == reader?.namespace ? path : "\(path)@\(namespace)"
      }
      return switch query {
      case .variable(let path, let namespace): "variable \"\(name(path, namespace))\""
      case .variables(let prefix, let namespace): "the variables below \"\(name(prefix, namespace))\""
      case .service, .services: nil
      }
    }

    func fetch(after previous: ServerAnswer?, waits: Bool) async throws(TemplateSourceError) -> ServerAnswer {
      try await catalog.answer(to: query, for: reader, since: previous?.index ?? 0, waits: waits && previous != nil)
    }
  }

  /// Nil without servers.
  let catalog: TemplateCatalog?
  /// The job's.
  let namespace: String
  let region: String
  var reader: VariableReader?

  func query(for dependency: TemplateDependency) throws(ClientError) -> (any TemplateQuery)? {
    let usage: String
    switch dependency.function {
    case "nomadService": usage = "[<count> \"<key>\"] \"[tag.]name[@\(region)][|any]\""
    case "nomadServices": usage = "[\"@\(region)\"]"
    case "nomadVar", "nomadVarExists", "nomadVarList", "nomadVarListSafe": usage = "\"path[@namespace[.\(region)]]\""
    default: return nil
    }
    guard let query = ServerQuery(dependency, namespace: namespace, region: region) else {
      throw ClientError(.invalid, "\(dependency): write \(dependency.function) \(usage)")
    }
    guard let catalog else { throw ClientError(.invalid, "there is no server to ask for services or variables") }
    return Query(
      catalog: catalog, query: query, reader: dependency.function.description.hasPrefix("nomadVar") ? reader : nil)
  }
}
