internal import Net
internal import ProxyConfig

/// A caller's connection (`front`) and the one that the proxy makes for it (`back`).
final class Connection: DeadlineHandler {
  enum Phase {
    /// The caller is to finish its handshake, or to name a path.
    case greeting
    case dialing
    case relaying
    /// The caller has been given a last answer. What it still sends is dropped: closing on unread bytes resets the
    /// connection, which may discard that answer.
    case parting
    case closed
  }

  unowned let proxy: ProxyServer
  let front: Stream
  let peer: SocketAddress
  var back: Stream?
  var phase: Phase = .greeting
  var dial: Dial = Dial()
  /// Nil until the caller has named a service.
  private(set) var route: Route?
  /// Of an inbound connection, once it is verified.
  private(set) var caller: SPIFFEID?
  private var filter: (any RequestFilter)?
  /// What the caller has sent before there was a connection to pass it on.
  private var early: [UInt8] = []
  private var isCounted: Bool = false
  /// The instance that `back` leads to, while it relays.
  private var instance: MeshAddress?
  private var isInstanceListed: Bool = true

  private static let partingNanoseconds: Int64 = 2_000_000_000
  private static let watchingNanoseconds: Int64 = 2_000_000_000

  init(_ front: Stream, from peer: SocketAddress, _ proxy: ProxyServer) {
    (self.front, self.peer, self.proxy) = (front, peer, proxy)
    front.connection = self
  }

  // MARK: - The caller's greeting

  func begin(at entrance: Entrance) {
    proxy.loop.setDeadline(proxy.loop.time(in: proxy.handshakeNanoseconds), for: self)
    do throws(Refusal) {
      switch entrance {
      case .inbound(let routes): try acceptFromMesh(routes)
      case .upstream(let route, let servesTLS):
        take(route)
        if route.maxConnections > 0, route.connections > route.maxConnections {
          throw Refusal(.limit, "max_connections is \(route.maxConnections)")
        }
        guard servesTLS else { return beginDialing() }
        front.session = try Session(isMesh: false, proxy.sessions) { _ in route.credentials }
      case .exposed(let route, let paths, let isHTTP2):
        take(route)
        filter = isHTTP2 ? try HTTP2Filter(paths: paths) : HTTP1Filter(paths: paths)
      case .metrics: filter = HTTP1Filter(paths: ["/metrics", "/stats/prometheus"])
      }
    } catch {
      refuse(error)
    }
  }

  private func acceptFromMesh(_ routes: [Route]) throws(Refusal) {
    if routes.count == 1 { take(routes[0]) }
    let session = try Session(isMesh: true, proxy.sessions) { [unowned self] name in
      if route == nil, let named = Self.route(named: name, among: routes) { take(named) }
      return route?.credentials
    }
    if let credentials = routes.first?.credentials { session.acceptTickets(of: credentials) }
    front.session = session
  }

  /// A service's name may have dots, so the longest that fits is meant.
  private static func route(named serverName: String, among routes: [Route]) -> Route? {
    let name: String = serverName.lowercased() + "."
    return routes.filter { name.utf8.starts(with: SPIFFEID.asHostName($0.service.lowercased() + ".").utf8) }
      .max { $0.service.utf8.count < $1.service.utf8.count }
  }

  private func take(_ route: Route) {
    self.route = route
    route.connections += 1
  }

  private func greet(with arrival: Stream.Arrival) {
    if let failure = arrival.failure { return refuse(failure) }
    guard let admitted = filtered(arrival.plaintext) else { return }
    early += admitted
    guard front.session?.isEstablished ?? !early.isEmpty else {
      // A TCP check connects and leaves without a word.
      if front.hasEnded, front.hasReceived, front.session != nil {
        return refuse(Refusal(.handshake, "it left during the handshake"))
      }
      if front.hasEnded { close() }
      return
    }
    guard let route else { return part(with: MetricsPage.response(proxy.report)) }
    if route.direction == .inbound, let session = front.session {
      guard authorize(session, for: route) else { return }
      if proxy.isLeaving, session.isConfirmed { return part(with: [Confirmation.leaving.rawValue]) }
    }
    proxy.endHandshake(of: self)
    beginDialing()
  }

  private func authorize(_ session: Session, for route: Route) -> Bool {
    do throws(Refusal) {
      let caller: SPIFFEID = try session.meshPeer()
      self.caller = caller
      if let refusal = route.refusal(of: caller) { throw refusal }
      return true
    } catch {
      if error.reason == .intention, session.isConfirmed {
        refuse(error, answer: [Confirmation.denied.rawValue])
      } else {
        session.alert(error)
        front.flushSession()
        refuse(error)
      }
      return false
    }
  }

  /// Nil if the caller has been refused.
  private func filtered(_ bytes: UnsafeRawBufferPointer) -> [UInt8]? {
    do throws(RequestRefusal) { return try filter?.admit(Array(bytes)) ?? Array(bytes) } catch {
      refuse(Refusal(.path, error.detail), answer: phase == .greeting ? error.response : [])
      return nil
    }
  }

  // MARK: - Relaying

