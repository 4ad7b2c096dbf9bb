internal import Async
internal import Linux
internal import ProxyConfig

/// A connection's search for an instance.
struct Dial {
  /// When it is given up.
  var deadline: Int64 = 0
  /// In this round.
  var tried: Set<MeshAddress> = []
  var attempts: Int = 0
  var target: MeshAddress = MeshAddress()
  var isVerified: Bool = false
  /// Whether an instance of this round may do better in the next: it was unreachable, and did not refuse.
  var hasHope: Bool = false
  var backoff: Backoff = Backoff(first: .milliseconds(20), limit: .milliseconds(320), jitter: false)
  /// Why the last attempt failed.
  var problem: String = "it has no healthy instance"
}

/// Tries instances until one takes the connection. No byte of the caller is passed on before that.
extension Connection {
  func beginDialing() {
    phase = .dialing
    dial.deadline = proxy.loop.time(in: route?.connectNanoseconds ?? 0)
    tryNext()
  }

  func backConnected(_ failure: Errno?) {
    guard let route, let back else { return }
    if let failure { return retry(after: "\(failure)") }
    do throws(Refusal) {
      switch route.transport {
      case .plain: return succeed(with: UnsafeRawBufferPointer(start: nil, count: 0))
      case .mesh(let name):
        guard let credentials = route.credentials else { return giveUp() }
        back.session = try Session(
          calling: name, credentials: credentials, ticket: credentials.tickets[ticketName], proxy.sessions)
      case .external(let credentials, let name):
        back.session = try Session(calling: name, credentials: credentials, ticket: nil, proxy.sessions)
      }
      if let failure = back.beginHandshake() { throw failure }
    } catch {
      retry(after: error.detail, isRefusal: true)
    }
  }

  func backAnswered(_ arrival: Stream.Arrival) {
    guard let back, let session = back.session else { return }
    do throws(Refusal) {
      if let failure = arrival.failure { throw failure }
      if session.isEstablished, !dial.isVerified { try verify(session) }
    } catch {
      return retry(after: error.detail, isRefusal: true)
    }
    if session.isEstablished, !session.isConfirmed { return succeed(with: arrival.plaintext) }
    guard let first = arrival.plaintext.first else {
      if back.hasEnded { retry(after: "it has closed the connection") }
      return
    }
    switch Confirmation(rawValue: first) {
    case .connected:
      if let ticket = session.ticket { session.credentials?.tickets[ticketName] = ticket }
      succeed(with: UnsafeRawBufferPointer(rebasing: arrival.plaintext[1...]))
    case .denied:
      dial.problem = "\(dial.target.text): an intention denies the connection"
      giveUp()
    case .leaving: retry(after: "it is stopping")
    case .unreachable, nil: retry(after: "its proxy cannot reach the service")
    }
  }

  func dialDeadlinePassed() {
    guard back != nil else { return tryNext() }
    route?.balancer.suspect(dial.target, now: proxy.loop.now)
    retry(after: "it did not answer in time")
  }

  private var ticketName: String { "\(route?.service ?? "") \(dial.target.text)" }

  private func verify(_ session: Session) throws(Refusal) {
    dial.isVerified = true
    if case .external(_, let name) = route?.transport { return try session.verifyServer(named: name) }
    let callee: SPIFFEID = try session.meshPeer()
    guard callee.service.utf8.elementsEqual((route?.service ?? "").utf8),
      callee.namespace == session.credentials?.identity?.namespace
    else { throw Refusal(.invalidCertificate, "its certificate is for the service \"\(callee.service)\"") }
  }

  private func succeed(with answer: UnsafeRawBufferPointer) {
    route?.balancer.trust(dial.target)
    beginRelaying(with: answer)
  }

  private func retry(after problem: String, isRefusal: Bool = false) {
    // A resumed session has the certificates of the first, which may have been renewed since.
    let hadTicket: Bool = isRefusal && back?.session?.credentials?.tickets.removeValue(forKey: ticketName) != nil
    back?.close()
    back = nil
    note(problem, isRefusal: isRefusal && !hadTicket)
    tryNext()
  }

  private func note(_ problem: String, isRefusal: Bool) {
    dial.problem = "\(dial.target.text): \(problem)"
    dial.hasHope = dial.hasHope || !isRefusal
  }

  private var untriedFallback: MeshAddress? { route?.fallback.flatMap { dial.tried.contains($0) ? nil : $0 } }

  private func tryNext() {
    guard let route else { return }
    let now: Int64 = proxy.loop.now
    while now < dial.deadline, let target = route.balancer.pick(besides: dial.tried, now: now) ?? untriedFallback {
      dial.tried.insert(target)
      if dial.attempts > 0 { route.counts.value.retries += 1 }
      (dial.target, dial.attempts, dial.isVerified) = (target, dial.attempts + 1, false)
      do throws(SystemError) {
        let source: String? = target == route.fallback ? route.balancer.instances.first?.host : nil
        back = try Stream.connect(to: target, from: source, proxy.loop, proxy.sessions)
        back?.connection = self
        // A silent instance leaves time for the others.
        let isLast: Bool = dial.tried.count >= route.balancer.instances.count
        return proxy.loop.setDeadline(isLast ? dial.deadline : now + (dial.deadline - now) / 2, for: self)
      } catch {
        note("\(error.errno)", isRefusal: false)
      }
    }
    let retry: Int64 = now + Int64(dial.backoff.next().nanoseconds)
    // Only the caller's side waits for an instance: the callee's says at once that another should be tried.
    guard route.direction == .upstream, dial.hasHope || dial.tried.isEmpty, retry < dial.deadline
    else { return giveUp() }
    proxy.loop.setDeadline(retry, for: self)
    (dial.tried, dial.hasHope) = ([], false)
  }

  private func giveUp() {
    route?.counts.value.failures += 1
    proxy.reportFailure(of: self, dial.problem)
    if front.session == nil {
      // To a caller that only sends, an orderly end would say that its bytes have arrived.
      front.resetUnlessFinished()
      return close()
    }
    part(with: front.session?.isConfirmed == true ? [Confirmation.unreachable.rawValue] : [])
  }
}
