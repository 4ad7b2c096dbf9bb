internal import Async

/// Discovery documents and key sets. Anybody may attempt a login, so requests for one document are shared, and it is fetched at
/// most once a second.
actor DocumentCache {
  /// How long a document is used: a key that the provider withdraws is accepted for at most this long.
  static let lifetime: Duration = .seconds(300)
  private static let shortestInterval: Duration = .seconds(1)

  private struct Source: Hashable {
    let url: String
    let client: ProviderClient
  }

  private typealias Fetch = (start: ContinuousClock.Instant, task: Task<Result<[UInt8], LoginError>, Never>)

  private var documents: [Source: (fetched: ContinuousClock.Instant, bytes: [UInt8])] = [:]
  private var fetches: [Source: Fetch] = [:]

  /// A document as it was at most `age` ago.
  func document(
    at url: String, by client: ProviderClient, age: Duration = DocumentCache.lifetime
  ) async throws(LoginError) -> [UInt8] {
    let (source, now) = (Source(url: url, client: client), ContinuousClock.now)
    if let kept = documents[source], now - kept.fetched <= age { return kept.bytes }
    let fetch: Fetch = fetch(source, now: now)
    let bytes: [UInt8] = try await fetch.task.value.get()
    documents[source] = (fetch.start, bytes)
    return bytes
  }

  /// The fetch that has not begun yet, or a new one.
  private func fetch(_ source: Source, now: ContinuousClock.Instant) -> Fetch {
    if let waiting = fetches[source], waiting.start >= now { return waiting }
    documents = documents.filter { now - $0.value.fetched <= Self.lifetime }
    fetches = fetches.filter { now - $0.value.start < Self.shortestInterval }
    let start: ContinuousClock.Instant = fetches[source].map { $0.start + Self.shortestInterval } ?? now
    let task = Task { () -> Result<[UInt8], LoginError> in
      // Nobody cancels this task.
      await sleep(for: start - .now)
      do throws(LoginError) { return .success(try await source.client.get(source.url)) } catch {
        return .failure(error)
      }
    }
    fetches[source] = (start, task)
    return (start, task)
  }
}
