internal import Async
internal import Net
internal import ProxyConfig
internal import Transport

/// Asks a source one question, again and again.
struct ProxyQuery: Sendable {
  /// Enters an answer.
  typealias Change = @Sendable (inout ProxyKnowledge) -> Void

  private let question: ProxyKnowledge.Question
  private let source: any MeshSource
  private var index: UInt64 = 0
  private var certificate: MeshCertificate?
  /// What each host name stood for when it was last looked up.
  private var resolved: [MeshAddress: [MeshAddress]] = [:]

  /// The shortest time between two queries, however often the answer changes.
  private static let spacing: Duration = .milliseconds(50)

  init(_ question: ProxyKnowledge.Question, to source: any MeshSource, knowing known: ProxyKnowledge) {
    (self.question, self.source) = (question, source)
    if case .certificate(let service) = question { certificate = known.certificates[service] }
  }

  /// Hands over every answer and every failure until the task is cancelled.
  func follow(_ deliver: @Sendable (Result<Change, MeshSourceError>) async -> Void) async {
    var query: ProxyQuery = self
    var backoff = Backoff(limit: .seconds(2))
    while !Task.isCancelled {
      do throws(MeshSourceError) {
        let change: Change = try await query.next()
        if Task.isCancelled { return }
        await deliver(.success(change))
        backoff.reset()
        // Bounds the rate of queries. After a cancellation the loop ends.
        await sleep(for: Self.spacing)
      } catch {
        if Task.isCancelled { return }
        await deliver(.failure(error))
        // The source may come back with lower indexes.
        query.index = 0
        await backoff.wait()
      }
    }
  }

  private mutating func next() async throws(MeshSourceError) -> Change {
    switch question {
    case .roots:
      let roots: MeshRoots = take(try await source.roots(after: index))
      return { $0.roots = roots }
    case .certificate(let service):
      let previous: MeshAnswer<MeshCertificate>? = certificate.map { MeshAnswer(value: $0, index: index) }
      let renewed: MeshCertificate = take(try await source.certificate(of: service, after: previous))
      certificate = renewed
      return { $0.certificates[service] = renewed }
    case .intentions(let service):
      let intentions: MeshIntentions = take(try await source.intentions(to: service, after: index))
      return { $0.intentions[service] = intentions }
    case .instances(let upstream): return await resolve(take(try await source.instances(of: upstream, after: index)))
    case .externalInstances(let service):
      return await resolve(take(try await source.externalInstances(of: service, after: index)))
    }
  }

  private mutating func take<Value>(_ answer: MeshAnswer<Value>) -> Value {
    index = answer.index
    return answer.value
  }

  /// The proxy looks up no names. One that cannot be looked up now keeps its last addresses.
  private mutating func resolve(_ instances: [MeshAddress]) async -> Change {
    var current: [MeshAddress: [MeshAddress]] = [:]
    for instance in instances {
      guard let port = UInt16(exactly: instance.port), port > 0 else { continue }
      let found: [SocketAddress]? = try? await Resolver.addresses(instance.host, port)
      current[instance] = found?.map { MeshAddress($0.host, instance.port) } ?? resolved[instance]
    }
    resolved = current
    let addresses: [MeshAddress] = Set(current.values.joined()).sorted { ($0.host, $0.port) < ($1.host, $1.port) }
    return { [question] in $0.instances[question] = addresses }
  }
}
