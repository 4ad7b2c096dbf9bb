internal import DNS
internal import Linux
internal import Synchronization

/// Decides what a DNS query is answered with: from the catalog, by another name server, or with a refusal.
final class DNSResponder: Sendable {
  /// A response, or the work that makes it.
  enum Reply: Sendable {
    case none
    case ready([UInt8])
    /// It blocks, and must run in the host's network namespace.
    case later(@Sendable () -> [UInt8])
    /// The servers are being asked for the name. The work does not block, and its reply is of another kind.
    case pending(@Sendable () async -> Reply)
  }

  private let catalog: DNSCatalog?
  let isOnHost: Bool
  /// The one that answered last comes first.
  private let servers: Mutex<[String]>
  /// Nil without a network policy.
  let gate: Mutex<EgressGate?> = Mutex(nil)

  /// - Parameters:
  ///   - catalog: nil passes the domain `consul` on like any other.
  ///   - servers: where other names are asked for; without any they are refused.
  ///   - isOnHost: whether the askers have the host's network.
  init(catalog: DNSCatalog?, forwardingTo servers: [String], isOnHost: Bool) {
    (self.catalog, self.isOnHost) = (catalog, isOnHost)
    self.servers = Mutex(servers)
  }

  func forward(to servers: [String]) { self.servers.withLock { $0 = servers } }

  private var forwards: Bool { servers.withLock { !$0.isEmpty } }

  /// Never blocks.
  func reply(to bytes: [UInt8], isStream: Bool) -> Reply {
    // Answering a response could start an endless exchange with another server.
    guard let header = try? DNSMessage(headerOf: bytes), !header.flags.contains(.response) else { return .none }
    guard let query = try? DNSMessage(parsing: bytes), query.questions.count == 1 else {
      return .ready(header.response(.formatError).encoded())
    }
    guard query.opcode == 0 else { return .ready(query.response(.notImplemented).encoded()) }
    guard let catalog, let name = CatalogName(query.questions[0].name) else {
      guard forwards else { return .ready(query.response(.refused).encoded()) }
      guard permits(query.questions[0].name) else { return .ready(query.response(.nameError).encoded()) }
      return .later { [self] in
        forward(bytes, about: query.questions[0].name, isStream: isStream) ?? query.response(.serverFailure).encoded()
      }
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
        response.answers += resolve(alias)
        return response.encoded(limit: limit)
      }
    }
    do throws(DNSCatalog.Unknown) { return reply(try response(to: query, for: name, in: catalog)) } catch {
      return error.wait == nil
        ? reply(nil) : .pending { [self] in reply(await awaitedResponse(to: query, for: name, in: catalog)) }
    }
  }

  /// The response of a reply, if it has one. Blocks.
  static func response(of reply: Reply) -> [UInt8]? {
    switch reply {
    case .none: nil
    case .ready(let response): response
    case .later(let respond): respond()
    case .pending(let work): block(on: work).flatMap(response)
    }
  }

  private static func block<Value: Sendable>(on work: @escaping @Sendable () async -> Value?) -> Value? {
    let (done, result): (Semaphore, Outcome<Value>) = (Semaphore(), Outcome())
    Task {
      let value: Value? = await work()
      result.value.withLock { $0 = value }
      done.signal()
    }
    done.wait()
    return result.value.withLock { $0 }
  }

  private final class Outcome<Value: Sendable>: Sendable {
    let value: Mutex<Value?> = Mutex(nil)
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

  /// The addresses of a host name, with the aliases that lead to them. Blocks.
  private func resolve(_ question: DNSQuestion) -> [DNSRecord] {
    var query = DNSMessage()
    (query.id, query.flags, query.questions) = (.random(in: 0...UInt16.max), .recursionDesired, [question])
    if let catalog, let name = CatalogName(question.name) {
      // Only one step, because services may name each other.
      let answers = Self.block { [self, query] in await awaitedResponse(to: query, for: name, in: catalog) }?.answers
      return answers?.filter { $0.type == question.type } ?? []
    }
    guard permits(question.name), let bytes = forward(query.encoded(), about: question.name, isStream: false),
      let response = try? DNSMessage(parsing: bytes),
      response.id == query.id
    else { return [] }
    return response.answers.filter { $0.type == question.type || $0.type == .cname }
  }

  private func permits(_ name: DNSName) -> Bool { gate.withLock { $0 }?.permits(name) ?? true }

  /// The servers' answer, once its addresses are open. Blocks.
  private func forward(_ query: [UInt8], about name: DNSName, isStream: Bool) -> [UInt8]? {
    guard let bytes = exchange(query, isStream: isStream) else { return nil }
    return gate.withLock { $0 }?.learn((try? DNSMessage(parsing: bytes))?.answers ?? [], of: name) == false
      ? nil : bytes
  }

  /// Asks the servers in turn until one answers. Blocks.
  private func exchange(_ query: [UInt8], isStream: Bool) -> [UInt8]? {
    let all = servers.withLock { $0 }
    for server in all {
      // The asker waits five seconds in all.
      let seconds = server == all.last ? DNSSocket.timeoutSeconds : 2
      guard let socket = try? DNSSocket(connectedTo: server, isStream: isStream, timeoutSeconds: seconds),
        isStream ? socket.writeMessage(query) : socket.send(query),
        let answer = isStream ? socket.readMessage() : socket.receive()?.bytes
      else { continue }
      if server != all.first { forward(to: [server] + all.filter { $0 != server }) }
      return answer
    }
    return nil
  }
}
