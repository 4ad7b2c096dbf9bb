import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// The `periodic`, `parameterized` and `scaling` blocks and their commands as their pages describe them: what is refused.
/// How jobs are launched is in PeriodicTests, DispatchTests and ScalingTests.
@Suite(.timeLimit(.minutes(10))) struct LaunchBehaviourTests {
  static let periodic = "periodic {\ncrons = [\"0 0 1 1 *\"]\n}\n"
  static let switchedOff = "periodic {\ncrons = [\"0 0 1 1 *\"]\nenabled = false\n}\n"
  static let parameterized = "parameterized {\nmeta_optional = [\"who\"]\n}\n"

  private func key(_ id: String = "a") -> JobKey { JobKey("default", id) }

  // MARK: From one kind of job to another

  struct Change: Behaviour {
    let sentence: String
    let old: Jobfile
    let new: Jobfile
    /// What the refusal says; nil where it is taken.
    let refusal: String?
    var purges = false
    init(_ sentence: String, _ old: Jobfile, _ new: Jobfile, _ refusal: String?, purges: Bool = false) {
      (self.sentence, self.old, self.new, self.refusal, self.purges) = (sentence, old, new, refusal, purges)
    }
  }

  private static func batch(_ blocks: String = "") -> Jobfile { Jobfile(type: "batch", job: blocks) }

  static let changes = [
    Change("a job does not become periodic", batch(), batch(periodic), "periodic"),
    Change("a periodic job does not become another one", batch(periodic), batch(), "non-periodic"),
    Change("a job does not become parameterized", batch(), batch(parameterized), "parameterized"),
    Change("a parameterized job does not become another one", batch(parameterized), batch(), "non-parameterized"),
    Change("a job's type stays", Jobfile(), batch(), "from \"service\" to \"batch\""),
    Change("a purged job may come back as another kind", batch(), batch(periodic), nil, purges: true),
    Change("a periodic job may have other times", batch(periodic), batch("periodic {\ncrons = [\"@daily\"]\n}"), nil),
    Change("a periodic job may be switched off", batch(periodic), batch(switchedOff), nil),
  ]

  @Test(arguments: [periodic, "parameterized {}"]) func aPlanCountsOneLaunchOfAChangedJob(_ kind: String) async throws {
    let server = try await TestServer()
    func placements(_ settings: String) async throws -> Int? {
      var plan = JobPlanRequest()
      plan.job = try Self.batch(settings).parsed()
      let response = try await server.server.dryRuns.plan(plan, namespace: "default")
      return response.annotations?.desiredTGUpdates.values.map { Int($0.place) }.reduce(0, +)
    }

    #expect(try await placements(kind) == 1)
    try await server.register(Self.batch(kind))
    #expect(try await placements(kind) == 0)
    #expect(try await placements(kind + "\npriority = 60") == 1)
    try await server.remove()
  }

  @Test(arguments: changes) func aNewVersionIsOfTheSameKind(_ row: Change) async throws {
    let server = try await TestServer()
    try await server.register(row.old)
    if row.purges { _ = try await server.server.jobs.deregister(key(), purge: true) }
    var plan = JobPlanRequest()
    plan.job = try row.new.parsed()
    if let refusal = row.refusal {
      let error = await #expect(throws: ServerError.self) { try await server.register(row.new) }
      #expect(error?.kind == .invalid && error?.message.contains(refusal) == true, "\(error?.message ?? "")")
      #expect(error?.message.contains("-purge") == true, "it says what to do")
      #expect(server.job("a")?.versions.count == 1)
      await #expect(throws: ServerError.self) { try await server.server.dryRuns.plan(plan, namespace: "default") }
    } else {
      _ = try await server.server.dryRuns.plan(plan, namespace: "default")
      try await server.register(row.new)
      #expect(server.job("a")?.spec.value.periodic?.specs == plan.job?.periodic?.specs)
    }
    try await server.remove()
  }

  // MARK: Forcing

  struct Force: Behaviour {
    let sentence: String
    let job: Jobfile
    let refusal: String?
    var stops = false
    init(_ sentence: String, _ job: Jobfile, _ refusal: String?, stops: Bool = false) {
      (self.sentence, self.job, self.refusal, self.stops) = (sentence, job, refusal, stops)
    }
  }

  static let forces = [
    Force("a periodic job can be launched now", batch(periodic), nil),
    Force("one that is switched off can't", batch(switchedOff), "is disabled"),
    Force("one that is stopped can't", batch(periodic), "is stopped", stops: true),
    Force("a job without times can't", batch(), "not periodic"),
    Force("one that waits for its parameters can't", batch(periodic + parameterized), "not periodic"),
    Force(
      "one that must not overlap can", batch("periodic {\ncrons = [\"@yearly\"]\nprohibit_overlap = true\n}"), nil),
  ]

  @Test(arguments: forces) func aPeriodicJobIsForced(_ row: Force) async throws {
    let server = try await TestServer()
    try await server.register(row.job)
    if row.stops { _ = try await server.server.jobs.deregister(key(), purge: false) }
    if let refusal = row.refusal {
      let error = await #expect(throws: ServerError.self) { try await server.server.jobs.forcePeriodic(key()) }
      #expect(error?.message.contains(refusal) == true, "\(error?.message ?? "")")
      #expect(server.reader.jobs(inNamespace: "default", prefix: "a/").isEmpty)
    } else {
      for count in 1...2 {
        #expect(try await !server.server.jobs.forcePeriodic(key()).evalID.isNone)
        #expect(server.reader.jobs(inNamespace: "default", prefix: "a/").count == count)
        try await server.pass(.seconds(1))
      }
    }
    try await server.remove()
  }

  /// A job that is both: nothing runs before it is dispatched; what was dispatched runs at the times, with its parameters.
  @Test func aParameterizedJobWithTimesBeginsThemWhenItIsDispatched() async throws {
    let server = try await TestServer()
    try await server.register(Self.batch("periodic {\ncrons = [\"*/5 * * * *\"]\n}\n" + Self.parameterized))
    try await server.pass(.minutes(20))
    #expect(server.reader.jobs(inNamespace: "default", prefix: "a/").isEmpty)
    var request = JobDispatchRequest()
    request.meta = ["who": "me"]
    let dispatched = try await server.server.jobs.dispatch(key(), request, idempotencyToken: "")
    #expect(dispatched.evalID.isNone, "it is not evaluated itself")
    let child = dispatched.dispatchedJobID
    try await server.pass(.minutes(6))
    let launches = server.reader.jobs(inNamespace: "default", prefix: child + "/periodic-")
    #expect(launches.count == 1)
    #expect(launches.first?.spec.value.meta["who"] == "me")
    try await server.pass(.seconds(1))
    _ = try await server.server.jobs.forcePeriodic(key(child))
    #expect(server.reader.jobs(inNamespace: "default", prefix: child + "/periodic-").count == 2)
    try await server.remove()
  }

  // MARK: Scaling

  struct Scale: Behaviour {
    let sentence: String
    let block: String
    let count: Int64
    let refusal: String?
    init(_ sentence: String, _ block: String, _ count: Int64, _ refusal: String?) {
      (self.sentence, self.block, self.count, self.refusal) = (sentence, block, count, refusal)
    }
  }

  static let scales = [
    Scale("a group without the block takes any count", "", 9, nil),
    Scale("the upper bound is taken in", "scaling {\nmin = 1\nmax = 4\n}", 4, nil),
    Scale("what is above it is refused", "scaling {\nmin = 1\nmax = 4\n}", 5, "5 > 4"),
    Scale("what is below the lower bound is refused", "scaling {\nmin = 1\nmax = 4\n}", 0, "0 < 1"),
    Scale("the lower bound is the count where it is left out", "scaling {\nmax = 4\n}", 1, "1 < 2"),
    Scale(
      "a policy that is switched off keeps its bounds", "scaling {\nenabled = false\nmin = 1\nmax = 4\n}", 5, "5 > 4"),
    Scale("a count is not negative", "", -1, "negative"),
  ]

  @Test(arguments: scales) func aGroupIsScaled(_ row: Scale) async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.register(
      Jobfile(count: 2, group: row.block + "\nupdate {\nmax_parallel = 0\n}", resources: "cpu = 10\nmemory = 10"))
    var request = ScalingRequest()
    request.target = ["Group": "web"]
    request.count = row.count
    if let refusal = row.refusal {
      let error = await #expect(throws: ServerError.self) {
        try await server.server.jobs.scale(key(), request, namespace: "default")
      }
      #expect(error?.message.contains(refusal) == true, "\(error?.message ?? "")")
      #expect(server.running("a").count == 2)
    } else {
      _ = try await server.server.jobs.scale(key(), request, namespace: "default")
      try await server.settle()
      #expect(server.running("a").count == Int(row.count))
    }
    await node.close()
    try await server.remove()
  }

  // MARK: What shows without any node

  struct Mistake: Behaviour {
    let sentence: String
    let job: Jobfile
    let refusal: String
    init(_ sentence: String, _ job: Jobfile, _ refusal: String) {
      (self.sentence, self.job, self.refusal) = (sentence, job, refusal)
    }
  }

  private static func constraint(_ operation: String, _ value: String) -> String {
    "constraint {\nattribute = \"${attr.os.version}\"\noperator = \"\(operation)\"\nvalue = \"\(value)\"\n}"
  }

  @Test(arguments: [
    Mistake("a pattern can be read", Jobfile(job: constraint("regexp", "[a")), "is no pattern"),
    Mistake(
      "a list of versions can be read", Jobfile(group: constraint("version", "newest")), "is no list of versions"),
    Mistake("semver has no pessimistic operator", Jobfile(task: constraint("semver", "~> 1.2.0")), "semantic versions"),
  ]) func aJobThatCanNeverRunIsRefused(_ row: Mistake) async throws {
    let server = try await TestServer()
    let error = await #expect(throws: ServerError.self) { try await server.register(row.job) }
    #expect(error?.kind == .invalid && error?.message.contains(row.refusal) == true, "\(error?.message ?? "")")
    var request = JobValidateRequest()
    request.job = try row.job.parsed()
    #expect(server.server.admission.validate(request, namespace: "default").error.contains(row.refusal))
    try await server.remove()
  }

  @Test func aGroupThatAShortOutageWouldStopForGoodIsWarnedOf() async throws {
    let server = try await TestServer()
    var request = JobValidateRequest()
    request.job = try Jobfile(group: "disconnect {\nstop_on_client_after = \"5s\"\nreplace = false\n}").parsed()
    let answer = server.server.admission.validate(request, namespace: "default")
    #expect(answer.validationErrors.isEmpty && answer.warnings.contains("stop_on_client_after is 5s"))
    try await server.remove()
  }

  @Test func aNameThatNoNodeHasIsRefused() async throws {
    let server = try await TestServer()
    var request = JobValidateRequest()
    request.job = try Jobfile(job: "constraint {\nattribute = \"${cpu.numcores}\"\noperator = \">\"\nvalue = \"4\"\n}")
      .parsed()
    let answer = server.server.admission.validate(request, namespace: "default")
    #expect(answer.validationErrors.joined().contains("${cpu.numcores}"))
    try await server.remove()
  }
}
