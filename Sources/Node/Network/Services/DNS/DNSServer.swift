package import Async
internal import DNS
internal import Glibc
internal import Isolation
package import Linux
internal import Locks
internal import Net
internal import Netlink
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
  /// More queries and connections of one listener at a time are refused, so that a task cannot use up the agent's memory.
  private static let maximumPending: Int = 4096
  /// The same for all listeners. A query has up to four sockets, and half of the descriptors are left to the agent.
  private static let maximumPendingInAll: Int = {
    let descriptors: UInt64? = try? CurrentProcess.limit(ResourceLimit.Resource.openFiles.rawValue).soft
    return Int(min((descriptors ?? 1024) / 8, 16_384))
  }()
  private static let pendingInAll: Atomic<Int> = .init(0)
  /// How long a TCP client may be idle, and how long `finish` waits.
  private static let timeoutSeconds: Int = 5

  private final class Listener: Sendable {
    let datagrams: DNSSocket
    let connections: DNSSocket
    let responder: DNSResponder
    let pending: Atomic<Int> = Atomic(0)

    init(_ sockets: DNSListening, responder: DNSResponder) {
      (datagrams, connections, self.responder) = (sockets.datagrams, sockets.connections, responder)
      datagrams.answerFromAskedAddress()
    }
  }

  private final class Poller: Sendable {
    static let pulseToken: UInt64 = .max
    let queue: EventQueue
    let pulse: DNSPulse

    init() throws(SystemError) {
      pulse = try DNSPulse()
      queue = try EventQueue()
      try queue.add(pulse.numbers[0], .readable, token: Self.pulseToken)
    }
  }

  private struct State {
    var poller: Poller?
    var catalog: DNSCatalog?
    /// By attachment.
    var listeners: [String: Listener] = [:]
    /// The same, as another process would get them.
    var listening: [String: DNSListening] = [:]
    var isHostAsked: Bool = false
    /// By attachment, also before it has a listener.
    var gatings: [String: DNSGating] = [:]
    /// By the numbers of their sockets.
    var sources: [UInt64: Listener] = [:]
  }

  private let state: Mutex<State> = Mutex(State())

  /// Notified when what a standby needs may have changed.
  package let changes: Signal = Signal()
  var listening: [String: DNSListening] { state.withLock { $0.listening } }
  var catalog: DNSCatalog? { state.withLock { $0.catalog } }
  /// Nil before the first listener.
  var pulse: DNSPulse? { state.withLock { $0.poller?.pulse } }
  /// Whether the listener on the host has had a query.
  var isHostAsked: Bool { state.withLock { $0.isHostAsked } }

  /// Whether names in the domain `consul` are answered here.
  package var answersCatalog: Bool { state.withLock { $0.catalog != nil } }

  /// Listeners that begin after this answer from `catalog`, and from `file` until that is filled. Blocks.
  package func answer(from catalog: BuiltInCatalog, or file: DNSCatalogFile) {
    let made: DNSCatalog = DNSCatalog(live: catalog, earlier: file.load())
    state.withLock { $0.catalog = made }
  }

  /// Goes on with the listeners of another process, and with its catalog until this one's is filled.
  func adopt(_ held: DNSHandover, isStandby: Bool) {
    if let snapshot = held.snapshot, isStandby {
      let made = DNSCatalog(snapshot)
      state.withLock { $0.catalog = made }
    } else if let snapshot = held.snapshot {
      catalog?.adopt(snapshot)
    }
    state.withLock { $0.isHostAsked = held.listeners[Self.host] != nil }

    if let catalog {
      for sockets in held.listeners.values { sockets.gating?.gate.fallBack(on: catalog) }
    }

    // One that cannot be watched is closed, and made anew for its task.
    for (id, sockets) in held.listeners { try? add(sockets, as: id) }
  }

  /// Closes all listeners, and returns when the queries that were begun are answered, or after some seconds.
  func finish() {
    var busy: [Listener] = state.withLock { Array($0.listeners.values) }
    stopServing { _ in true }
    for _ in 0..<Self.timeoutSeconds * 100 {
      busy.removeAll { $0.pending.load(ordering: .relaxed) == 0 }
      if busy.isEmpty { return }
      Clock.sleep(nanoseconds: 10_000_000)
    }
  }

  /// Answers the queries of a namespace from now on. Blocks.
  /// - Parameters:
  ///   - timeoutSeconds: how long the task waits for an answer.
  ///   - mayHoldPort: whether it may take port 53 itself on a kernel without nftables.
  ///   - localNames: the addresses of the names that only this namespace knows.
  package func serve(_ network: OwnNetwork, timeoutSeconds: Int, mayHoldPort: Bool, localNames: [String: String])
    throws(ClientError)
  {
    let place: String = String((try? FileStatus.of(network.namespacePath).inode) ?? 0)
    defer { limitTimeout(of: network.id, to: timeoutSeconds) }
    if keep(network.id, at: place) { return }
    do {
      var sockets: DNSListening = try NetworkNamespace(path: network.namespacePath).run { () throws(SystemError) in
        let port: Int = try Self.portInNamespace(mayHoldPort: mayHoldPort)
        return try DNSListening(address: Self.address, port: port, place: place)
      }
      sockets.localNames = localNames
      try add(sockets, as: network.id)
    } catch {
      // Another task of the allocation has been faster.
      if state.withLock({ $0.listeners[network.id] != nil }) { return }
      throw ClientError(.system, "serve DNS in the task's network: \(error)")
    }
  }

  /// Puts the queries of a namespace under a network policy, or under none. Call it again when the gate's settings change.
  package func setGate(_ gate: EgressGate?, of network: OwnNetwork) {
    if let catalog { gate?.fallBack(on: catalog) }

    let gating: DNSGating? = gate.map { DNSGating(gate: $0, path: network.namespacePath, version: $0.version) }
    state.withLock { state in
      // A listener that was taken over comes with a gate of its own.
      if let earlier = state.listening[network.id]?.gating?.gate, earlier !== gate {
        gate?.restore(aliases: earlier.aliases)
      }

      state.gatings[network.id] = gating
      state.listening[network.id]?.gating = gating
      state.listeners[network.id]?.responder.gate.withLock { $0 = gate }
    }
    changes.notify()
  }

  /// Whether the listener of this id is at `place`. One that is elsewhere is closed.
  private func keep(_ id: String, at place: String) -> Bool {
    guard let known = state.withLock({ $0.listening[id] }) else { return false }
    guard known.place == place else {
      stopServing(id)
      return false
    }
    return true
  }

  /// The tasks of a group share a listener, which must answer in time for each of them.
  private func limitTimeout(of id: String, to seconds: Int) {
    state.withLock { state in
      let shortest: Int = min(seconds, state.listening[id]?.timeoutSeconds ?? seconds)
      state.listening[id]?.timeoutSeconds = shortest
      state.listeners[id]?.responder.timeoutSeconds.withLock { $0 = shortest }
    }
    changes.notify()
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
    let place: String = hostPort(address, port)
    if keep(Self.host, at: place) { return }
    try add(DNSListening(address: address, port: port, place: place), as: Self.host)
  }

  private func add(_ sockets: DNSListening, as id: String) throws(SystemError) {
    defer { changes.notify() }
    try state.withLock { state throws(SystemError) in
      guard state.listeners[id] == nil else { return }
      let responder = DNSResponder(catalog: state.catalog, isOnHost: id == Self.host, localNames: sockets.localNames)
      var sockets: DNSListening = sockets
      sockets.gating = state.gatings[id] ?? sockets.gating
      responder.gate.withLock { [gate = sockets.gating?.gate] in $0 = gate }
      responder.timeoutSeconds.withLock { [seconds = sockets.timeoutSeconds] in $0 = seconds }
      let listener: Listener = Listener(sockets, responder: responder)
      let poller = if let running = state.poller { running } else { try startPolling() }
      state.poller = poller
      for socket in [listener.datagrams, listener.connections] {
        try poller.queue.add(socket.number, .readable, token: UInt64(socket.number))
        state.sources[UInt64(socket.number)] = listener
      }
      (state.listeners[id], state.listening[id]) = (listener, sockets)
    }
  }

  /// Closes the sockets in a namespace, which would keep it alive.
  package func stopServing(where isOver: (_ id: String) -> Bool) {
    for id in listening.keys where isOver(id) { stopServing(id) }
  }

  /// The same for one.
  package func stopServing(_ id: String) {
    defer { changes.notify() }
    state.withLock { state in
      state.listening[id] = nil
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
          if event.token == Poller.pulseToken { poller.pulse.take() }
          guard let listener = state.withLock({ $0.sources[event.token] }) else { continue }
          if listener.responder.isOnHost, !isHostAsked {
            state.withLock { $0.isHostAsked = true }
            changes.notify()
          }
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
    case .none: return
    case .ready(let response): listener.datagrams.send(response, to: sender)
    case .later(let work):
      let isAdmitted: Bool = admit(on: listener) {
        if let response = await work() { listener.datagrams.send(response, to: sender) }
      }
      // On SERVFAIL a resolver asks its next server at once.
      if !isAdmitted, let failure = try? DNSMessage(parsing: query).response(.serverFailure) {
        listener.datagrams.send(failure.encoded(), to: sender)
      }
    }
  }

  private static func takeConnection(_ listener: Listener) {
    guard let client = listener.connections.accept() else { return }
    _ = admit(on: listener) { await answerQueries(of: client, with: listener.responder) }
  }

  private static func answerQueries(of client: DNSSocket, with responder: DNSResponder) async {
    let activity: Signal = .init()
    guard let channel = try? DNSChannel(client, isStream: true, activity: activity) else { return }

    while true {
      var received: [UInt8]?
      await activity.wait(for: .seconds(timeoutSeconds)) {
        received = channel.receive()
        return received != nil || channel.isClosed
      }
      guard let query = received else { return }
      guard let response = await responder.reply(to: query, isStream: true).response else { return }

      channel.send(response)
      guard await activity.wait(for: .seconds(timeoutSeconds), until: { channel.flush() }) else { return }
      // A client that always has the next query ready must not keep the thread.
      await letOthersRun()
    }
  }

  /// Runs `work` in a task of its own. Only the polling thread calls it.
  /// - Returns: false if too much is pending already.
  private static func admit(on listener: Listener, _ work: @escaping @Sendable () async -> Void) -> Bool {
    // No listener gets more than it leaves free, so a flood from one allocation does not lock the others out.
    let free: Int = maximumPendingInAll - pendingInAll.load(ordering: .relaxed)
    guard listener.pending.load(ordering: .relaxed) < min(maximumPending, free) else { return false }

    listener.pending.add(1, ordering: .relaxed)
    pendingInAll.add(1, ordering: .relaxed)
    Task {
      await work()
      listener.pending.subtract(1, ordering: .relaxed)
      pendingInAll.subtract(1, ordering: .relaxed)
    }
    return true
  }
}
