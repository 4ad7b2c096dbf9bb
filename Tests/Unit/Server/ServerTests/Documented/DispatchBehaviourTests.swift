import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// The `parameterized` block as its page of the job specification describes it: which dispatches a job takes.
@Suite(.timeLimit(.minutes(10))) struct DispatchBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    /// What stands in the block.
    let block: String
    let payload: Int?
    let meta: [String: String]
    /// What the refusal names; nil where it is taken.
    let refusal: String?
    init(_ sentence: String, _ block: String, payload: Int? = nil, meta: [String: String] = [:], _ refusal: String?) {
      (self.sentence, self.block, self.payload) = (sentence, block, payload)
      (self.meta, self.refusal) = (meta, refusal)
    }
  }

  static let rows = [
    Row("a payload may be given where nothing is said", "", payload: 1, nil),
    Row("it may be left out, too", "", nil),
    Row("payload = required wants one", "payload = \"required\"", "required"),
    Row("payload = required takes one", "payload = \"required\"", payload: 1, nil),
    Row("payload = forbidden takes none", "payload = \"forbidden\"", payload: 1, "forbidden"),
    Row("a payload has 16 KiB at most", "", payload: 16_385, "16384"),
    Row("a payload of 16 KiB is taken", "", payload: 16_384, nil),
    Row("meta_required has to be given", "meta_required = [\"input\"]", "input"),
    Row("meta_optional may be left out", "meta_optional = [\"input\"]", nil),
    Row("meta_optional may be given", "meta_optional = [\"input\"]", meta: ["input": "a"], nil),
    Row("metadata that the job does not name is refused", "meta_optional = [\"input\"]", meta: ["other": "a"], "other"),
  ]

  @Test(arguments: rows) func aDispatch(_ row: Row) async throws {
    let server = try await TestServer()
    try await server.register(Jobfile(type: "batch", job: "parameterized {\n\(row.block)\n}"))
    var request = JobDispatchRequest()
    request.payload = row.payload.map { Blob([UInt8](repeating: 0x78, count: $0)) }
    request.meta = row.meta
    if let refusal = row.refusal {
      let error = await #expect(throws: ServerError.self) {
        try await server.server.jobs.dispatch(JobKey("default", "a"), request, idempotencyToken: "")
      }
      #expect(error?.kind == .invalid && error?.message.contains(refusal) == true, "\(error?.message ?? "")")
    } else {
      let response = try await server.server.jobs.dispatch(JobKey("default", "a"), request, idempotencyToken: "")
      #expect(server.job(response.dispatchedJobID)?.spec.value.payload?.bytes.count ?? 0 == row.payload ?? 0)
    }
    #expect(server.reader.jobs(inNamespace: "default").count == (row.refusal == nil ? 2 : 1))
    try await server.remove()
  }
}
