internal import ACL
internal import Codec
internal import HTTP
internal import Server
internal import State

/// Ends streams and WebSockets when their caller loses the right to them.
extension APIContext {
  /// The same response, whose body ends when the admitted request would no longer be admitted.
  func supervised(_ response: HTTPResponse, of request: APIRequest, _ right: Right) -> HTTPResponse {
    guard request.caller.isChecked else { return response }
    var response: HTTPResponse = response
    switch response.body {
    case .bytes: break
    case .stream(let produce):
      response.body = .stream { writer in try await self.whileAdmitted(request, to: right) { try await produce(writer) }
      }
    case .upgrade(let serve):
      response.body = .upgrade { socket in
        do {
          try await self.whileAdmitted(request, to: right) {
            await serve(socket)
          } onRefusal: {
            socket.close()
          }
        } catch {}
      }
    }
    return response
  }

  /// Runs `work`, and cancels it and throws the refusal when the request loses its right.
  func whileAdmitted(
    _ request: APIRequest, to right: Right, _ work: @escaping @Sendable () async throws -> Void,
    onRefusal: @escaping @Sendable () -> Void = {}
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask(operation: work)
      group.addTask {
        do {
          try await self.watch(request, right)
        } catch {
          guard !Task.isCancelled else { throw error }
          onRefusal()
          await self.audit?.recordRefusal(of: request, error)
          throw error
        }
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  /// Throws when the request loses its right or the task is cancelled; never returns otherwise.
  private func watch(_ admitted: APIRequest, _ right: Right) async throws {
    var request: APIRequest = admitted
    var index: UInt64 = 0
    // Most streams are short answers, which should not cost a client a call to a server.
    if server == nil { try await Task.sleep(for: .milliseconds(200)) }
    while true {
      if let server {
        index = server.reader.index
        request.caller = try server.acl.refreshed(request.caller)
      } else {
        (request.caller, index) = try await nextAnswer(about: request, after: index)
      }
      try await right.check(&request, self)
      _ = await server?.acl.waitForChange(of: request.caller, after: index)
      try Task.checkCancellation()
    }
  }

  /// What a server says of the caller once something has changed. While none answers, only expiry ends a stream.
  private func nextAnswer(about request: APIRequest, after index: UInt64) async throws -> (Caller, UInt64) {
    do throws(APIError) {
      let answer = try await resolver.resolve(request.http.bearer, after: index, timeout: .seconds(1), try theClient())
      return (answer.caller, answer.index)
    } catch {
      guard error.status == .serviceUnavailable else { throw error }
    }
    // Without a server the call fails at once, so the pause keeps the loop from spinning.
    try await Task.sleep(for: .seconds(1))
    return (try CallerResolver.unexpired(request.caller), index)
  }
}
