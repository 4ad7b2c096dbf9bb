internal import Async
internal import Codec
internal import HTTP
internal import Model

/// Asks the servers what becomes of a job that has an end.
struct BatchRun: Sendable {
  let id: String
  let namespace: String?
  let client: APIClient
  let terminal: Terminal

  private var path: String { "/v1/job/\(id.pathEncoded)" }

  /// The job once it meets the condition; nil if it is purged. The wait outlasts an agent's restart and an election.
  func wait(until condition: (Job) -> Bool) throws -> Job? {
    var backoff: Backoff = Backoff(limit: .seconds(5))
    while true {
      do {
        return try client.watch(path, namespace: namespace) { (job: Job) -> Job? in
          backoff.reset()
          return condition(job) ? job : nil
        } as Job
      } catch {
        let answer: APIError? = error as? APIError
        if answer?.status == .notFound { return nil }
        if answer?.isAboutPermission == true || error is CodecError { throw error }
        if backoff.attempts == 0 { terminal.printError("Failed to read job \"\(id)\", retrying: \(error)") }
        let pause: Duration = backoff.next()
        // No blocking query can wait for an agent that does not answer.
        _ = waiting { await sleep(for: pause) }
      }
    }
  }

  func allocations() throws -> [AllocationListStub] { try client.get(path + "/allocations", namespace: namespace) }

  /// Why the scheduler has given up on the job or on one of its groups, at `index` or later.
  func refusal(since index: UInt64) throws -> String? {
    let all: [Evaluation] = try client.get(path + "/evaluations", namespace: namespace)
    return all.filter { $0.status == .failed && $0.modifyIndex >= index }.min { $0.modifyIndex < $1.modifyIndex }?
      .statusDescription
  }
}
