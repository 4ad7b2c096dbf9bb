internal import Async
internal import Locks

/// Lets concurrent callers with the same request wait for one pull. It is cancelled when the last of them gives up.
final class SharedPulls: Sendable {
  typealias Report = @Sendable (ImageProgress) -> Void

  /// Everything that decides a pull's result.
  struct Key: Hashable, Sendable {
    let reference: ImageReference
    let policy: PullRequest.Policy
    let credentials: RegistryCredentials?
    let ignoresAuthFailure: Bool
    let verifiesTLS: Bool
    let fallbackDigest: String?
    let generation: UInt64
    let reusesAnswer: Bool

    init(_ request: PullRequest) {
      fallbackDigest = request.fallbackDigest
      generation = request.policy == .ifMissing ? 0 : request.generation
      reusesAnswer = request.reusesAnswer
      (reference, policy, credentials) = (request.reference, request.policy, request.credentials)
      (ignoresAuthFailure, verifiesTLS) = (request.ignoresAuthFailure, request.verifiesTLS)
    }
  }

  private enum Event: Sendable {
    case progress(ImageProgress)
    case end(Result<String, ImageError>)
  }

  private struct Pull {
    let number: UInt64
    let task: Task<Void, Never>
    var waiters: Set<UInt64> = []
    var latest: ImageProgress?
  }

  private enum Topic: Hashable {
    case pull(UInt64)
    case timeout(waiter: UInt64)
  }

  /// No waiter may miss the end, and a pull reports its progress only a few times a second.
  private static let waitingEvents: Int = 1 << 20

  private let pulls: Mutex<[Key: Pull]> = Mutex([:])
  private let broadcast: Broadcast<Topic, Event> = Broadcast()

  /// Joins the pull for this request, or starts it with `work`, and returns its result.
  func join(
    _ request: PullRequest, progress: Report,
    work: @escaping @Sendable (@escaping Report) async throws -> String
  ) async throws(ImageError) -> String {
    let (key, waiter) = (Key(request), UInt64.random(in: .min ... .max))
    let events = pulls.withLock { pulls in
      var pull = pulls[key] ?? start(key, number: waiter, work)
      pull.waiters.insert(waiter)
      pulls[key] = pull
      return broadcast.follow(
        [.pull(pull.number), .timeout(waiter: waiter)], startingWith: pull.latest.map { [.progress($0)] } ?? [],
        capacity: Self.waitingEvents)
    }
    let timer = Task {
      guard await sleep(for: request.timeout) else { return }
      let seconds = request.timeout.components.seconds
      let limit = seconds > 0 ? "\(seconds) s" : "\(request.timeout)"
      let failure = ImageError(.timedOut, "it took more than \(limit): raise image_pull_timeout")
      broadcast.send(.end(.failure(failure)), to: .timeout(waiter: waiter))
    }
    defer {
      timer.cancel()
      leave(key, waiter)
    }
    for await event in events {
      switch event {
      case .progress(let state): progress(state)
      case .end(let result): return try result.get()
      }
    }
    throw .cancelled
  }

  private func start(
    _ key: Key, number: UInt64, _ work: @escaping @Sendable (@escaping Report) async throws -> String
  ) -> Pull {
    let task = Task {
      send(.end(await outcome { try await work { self.send(.progress($0), key, number) } }), key, number)
    }
    return Pull(number: number, task: task)
  }

  private func send(_ event: Event, _ key: Key, _ number: UInt64) {
    pulls.withLock { pulls in
      guard pulls[key]?.number == number else { return WakeUps() }
      if case .progress(let state) = event { pulls[key]?.latest = state } else { pulls[key] = nil }
      return broadcast.enqueue(event, for: .pull(number))
    }.deliver()
  }

  private func leave(_ key: Key, _ waiter: UInt64) {
    let abandoned = pulls.withLock { pulls -> Task<Void, Never>? in
      guard pulls[key]?.waiters.remove(waiter) != nil, pulls[key]?.waiters.isEmpty == true
      else { return nil }
      return pulls.removeValue(forKey: key)?.task
    }
    abandoned?.cancel()
  }
}
