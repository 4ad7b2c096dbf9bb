import Codec
import Model
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct AdmissionTests {
  /// Changes to a job that is registered, by what the refusal says.
  private static let mistakes: [String: @Sendable (inout Job) -> Void] = [
    "only servers may set Dispatched": { $0.dispatched = true },
    "it has a payload": { $0.payload = Blob([1]) },
    "can't change the type": { $0.type = .batch },
    "namespace \"missing\" does not exist": { $0.namespace = "missing" },
    "region \"far\" is not known": { $0.region = "far" },
    "its canary would write": { job in
      var request = VolumeRequest()
      request.name = "data"
      request.type = "host"
      request.source = "data"
      var mount = VolumeMount()
      mount.volume = "data"
      mount.destination = "/data"

      job.taskGroups[0].count = 1
      job.taskGroups[0].update = .with { $0.canary = 1 }
      job.taskGroups[0].volumes = ["data": request]
      job.taskGroups[0].tasks[0].volumeMounts = [mount]
    },
    "job_max_count": { $0.taskGroups[0].count = 50_001 },
  ]

  @Test(arguments: mistakes.keys.sorted())
  func validationPlanAndRegistrationRefuseAlike(says: String) async throws {
    let cluster = try await TestServer()
    try await cluster.run(makeJob("a"))
    var (validation, plan, registration) = (JobValidateRequest(), JobPlanRequest(), JobRegisterRequest())
    validation.job = makeJob("a")
    #expect(cluster.server.admission.validate(validation, namespace: "default").validationErrors == [])

    let job = makeJob("a", try #require(Self.mistakes[says]))
    (validation.job, plan.job, registration.job) = (job, job, job)
    let validated = cluster.server.admission.validate(validation, namespace: "default")
    let planned = await #expect(throws: ServerError.self) {
      try await cluster.server.dryRuns.plan(plan, namespace: "default")
    }
    let registered = await #expect(throws: ServerError.self) {
      try await cluster.server.jobs.register(registration, namespace: "default")
    }
    #expect(validated.validationErrors == [validated.error] && validated.driverConfigValidated)
    #expect(validated.error.contains(says))
    #expect(registered?.message.contains(validated.error) == true)
    #expect(planned?.message == registered?.message)
    try await cluster.remove()
  }

  @Test func whatEveryClusterRefusesIsRefusedWithoutOne() {
    func problems(_ change: (inout Job) -> Void) -> String {
      StandaloneChecks.validate(makeJob("a", change)) { _ in ([], []) }.problems.joined(separator: "\n")
    }
    #expect(problems { _ in } == "")
    #expect(problems { $0.dispatched = true }.contains("only servers may set Dispatched"))
    #expect(problems { $0.payload = Blob([1]) }.contains("it has a payload"))
    let gateway: Service = .with { ($0.name, $0.kind) = ("s", "mesh-gateway") }
    #expect(problems { $0.taskGroups[0].services = [gateway] }.contains("does not run kind"))
    let unreadable: Constraint = .with { ($0.lTarget, $0.operand, $0.rTarget) = ("${attr.os.name}", "regexp", "(") }
    #expect(problems { $0.constraints = [unreadable] }.contains("constraint"))
  }
}
