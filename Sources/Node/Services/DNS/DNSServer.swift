internal import DNS
internal import Glibc
package import Linux
internal import Net
internal import Netlink
internal import ServerConnection
internal import Synchronization
package import Workload

/// The client's name server: the sockets and threads around `DNSResponder`.
///
/// It listens on the host and inside each network namespace, and forwards from the host's. That also makes a name server on
/// the host's loopback, such as systemd-resolved or dnsmasq, usable by tasks. Address translation would not do, because such
/// servers ignore queries that come from another interface.
package final class DNSServer: Sendable {
  /// Where it listens in a namespace. Docker's embedded name server has the same address.
  package static let address: String = "127.0.0.11"

  /// The port that it holds there, to which queries for port 53 are led. Port 53 stays free for the tasks. This one is above
  /// the ports of outgoing connections.
  private static let hiddenPort: UInt16 = 64053

  package init() {}

  /// The id of the listener on the host, which no attachment has.
  package static let host: String = ""
  /// More blocking queries of one listener at a time are refused, so that a task cannot use up the agent's threads.
  private static let maximumExchanges: Int = 64

  private final class Listener: Sendable {
    let datagrams: DNSSocket
    let connections: DNSSocket
    let responder: DNSResponder
    let exchanges: Atomic<Int> = Atomic(0)

    init(address: String, port: Int, responder: DNSResponder) throws(SystemError) {
      datagrams = try DNSSocket(listeningOn: address, port: port, isStream: false)
      connections = try DNSSocket(listeningOn: address, port: port, isStream: true)
      self.responder = responder
    }
  }

  private final class Poller: Sendable {
    let queue: EventQueue

    init() throws(SystemError) { queue = try EventQueue() }
  }

  private struct State {
    var poller: Poller?
    var catalog: BuiltInCatalog?
    /// By attachment.
    var listeners: [String: Listener] = [:]
    /// By the numbers of their sockets.
    var sources: [UInt64: Listener] = [:]
  }

  private let state: Mutex<State> = Mutex(State())

  /// Whether names in the domain `consul` are answered here.
  package var answersCatalog: Bool { state.withLock { $0.catalog != nil } }

  /// Whether it listens in the namespace of an attachment.
  package func isServing(_ id: String) -> Bool { state.withLock { $0.listeners[id] != nil } }

  /// Listeners that begin after this answer from `catalog`.
  package func answer(from catalog: BuiltInCatalog) { state.withLock { $0.catalog = catalog } }

  /// Answers the queries of a namespace from now on. Blocks.
  /// - Parameters:
  ///   - servers: are asked for what is not in the catalog.
  ///   - mayHoldPort: whether it may take port 53 itself on a kernel without nftables.
  package func serve(_ network: OwnNetwork, forwardingTo servers: [String], mayHoldPort: Bool) throws(ClientError) {
    if let known = state.withLock({ $0.listeners[network.id] }) { return known.responder.forward(to: servers) }
    let catalog = state.withLock { $0.catalog }
    // Some resolvers ask all their servers at once and take the first answer, so this one must not have to wait.
    catalog?.services.start()
    let responder = DNSResponder(catalog: catalog, forwardingTo: servers, isOnHost: false)
    do {
      let listener = try NetworkNamespace(path: network.namespacePath).run { () throws(SystemError) in
        try Listener(address: Self.address, port: Self.portInNamespace(mayHoldPort: mayHoldPort), responder: responder)
      }
      try add(listener, as: network.id)
    } catch {
      // Another task of the allocation has been faster.
      if state.withLock({ $0.listeners[network.id] != nil }) { return }
      throw ClientError(.system, "serve DNS in the task's network: \(error)")
    }
  }

  /// The port to listen on in the calling thread's namespace.
  private static func portInNamespace(mayHoldPort: Bool) throws(SystemError) -> Int {
    guard let address = IPAddress(address) else { return 53 }
    do throws(SystemError) {
      try PortRedirect(address, from: 53, to: hiddenPort).install(as: "serai-dns")
      return Int(hiddenPort)
    } catch {
      guard mayHoldPort else { throw error }
      return 53
    }
  }

  /// Answers for the catalog on an address of the host, and refuses every other name.
  package func serveHost(address: String, port: Int) throws(SystemError) {
    let responder = DNSResponder(catalog: state.withLock { $0.catalog }, forwardingTo: [], isOnHost: true)
    try add(Listener(address: address, port: port, responder: responder), as: Self.host)
  }

  private func add(_ listener: Listener, as id: String) throws(SystemError) {
    try state.withLock { state throws(SystemError) in
      guard state.listeners[id] == nil else { return }
      let poller = if let running = state.poller { running } else { try startPolling() }
      state.poller = poller
      for socket in [listener.datagrams, listener.connections] {
        try poller.queue.add(socket.number, .readable, token: UInt64(socket.number))
        state.sources[UInt64(socket.number)] = listener
      }
      state.listeners[id] = listener
    }
  }

  /// Closes the sockets in a namespace, which would keep it alive.
  package func stopServing(_ id: String) {
    state.withLock { state in
      guard let listener = state.listeners.removeValue(forKey: id) else { return }
      for socket in [listener.datagrams, listener.connections] {
        // Closing the socket removes it too.
        try? state.poller?.queue.remove(socket.number)
        state.sources[UInt64(socket.number)] = nil
      }
    }
  }

  private func startPolling() throws(SystemError) -> Poller {
    let poller = try Poller()
    try DetachedThread.start(named: "dns") { [self] in
      while let events = try? poller.queue.wait(timeoutMilliseconds: nil) {
        for event in events {
          guard let listener = state.withLock({ $0.sources[event.token] }) else { continue }
          if event.token == UInt64(listener.datagrams.number) {
            Self.takeQuery(listener)
          } else {
            Self.takeConnection(listener)
          }
        }
      }
    }
    return poller
  }

  private static func takeQuery(_ listener: Listener) {
    guard let (query, sender) = listener.datagrams.receive() else { return }
    switch listener.responder.reply(to: query, isStream: false) {
    case .none: break
    case .ready(let response): listener.datagrams.send(response, to: sender)
    case .later(let respond):
      if exchange(for: listener, { listener.datagrams.send(respond(), to: sender) }) { return }
      // On SERVFAIL a resolver asks its next server at once.
      guard let failure = try? DNSMessage(parsing: query).response(.serverFailure) else { return }
      listener.datagrams.send(failure.encoded(), to: sender)
    }
  }

  private static func takeConnection(_ listener: Listener) {
    guard let client = listener.connections.accept() else { return }
    _ = exchange(for: listener) {
      while let query = client.readMessage() {
        switch listener.responder.reply(to: query, isStream: true) {
        case .none: return
        case .ready(let response): guard client.writeMessage(response) else { return }
        case .later(let respond): guard client.writeMessage(respond()) else { return }
        }
      }
    }
  }

  /// Runs `body` on a thread of its own, in the host's network namespace.
  /// - Returns: false when there is no room for it.
  private static func exchange(for listener: Listener, _ body: @escaping @Sendable () -> Void) -> Bool {
    if listener.exchanges.add(1, ordering: .relaxed).newValue <= maximumExchanges {
      let started: Void? = try? DetachedThread.start(named: "dns-query") {
        body()
        listener.exchanges.subtract(1, ordering: .relaxed)
      }
      if started != nil { return true }
    }
    listener.exchanges.subtract(1, ordering: .relaxed)
    return false
  }
}
