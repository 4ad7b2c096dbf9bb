internal import Locks

/// The task that answers one request, and what passes between it and the I/O thread that has the connection.
///
/// While the task waits, the connection is suspended and costs no thread. A brief task runs on the I/O thread itself: what
/// it waited for resumes the connection, and the thread goes on with the task where that stopped. So a request that waits for
/// one thing, such as the commit of a change, wakes no thread but the one that sends the answer.
final class HandlerTask: TaskExecutor {
  /// What the I/O thread waits for.
  enum Outcome {
    case response(PreparedResponse)
    case verdict(HTTPBodyVerdict)
    case upgrade(TLSUpgrade)
  }

  private struct State {
    /// Pieces of a brief task that can run now.
    var jobs: [UnownedJob] = []
    var outcome: Outcome?
    /// There was an answer, by the handler or in its place: another one is not sent.
    var isAnswered = false
    /// The I/O thread has left, with the answer or because the connection broke, and runs no more jobs.
    var hasLeft = false
    /// Set while the connection is suspended; who takes it out resumes it.
    var suspended: MHDConnection?
    var task: Task<Void, Never>?
    var isCancelled = false
    /// The source of a streamed body.
    var writer: HTTPBodyWriter?
  }

  private let server: ServerCore
  private let connection: MHDConnection
  private let state = Mutex(State())

  init(server: ServerCore, connection: MHDConnection) {
    self.server = server
    self.connection = connection
  }

  // MARK: on the I/O thread

  /// Begins to answer the request.
  func start(_ request: HTTPRequest) {
    let handling = server.dispatch(request)
    keep(Task(executorPreference: handling.runsInline ? self : nil) { await self.run(request, handling.answer) })
  }

  /// Begins to decide on the request's body instead.
  func start(deciding decide: @escaping @Sendable () async -> HTTPBodyVerdict) {
    keep(Task { self.deliver(.verdict(await decide()), writer: nil) })
  }

  private func keep(_ task: Task<Void, Never>) {
    let isCancelled = state.withLock { state in
      state.task = task
      return state.isCancelled
    }
    if isCancelled { task.cancel() }
  }

  /// Runs what there is of a brief task.
  /// - Returns: the outcome; nil while there is none: then the connection is suspended, and the library comes back when
  ///   there is something to do.
  func proceed() -> Outcome? {
    while true {
      let (jobs, outcome) = state.withLock { state -> ([UnownedJob], Outcome?) in
        if !state.jobs.isEmpty {
          defer { state.jobs = [] }
          return (state.jobs, nil)
        }
        if let outcome = state.outcome {
          (state.outcome, state.hasLeft) = (nil, true)
          return ([], outcome)
        }
        // Under the lock, so that nobody resumes it before this has happened.
        connection.suspend()
        state.suspended = connection
        return ([], nil)
      }
      if jobs.isEmpty { return outcome }
      for job in jobs { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }
  }

  /// The library is done with the request, well or not.
  func completed() {
    let (jobs, task, writer, unsent) = state.withLock { state in
      defer { (state.jobs, state.outcome, state.task, state.writer) = ([], nil, nil, nil) }
      // A connection that was resumed for a job may be found broken before the job is run.
      (state.isAnswered, state.hasLeft) = (true, true)
      return (state.jobs, state.task, state.writer, state.outcome)
    }

    // Releasing a response runs its handler's deinitializers, which must not happen under the lock.
    withExtendedLifetime(unsent) {}
    task?.cancel()
    writer?.close()
    for job in jobs { globalConcurrentExecutor.enqueue(job) }
  }

  // MARK: on any thread

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    let (isTaken, suspended) = state.withLock { state -> (Bool, MHDConnection?) in
      guard !state.hasLeft else { return (false, nil) }
      state.jobs.append(job)
      return (true, state.suspended.take())
    }
    // A task whose answer nobody waits for any more comes to its end all the same.
    if !isTaken { globalConcurrentExecutor.enqueue(job) }
    suspended?.resume()
  }

  /// The peer left or the server stops: the task is cancelled; its answer, if it gives one, is still sent.
  func cancel() {
    let task = state.withLock { state in
      state.isCancelled = true
      return state.task
    }
    task?.cancel()
  }

  /// The server stops and the handler has not reacted to its cancellation: answers in its place.
  func abandon() {
    deliver(PreparedResponse(.shuttingDown))
    state.withLock { $0.writer }?.abort()
  }

  /// Hands the response to the I/O thread. False if there was one already.
  @discardableResult
  private func deliver(_ response: PreparedResponse) -> Bool { deliver(.response(response), writer: response.writer) }

  @discardableResult
  private func deliver(_ outcome: Outcome, writer: HTTPBodyWriter?) -> Bool {
    let (isFirst, suspended) = state.withLock { state -> (Bool, MHDConnection?) in
      guard !state.isAnswered else { return (false, nil) }
      (state.outcome, state.writer, state.isAnswered) = (outcome, writer, true)
      return (true, state.suspended.take())
    }
    suspended?.resume()
    return isFirst
  }

  // MARK: in the task

  private func run(_ request: HTTPRequest, _ answer: HTTPHandling.Answer) async {
    var response = await answer()
    for (name, value) in server.configuration.responseHeaders { response.headers[name] = value }
    if case .upgrade(let serve) = response.body, server.security != nil {
      deliver(.upgrade(TLSUpgrade(headers: response.headers, serve: serve)), writer: nil)
      return
    }
    if case .stream(let produce) = response.body, response.isDocument, isCompressible(response) {
      response.headers.append("Vary", "Accept-Encoding")
      if request.acceptsGzip {
        response.body = .stream { try await Gzip.compress(produce, to: $0) }
        response.headers["Content-Encoding"] = "gzip"
      }
    }
    if case .bytes(let bytes) = response.body, bytes.count >= server.configuration.compressionMinBytes,
      isCompressible(response)
    {
      response.headers.append("Vary", "Accept-Encoding")
      if request.acceptsGzip,
        // The I/O thread has no time for it.
        let compressed = await withTaskExecutorPreference(globalConcurrentExecutor, operation: { Gzip.compress(bytes) })
      {
        response.body = .bytes(compressed)
        response.headers["Content-Encoding"] = "gzip"
      }
    }
    guard case .stream(let produce) = response.body, request.method != .head else {
      deliver(PreparedResponse(response, server: server))
      return
    }
    let writer = HTTPBodyWriter(capacity: server.configuration.streamBufferBytes, connection: connection)
    guard deliver(PreparedResponse(response, writer: writer)) else { return }
    // The I/O thread has left with the head.
    await withTaskExecutorPreference(globalConcurrentExecutor) {
      do {
        try await produce(writer)
        writer.finish(nil)
      } catch {
        writer.finish(error)
      }
    }
  }

  private func isCompressible(_ response: HTTPResponse) -> Bool {
    response.headers["Content-Encoding"] == nil
      && Gzip.isCompressible(contentType: response.headers["Content-Type"])
  }
}

extension HTTPResponse {
  /// For requests that a server which stops does not answer any more.
  static let shuttingDown = HTTPResponse.text(
    "the agent is shutting down: ask another one, or try again later", status: .serviceUnavailable)
}