  /// `back` leads to the service.
  /// - Parameter answer: what the service has sent already.
  func beginRelaying(with answer: UnsafeRawBufferPointer) {
    guard let route, let back else { return }
    instance = dial.target
    (phase, dial, isCounted) = (.relaying, Dial(), true)
    front.resetUnlessFinished()
    back.resetUnlessFinished()
    proxy.loop.setDeadline(nil, for: self)
    route.counts.value.connections += 1
    route.counts.value.active += 1
    if route.direction == .inbound, let session = front.session, session.isConfirmed {
      session.issueTicket()
      front.send([Confirmation.connected.rawValue])
    }
    route.counts.value.sentBytes &+= answer.count
    route.counts.value.receivedBytes &+= early.count
    front.send(answer)
    back.send(early)
    early = []
  }

  func read(from stream: Stream) {
    let arrival: Stream.Arrival = stream.receive()
    switch phase {
    case .greeting:
      greet(with: arrival)
      if phase == .greeting { proxy.received(arrival.handshakeBytes, inHandshakeOf: self) }
    case .dialing: backAnswered(arrival)
    case .relaying where stream === front:
      route?.counts.value.receivedBytes &+= arrival.plaintext.count
      if filter == nil {
        back?.send(arrival.plaintext)
      } else if let admitted = filtered(arrival.plaintext) {
        back?.send(admitted)
      }
    case .relaying:
      // A callee that is no Serai proxy refuses our certificate only now.
      if let failure = arrival.failure {
        proxy.reportFailure(of: self, "\(stream.session == nil ? "" : "TLS: ")\(failure.detail)")
      }
      route?.counts.value.sentBytes &+= arrival.plaintext.count
      front.send(arrival.plaintext)
    case .parting: proxy.received(arrival.handshakeBytes, inHandshakeOf: self)
    case .closed: break
    }
  }

  /// After every event: passes on the end of a direction, and says what is waited for next.
  func settle() {
    proxy.countsChanged()
    var isWatched: Bool = true
    switch phase {
    case .greeting: isWatched = front.watch(reading: true)
    case .dialing: isWatched = front.watch(reading: false) && back?.watch(reading: true) != false
    case .relaying:
      guard let back else { return close() }
      // An orderly end would make half an answer look whole, so a failure is passed on as one, after the bytes before it.
      if front.isCutOff && !back.isCongested || back.isCutOff && !front.isCongested { return close() }
      if front.hasEnded, !front.isCutOff { back.finish() }
      if back.hasEnded, !back.isCutOff { front.finish() }
      if front.isShut, back.isShut { return close() }
      isWatched =
        front.watch(reading: !back.isCongested && !back.isShut)
        && back.watch(reading: !front.isCongested && !front.isShut)
    case .parting:
      if front.isShut, front.hasEnded { return close() }
      isWatched = front.watch(reading: true)
    case .closed: break
    }
    if !isWatched { close() }
  }

  func deadlinePassed() {
    switch phase {
    case .greeting where front.hasReceived:
      refuse(Refusal(filter == nil ? .handshake : .path, "it took longer than handshake_timeout_ms"))
    case .dialing: dialDeadlinePassed()
    case .relaying: closeIfInstanceIsSilent()
    default: close()
    }
    settle()
  }

  // MARK: - Ending

  /// Ends a connection that the intentions no longer allow.
  func reauthorize() {
    guard phase == .dialing || phase == .relaying, let caller, let refusal = route?.refusal(of: caller) else { return }
    proxy.report(refusal, of: self)
    close()
  }

  /// Watches an instance that has left the list. It may be draining, and then goes on. But if its node is lost, the caller would
  /// wait in vain: the proxy's end of its socket answers all its keep-alives.
  func followInstance() {
    guard phase == .relaying, let route, route.direction == .upstream, let instance else { return }
    let isListed: Bool = route.balancer.instances.contains(instance)
    if isListed == isInstanceListed { return }

    isInstanceListed = isListed
    back?.probeOften(!isListed)
    proxy.loop.setDeadline(isListed ? nil : proxy.loop.now, for: self)
  }

  private func closeIfInstanceIsSilent() {
    guard back?.isPeerSilent == true else {
      return proxy.loop.setDeadline(proxy.loop.time(in: Self.watchingNanoseconds), for: self)
    }
    proxy.reportFailure(of: self, "\(instance?.text ?? ""): it is no longer listed, and its machine is silent")
    close()
  }

  private func refuse(_ refusal: Refusal, answer: [UInt8] = []) {
    proxy.report(refusal, of: self)
    part(with: answer)
  }

  func part(with answer: [UInt8]) {
    back?.close()
    (back, phase, early) = (nil, .parting, [])
    front.send(answer)
    front.finish()
    proxy.loop.setDeadline(proxy.loop.time(in: Self.partingNanoseconds), for: self)
  }

  func close() {
    if phase == .closed { return }
    phase = .closed
    front.close()
    back?.close()
    route?.connections -= 1
    if isCounted { route?.counts.value.active -= 1 }
    proxy.loop.setDeadline(nil, for: self)
    proxy.forget(self)
  }
}
