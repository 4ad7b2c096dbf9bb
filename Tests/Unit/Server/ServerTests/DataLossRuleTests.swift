import Codec
import Model
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct DataLossRuleTests {
  private func database(image: String, source: String) -> Job {
    makeJob("db") { job in
      job.taskGroups[0].tasks[0].driver = "docker"
      job.taskGroups[0].tasks[0].config = ["image": .string(image), "volumes": [.string("\(source):/data")]]
    }
  }

  @Test func onlyNewVersionsAreRefused() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    func register(_ job: Job) async throws {
      var request = JobRegisterRequest()
      request.job = job
      _ = try await server.jobs.register(request, namespace: "default")
    }

    let old = database(image: "db:1", source: "pgdata")
    let refusal = await #expect(throws: ServerError.self) { try await register(old) }
    #expect(refusal?.message.contains("local/pgdata:/data") == true)

    // As a server without the rule has stored it.
    var stored = JobRegistration()
    stored.job = try server.admission.completed(old, namespace: "default")
    _ = try await server.core.propose(.jobRegistration(stored))

    var scaled = old
    scaled.taskGroups[0].count = 7
    try await register(scaled)
    await #expect(throws: ServerError.self) { try await register(database(image: "db:2", source: "pgdata")) }
    try await register(database(image: "db:2", source: "local/pgdata"))

    let revert = try server.jobs.registration(reverting: JobKey("default", "db"), JobRevertRequest())
    _ = try await server.jobs.register(revert, namespace: "default")
    try await cluster.remove()
  }
}
