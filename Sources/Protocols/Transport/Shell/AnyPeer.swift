internal import Async

extension RPCEndpoint {
  /// Connects to whichever of several peers answers first, in their order: the next one is asked when one has refused, and
  /// also when it has said nothing for a while. A host that is down says nothing, and three of them in a row would cost three
  /// whole timeouts.
  /// - Parameters:
  ///   - region: as for `connect(to:region:timeout:)`.
  ///   - hedgeDelay: how long one peer may be silent before the next is asked, too.
  ///   - timeout: how long each may take.
  /// - Throws: what each of them failed with, when all did.
  public func connect(
    toAnyOf addresses: [String], region: String? = nil, hedgeDelay: Duration, timeout: Duration
  ) async throws(RPCError) -> (address: String, connection: RPCConnection) {
    enum Event: Sendable {
      case ended(String, Result<RPCConnection, RPCError>)
      /// The attempt of this number is silent.
      case silent(Int)
    }
    let result: Result<(String, RPCConnection), RPCError> = await withTaskGroup(of: Event.self) { group in
      var waiting = addresses[...]
      var attempts = 0
      var failures: [RPCError] = []
      func askNext() {
        guard let address = waiting.popFirst() else { return }
        attempts += 1
        let number = attempts
        group.addTask {
          do throws(RPCError) {
            return .ended(address, .success(try await self.connect(to: address, region: region, timeout: timeout)))
          } catch {
            return .ended(address, .failure(error))
          }
        }
        group.addTask {
          // Cancelled when nobody is waited for any more.
          await sleep(for: hedgeDelay)
          return .silent(number)
        }
      }
      askNext()
      while failures.count < addresses.count, let event = await group.next() {
        switch event {
        case .silent(attempts): askNext()
        case .silent: break
        case .ended(_, .failure(let error)):
          failures.append(error)
          askNext()
        case .ended(let address, .success(let connection)):
          group.cancelAll()
          // Whoever answered in the same moment is not needed.
          for await case .ended(_, .success(let other)) in group { other.close() }
          return .success((address, connection))
        }
      }
      group.cancelAll()
      return .failure(
        failures.count == 1
          ? failures[0]
          : RPCError(
            failures.contains { $0.code == .certificate } ? .certificate : .unavailable,
            failures.map(\.message).joined(separator: "; ")))
    }
    return try result.get()
  }
}
