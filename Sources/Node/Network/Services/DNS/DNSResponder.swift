internal import Async
internal import DNS
internal import Locks
internal import Net

/// Decides what a DNS query is answered with: from the catalog, by another name server, or with a refusal.
final class DNSResponder: Sendable {
  /// A response, or the work that makes it.
  enum Reply: Sendable {
    case none
    case ready([UInt8])
    /// Another name server or Serai's servers have to be asked. Nil is no response.
    case later(@Sendable () async -> [UInt8]?)

    var response: [UInt8]? {
      get async {
        switch self {
        case .none: nil
        case .ready(let response): response
        case .later(let work): await work()
        }
      }
    }
  }

  private let catalog: DNSCatalog?
  let isOnHost: Bool
  /// See `DNSListening.localNames`.
  private let localNames: [String: String]
  /// How long the askers wait; nil if that is not known.
  let timeoutSeconds: Mutex<Int?> = .init(nil)
  /// Nil without a network policy.
  let gate: Mutex<EgressGate?> = Mutex(nil)

  /// - Parameters:
  ///   - catalog: nil passes the domain `consul` on like any other.
  ///   - isOnHost: whether the askers have the host's network. Their other names are refused.
  init(catalog: DNSCatalog?, isOnHost: Bool, localNames: [String: String] = [:]) {
    self.catalog = catalog
    self.localNames = localNames
    self.isOnHost = isOnHost
  }

  private var forwards: Bool { !isOnHost }

  /// Never blocks.
  func reply(to bytes: [UInt8], isStream: Bool) -> Reply {
    // Answering a response could start an endless exchange with another server.
    guard let header = try? DNSMessage(headerOf: bytes), !header.flags.contains(.response) else { return .none }
    guard let query = try? DNSMessage(parsing: bytes), query.questions.count == 1 else {
      return .ready(header.response(.formatError).encoded())
    }
    guard query.opcode == 0 else { return .ready(query.response(.notImplemented).encoded()) }
    if let response = localResponse(to: query) { return .ready(response.encoded()) }
    guard let catalog, let name = CatalogName(query.questions[0].name) else {
      guard forwards else { return .ready(query.response(.refused).encoded()) }
      guard permits(query.questions[0].name) else { return .ready(query.response(.nameError).encoded()) }
      return .later { [self] in await forward(query, as: bytes, isStream: isStream) }
    }
    guard query.questions[0].recordClass == DNSQuestion.internet else {
      return .ready(query.response(.refused).encoded())
    }
    let limit = isStream ? DNSMessage.maximumBytes : query.datagramLimit
    @Sendable func reply(_ found: DNSMessage?) -> Reply {
      guard let found else { return .ready(query.response(.serverFailure).encoded()) }
      guard let alias = alias(in: found) else { return .ready(found.encoded(limit: limit)) }
      return .later { [self] in
        var response: DNSMessage = found
        response.answers += await resolve(alias)
        return response.encoded(limit: limit)
      }
    }
    do throws(DNSCatalog.Unknown) { return reply(try response(to: query, for: name, in: catalog)) } catch {
      return error.wait == nil
        ? reply(nil) : .later { [self] in await reply(awaitedResponse(to: query, for: name, in: catalog)).response }
    }
  }

  /// Nil unless the query is about one of the `localNames`. They have only an IPv4 address.
  private func localResponse(to query: DNSMessage) -> DNSMessage? {
    let question: DNSQuestion = query.questions[0]
    guard question.name.labels.count == 1, question.recordClass == DNSQuestion.internet,
      let address = localNames[question.name.words[0]].flatMap({ IPAddress($0) })
    else { return nil }

    var response: DNSMessage = query.response(.noError)
    response.flags.formUnion([.authoritative, .recursionAvailable])
    if [.a, .any].contains(question.type) { response.answers = [DNSRecord(question.name, .address(address.bytes))] }
    return response
  }

  /// Nil if the servers do not answer in time.
  private func awaitedResponse(to query: DNSMessage, for name: CatalogName, in catalog: DNSCatalog) async -> DNSMessage?
  {
    // A name needs three topics at most, and each is waited for twice.
    for _ in 0...6 {
      do throws(DNSCatalog.Unknown) { return try response(to: query, for: name, in: catalog) } catch {
        guard let wait = error.wait else { break }
        await wait()
      }
    }
    return nil
  }

  private func response(to query: DNSMessage, for name: CatalogName, in catalog: DNSCatalog) throws(DNSCatalog.Unknown)
    -> DNSMessage
  {
    let whole: CatalogZone = try catalog.zone(for: name, isOnHost: isOnHost)
    let zone: CatalogZone = gate.withLock { $0 }?.narrow(whole, for: name) ?? whole
    var random = SystemRandomNumberGenerator()
    var response = zone.response(to: query, for: name, using: &random)
    if forwards { response.flags.insert(.recursionAvailable) }
    return response
  }

  /// The question that is left when a service's address is a host name. Stub resolvers do not ask it themselves.
  private func alias(in response: DNSMessage) -> DNSQuestion? {
    guard case .alias(let name) = response.answers.first?.content, let type = response.questions.first?.type,
      type == .a || type == .aaaa
    else { return nil }
    return DNSQuestion(name, type)
  }

  /// The addresses of a host name, with the aliases that lead to them.
  private func resolve(_ question: DNSQuestion) async -> [DNSRecord] {
    if let catalog, let name = CatalogName(question.name) {
      // Only one step, because services may name each other.
      let response: DNSMessage? = await awaitedResponse(to: DNSMessage(asking: question), for: name, in: catalog)
      return response?.answers.filter { $0.type == question.type } ?? []
    }

    guard forwards, permits(question.name), let records = await HostResolver.lookUp(question),
      await open(records, of: question.name)
    else { return [] }
    return records.filter { $0.type == question.type || $0.type == .cname }
  }

  private func permits(_ name: DNSName) -> Bool { gate.withLock { $0 }?.permits(name) ?? true }

  /// Opens an answer's addresses in the network policy. False if the answer must not be sent.
  private func open(_ records: [DNSRecord], of name: DNSName) async -> Bool {
    guard !records.isEmpty, let gate = gate.withLock({ $0 }) else { return true }
    return await BlockingPool.dns.run { gate.learn(records, of: name) }
  }

  /// The answer of the host's name servers, once its addresses are open.
  private func forward(_ query: DNSMessage, as bytes: [UInt8], isStream: Bool) async -> [UInt8]? {
    let timeout: Int? = timeoutSeconds.withLock { $0 }
    switch await HostResolver.exchange(query, as: bytes, isStream: isStream, timeoutSeconds: timeout) {
    case .answer(let answer):
      let records: [DNSRecord] = (try? DNSMessage(parsing: answer))?.answers ?? []
      if await open(records, of: query.questions[0].name) { return answer }
    case .silence:
      // The asker has repeated its datagram by now, and would take a failure for the answer to that.
      if !isStream { return nil }
    case .failure: break
    }
    return query.response(.serverFailure).encoded()
  }
}
