internal import CNet
internal import Glibc
internal import Linux
internal import Locks

/// What the protocol says has happened, and what is done about it.
extension RPCConnection {
  /// About what a handler's task takes.
  private static let handlerBytes: Int = 2 << 10

  func perform(_ events: [ConnectionCore.Event]) {
    for event in events { perform(event) }
    endpoint.reactor.schedule(alarm)
  }

  func perform(_ event: ConnectionCore.Event) {
    switch event {
    case .established(let peer):
      if let refusal = endpoint.refusal(of: self) {
        var more: [ConnectionCore.Event] = []
        state.withLock { $0.core.shutDown(refusal, events: &more) }
        flush()
        return perform(more)
      }
      isAdmitted.store(true, ordering: .relaxed)
      let isCertifiedServer = peer.role == .server && certificateNames.contains(RPCSecurity.serverName(in: peer.region))
      isVouchedFor.store(isLocal || isCertifiedServer, ordering: .relaxed)

      let waiter = state.withLock { state in
        defer { state.established = nil }
        let isKnown = isLocal || state.security.hasPeerCertificate
        isUnproven.store(state.core.side == .acceptor && !isKnown, ordering: .relaxed)
        return state.established
      }
      endpoint.established(self)
      waiter?.resume(returning: .success(peer))
    case .call(let id, let method, let body):
      guard isAdmitted.load(ordering: .relaxed) else { return }
      let request = RPCRequest(method: method, body: body, connection: self)
      if !endpoint.directHandler(request, RPCReply(connection: self, id: id)) { serve(id, request) }
    case .answer(let id, let bytes): answer(id, .success(bytes))
    case .opened(let id, let method, let body, _):
      guard isAdmitted.load(ordering: .relaxed) else { return }
      serveStream(id, RPCRequest(method: method, body: body, connection: self))
    case .data(let id, let bytes): state.withLock { $0.streams[id] }?.received(bytes)
    case .ended(let id): endStream(id)
    case .writable(let id): state.withLock { $0.streams[id] }?.wakeWriters()
    case .reset(let id, let error): failed(id, error)
    case .closed(let error): closed(error)
    }
  }

  /// Runs the ordinary handler.
  func serve(_ id: UInt64, _ request: RPCRequest) {
    start(id, holding: request.body.count) { [self] in
      do {
        let response = try await endpoint.handler(request)
        state.withLock { $0.core.send(id, response, end: true) }
      } catch {
        state.withLock { $0.core.reset(id, RPCError(describing: error)) }
      }
      flush()
    }
  }

  private func serveStream(_ id: UInt64, _ request: RPCRequest) {
    let stream = RPCStream(connection: self, id: id)
    state.withLock { $0.streams[id] = stream }
    start(id, holding: request.body.count) { [self] in
      do {
        try await endpoint.streamHandler(request, stream)
        stream.finish()
      } catch {
        stream.cancel(RPCError(describing: error))
      }
      state.withLock { $0.streams[id] = nil }
    }
  }

  /// Runs a handler in a task that is known as long as it runs.
  private func start(_ id: UInt64, holding bytes: Int, _ body: @escaping @Sendable () async -> Void) {
    bytesInHandlers.add(bytes + Self.handlerBytes, ordering: .relaxed)
    state.withLock { $0.serving[id] = .some(nil) }
    let task = Task {
      await body()
      bytesInHandlers.subtract(bytes + Self.handlerBytes, ordering: .relaxed)
      state.withLock { _ = $0.serving.removeValue(forKey: id) }
    }
    state.withLock { state in
      // The task may have ended already.
      if state.serving[id] != nil { state.serving[id] = .some(task) }
    }
  }

  func answer(_ id: UInt64, _ result: Result<[UInt8], RPCError>) {
    let waiter = state.withLock { state -> CheckedContinuation<Result<[UInt8], RPCError>, Never>? in
      switch state.calls[id] {
      case .waiting(let continuation):
        state.calls[id] = nil
        return continuation
      case .open:
        state.calls[id] = .answered(result)
        return nil
      case .answered, nil: return nil
      }
    }
    waiter?.resume(returning: result)
  }

  private func endStream(_ id: UInt64) {
    let stream = state.withLock { state -> RPCStream? in
      let stream = state.streams[id]
      // The opener's stream is over with the answerer's end; an answerer's lives until its handler returns.
      if state.serving[id] == nil { state.streams[id] = nil }
      return stream
    }
    stream?.ended()
  }

  private func failed(_ id: UInt64, _ error: RPCError) {
    let (stream, task) = state.withLock { state in
      return (state.streams.removeValue(forKey: id), state.serving[id] ?? nil)
    }
    stream?.failed(error)
    task?.cancel()
    answer(id, .failure(error))
  }

  private func closed(_ error: RPCError) {
    let (waiter, actions, tasks) = state.withLock { state in
      state.failure = error
      alarm.time = UInt64(Clock.monotonicNanoseconds) &+ (state.connecting ? 0 : Self.lingerNanoseconds)
      defer {
        state.established = nil
        state.closeActions = []
      }
      return (state.established, state.closeActions, state.serving.values.compactMap { $0 })
    }
    for task in tasks { task.cancel() }
    waiter?.resume(returning: .failure(error))
    isUnproven.store(false, ordering: .relaxed)
    endpoint.closed(self)
    if error.code == .certificate { endpoint.configuration.onRefusedCertificate?(remoteHost, error) }
    for action in actions { action(error) }
    flush()
  }

  /// The endpoint's reactor has stopped: nobody will tell of this socket any more.
  package func abandon() { lost(RPCError(.unavailable, "this agent is shutting down")) }

  /// A closed connection keeps the time at which it stops waiting for the peer to take its last words.
  func publishTimer(_ state: inout State) {
    if !state.core.isClosed { alarm.time = state.core.nextTimer }
  }

  /// The socket has said all that it will: lets go of it.
  func release() {
    let (socket, token) = state.withLock { state in
      defer {
        state.socket = nil
        state.token = nil
      }
      return (state.socket, state.token)
    }
    if let socket, let token { endpoint.reactor.remove(token, socket.descriptor) }
    endpoint.endHandshake(of: self)
  }
}
