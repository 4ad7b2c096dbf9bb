import Codec
import Model
import Scheduler
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct EditionTests {
  private let key = JobKey("default", "web")

  /// A job whose file says `error_on_missing_key = false`.
  private func job(priority: Int = 50, env: [String: String] = [:]) -> Job {
    makeJob("web") { job in
      var template = Template()
      template.destPath = "local/a"
      template.embeddedTmpl = "a"
      template.printsMissingKeys = true
      job.priority = priority
      job.taskGroups[0].tasks[0].templates = [template]
      job.taskGroups[0].tasks[0].env = env
    }
  }

  private func register(_ job: Job, on server: Server) async throws -> Job {
    _ = try await server.jobs.register(.with { $0.job = job }, namespace: "default")
    return try #require(server.reader.job(key)).spec.value
  }

  private func storeInFirstEdition(_ job: Job, on server: Server) async throws {
    var stored = JobRegistration()
    stored.job = try server.admission.completed(job, namespace: "default").inFirstEdition
    #expect(LogEntry.jobRegistration(stored).format < 7)
    _ = try await server.core.propose(.jobRegistration(stored))
  }

  @Test func onlyAChangedJobGetsTheNewestEdition() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    try await storeInFirstEdition(job(), on: server)

    let unchanged = try await register(job(), on: server)
    #expect(unchanged.version == 0 && !unchanged.hasSafeDefaults)

    let changed = try await register(job(priority: 60), on: server)
    #expect(changed.version == 1 && changed.hasSafeDefaults && server.reader.logFormat == 7)
    #expect(changed.taskGroups[0].tasks[0].templates[0].printsMissingKeys)
    #expect(!UpdateEffect.needsReplacement(group: "web", old: unchanged, new: changed))
    #expect(try await register(job(priority: 60), on: server).version == 1)

    let revert = try server.jobs.registration(reverting: key, JobRevertRequest())
    let reverted = try await register(try #require(revert.job), on: server)
    #expect(reverted.version == 2 && !reverted.hasSafeDefaults)
    try await cluster.remove()
  }

  @Test func aVariableThatNeverHasAValueIsRefusedInNewVersions() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    let misspelt = job(env: ["DIR": "${NOMAD_TASKDIR}"])
    let refusal = await #expect(throws: ServerError.self) { try await register(misspelt, on: server) }
    #expect(refusal?.message.contains("env: DIR uses ${NOMAD_TASKDIR}") == true)

    try await storeInFirstEdition(misspelt, on: server)
    #expect(try await register(misspelt, on: server).version == 0)
    #expect(try await register(job(env: ["DIR": "${NOMAD_TASK_DIR}"]), on: server).version == 1)
    try await cluster.remove()
  }
}
