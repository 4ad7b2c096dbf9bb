import Codec
import Glibc
import Linux
import Model
import Synchronization
import TestJobfiles
import TestKit
import Testing

@testable import Lifecycle
@testable import Services
@testable import Workload

/// What a job's `service` blocks become on a node.
@Suite struct ServicePlannerTests {
  private func plan(
    _ service: Service, inTask: Bool = false, canary: Bool = false, change: (inout TaskGroup) -> Void = { _ in }
  ) throws -> [PlannedService] {
    var task = makeTask(script: "")
    if inTask { task.services = [service] }
    let allocation = makeAllocation(tasks: [task]) { job, allocation in
      if !inTask { job.taskGroups[0].services = [service] }
      change(&job.taskGroups[0])
      var port = PortMapping()
      (port.label, port.value, port.hostIP) = ("http", 20_001, "10.1.1.1")
      var held = AllocatedResources()
      held.shared.ports = [port]
      allocation.allocatedResources = held
      var status = AllocDeploymentStatus()
      status.canary = canary
      allocation.deploymentStatus = status
    }
    let values = ["NOMAD_ALLOC_INDEX": "3", "attr.cpu.arch": "amd64"]
    return ServicePlanner(
      plan: try AllocationPlan(allocation), nodeAddress: "10.0.0.1",
      interpolations: ["": Interpolation(values: values), "main": Interpolation(values: values)]
    ).services
  }

  private func service(_ change: (inout Service) -> Void) -> Service {
    var service = Service()
    (service.name, service.portLabel, service.provider, service.addressMode) = ("web", "http", "nomad", "auto")
    change(&service)
    return service
  }

  @Test func everythingIsInterpolatedAndThePortIsTheHosts() throws {
    let made = service {
      $0.name = "${BASE}-${NOMAD_ALLOC_INDEX}"
      $0.tags = ["arch-${attr.cpu.arch}"]
      $0.canaryTags = ["canary"]
      $0.meta = ["a": "${JOB}"]
    }
    let planned = try #require(try plan(made).first)
    #expect(planned.problem == nil && planned.follows == "")
    #expect(planned.offered.name == "job-group-3" && planned.offered.tags == ["arch-amd64"])
    #expect(
      planned.offered.address == "10.1.1.1" && planned.offered.port == 20_001 && planned.offered.meta == ["a": "job"])
    let ofTask = try #require(try plan(made, inTask: true, canary: true).first)
    #expect(ofTask.offered.name == "job-group-main-3" && ofTask.offered.tags == ["canary"] && ofTask.follows == "main")
  }

  @Test func aNumberIsAPortOfTheNodeAndAnAddressIsTakenAsItIs() throws {
    #expect(try plan(service { $0.portLabel = "8080" }).first?.offered.address == "10.0.0.1")
    let fixed = try #require(try plan(service { $0.address = "web.example" }).first?.offered)
    #expect(fixed.address == "web.example" && fixed.port == 20_001)
  }

  @Test func whatCannotBeOfferedIsSaid() throws {
    #expect(try plan(service { $0.portLabel = "admin" }).first?.problem?.contains("no port \"admin\"") == true)
    #expect(try plan(service { $0.name = "${nobody}" }).first?.problem?.contains("would be called") == true)
  }

  @Test func checksHaveDefaultsAndIdsOfTheirOwn() throws {
    var check = ServiceCheck()
    (check.type, check.path, check.interval, check.timeout) = ("http", "/", .seconds(5), .seconds(2))
    var readiness = check
    readiness.onUpdate = "ignore"
    readiness.portLabel = "9000"
    let checks = try #require(try plan(service { $0.checks = [check, readiness] }).first?.checks)
    #expect(checks.map(\.name) == ["service: \"web\" check", "service: \"web\" check"])
    #expect(Set(checks.map(\.id)).count == 2 && checks.allSatisfy { $0.id.utf8.count == 32 })
    #expect(checks.map(\.port) == [20_001, 9000] && checks.map(\.countsForHealth) == [true, false])
  }

  @Test func aPathWithoutItsSlashIsStillAPath() throws {
    var check = ServiceCheck()
    (check.type, check.path) = ("http", "${attr.cpu.arch}@elsewhere.example/")
    let kind = try plan(service { $0.checks = [check] }).first?.checks.first?.kind
    guard case .http(let path, _, _, _, _, _) = kind else {
      Issue.record("\(String(describing: kind))")
      return
    }
    #expect(path == "/amd64@elsewhere.example/")
  }

  /// A task that runs once before the others is over when the allocation's health is asked for.
  @Test func theChecksOfATaskThatEndsDoNotCount() throws {
    var check = ServiceCheck()
    (check.type, check.interval, check.timeout) = ("tcp", .seconds(5), .seconds(2))
    let planned = try plan(service { $0.checks = [check] }, inTask: true) { group in
      var lifecycle = TaskLifecycle()
      lifecycle.hook = "prestart"
      group.tasks[0].lifecycle = lifecycle
    }
    #expect(planned.first?.checks.first?.countsForHealth == false)
  }
}

@Suite struct CheckBoardTests {
  private final class Rig {
    var board = CheckBoard()

    func record(_ outcome: CheckBoard.Outcome, of check: PlannedCheck, now: Moment) -> Bool {
      board.record(outcome, of: check, now: now)
    }

    func follow(_ checks: [PlannedCheck]) -> (ended: [String], begun: [PlannedCheck]) {
      board.follow(checks, allocation: "x", now: CheckBoardTests.begin)
    }
  }

  private static let begin = Moment(wall: Timestamp(nanoseconds: 5), steady: Timestamp(nanoseconds: 5))

  private static func check(_ id: String, restart: Int = 0, counts: Bool = true) -> PlannedCheck {
    var check = PlannedCheck()
    (check.id, check.name, check.restartLimit, check.countsForHealth) = (id, id, restart, counts)
    check.restartGrace = .seconds(10)
    return check
  }

  private static let good = CheckBoard.Outcome(isSuccess: true, output: "ok")
  private static let bad = CheckBoard.Outcome(isSuccess: false, output: "refused")

  @Test func theServersLearnOfEachStatusButNotOfEachOutput() {
    var (board, check) = (CheckBoard(), Self.check("a"))
    check.initialStatus = .passing
    _ = board.follow([check], allocation: "x", now: Self.begin)
    var told: [CheckFinding?] = [board.finding(of: check)]
    for second in 0...600 {
      let now = Moment(wall: Self.begin.wall, steady: Self.begin.steady + .seconds(Int64(second)))
      _ = board.record(CheckBoard.Outcome(isSuccess: second == 600, output: "at \(second)"), of: check, now: now)
      if board.finding(of: check) != told.last { told.append(board.finding(of: check)) }
    }
    #expect(told.first??.status == .pending && told.last??.status == .passing)
    #expect(told.compactMap { $0?.output } == [""] + [0, 2, 6, 14, 30, 62, 126, 254, 510].map { "at \($0)" } + [""])
  }

  @Test(arguments: [
    (404, "\n<html>", "HTTP 404\n<html>"), (500, "no db", "HTTP 500: no db"),
    (503, "nomad: http status 503", "nomad: http status 503"),
    (0, "refused", "refused"),
  ])
  func theServersLearnTheStatusOfAFailingAnswer(code: Int, body: String, told: String) {
    let (rig, check) = (Rig(), Self.check("a"))
    _ = rig.follow([check])
    _ = rig.record(.init(isSuccess: false, statusCode: code, output: body), of: check, now: Self.begin)
    #expect(rig.board.finding(of: check)?.output == told && rig.board.catalogCheck(check).output == told)
    #expect(rig.board.results.map(\.output) == [body])
    _ = rig.record(.init(isSuccess: true, statusCode: 200, output: "ok"), of: check, now: Self.begin)
    #expect(rig.board.catalogCheck(check).output == "ok")
  }

  @Test func healthNeedsEveryCheckOfTheJobAlsoOfServicesThatDoNotRunYet() {
    let rig = Rig()
    #expect(rig.board.isPassing)
    let (a, b, c) = (Self.check("a"), Self.check("b"), Self.check("c", counts: false))
    rig.board.expect([a, b, c])
    #expect(!rig.board.isPassing)
    #expect(rig.follow([a, c]).begun == [a, c])
    #expect(rig.board.results.map(\.status) == ["pending", "pending"])
    #expect(!rig.record(Self.good, of: a, now: Self.begin) && !rig.board.isPassing)
    #expect(rig.follow([a, b, c]).begun == [b])
    _ = rig.record(Self.good, of: b, now: Self.begin)
    #expect(rig.board.isPassing && rig.board.results.map(\.status) == ["success", "success", "pending"])
    _ = rig.record(Self.bad, of: a, now: Self.begin)
    #expect(!rig.board.isPassing)
    // An answer that comes after the service has ended is nobody's.
    #expect(rig.follow([b, c]).ended == ["a"])
    _ = rig.record(Self.good, of: a, now: Self.begin)
    #expect(!rig.board.isPassing && rig.board.results.map(\.id) == ["b", "c"])
  }

  private func statuses(of check: PlannedCheck, after outcomes: [CheckStatus], in rig: Rig = Rig()) -> [String] {
    _ = rig.follow([check])
    return outcomes.map { outcome in
      _ = rig.record(CheckBoard.Outcome(status: outcome, output: "said"), of: check, now: Self.begin)
      return rig.board.catalogCheck(check).status
    }
  }

  @Test func thresholdsDelayAChangeOfStatus() {
    var check = Self.check("a")
    (check.successesBeforePassing, check.failuresBeforeWarning, check.failuresBeforeCritical) = (2, 2, 3)
    #expect(
      statuses(of: check, after: [.passing, .critical, .passing, .passing, .critical, .critical, .critical])
        == ["critical", "critical", "critical", "passing", "passing", "warning", "critical"])
    check.initialStatus = .passing
    #expect(statuses(of: check, after: [.critical, .passing, .critical]) == ["passing", "passing", "passing"])
  }

  @Test(arguments: [false, true]) func aWarningCountsAsAFailureUnlessItIsIgnored(_ ignores: Bool) {
    let rig = Rig()
    var check = Self.check("a", restart: 1)
    (check.isHealthyWithWarning, check.restartIgnoresWarnings) = (ignores, ignores)
    rig.board.expect([check])
    _ = rig.follow([check])
    let restarts = rig.record(.init(status: .warning, output: ""), of: check, now: Self.begin + .seconds(10))
    #expect(restarts == !ignores && rig.board.isPassing == ignores)
  }

  @Test func theNextAgentGoesOnFromTheLastStatusButARestartedTaskDoesNot() {
    var check = Self.check("a")
    (check.isConsul, check.successesBeforePassing) = (true, 2)
    let (first, next) = (Rig(), Rig())
    #expect(statuses(of: check, after: [.passing, .passing], in: first).last == "passing")
    next.board.inherited = first.board.bequest
    _ = next.follow([check])
    #expect(next.board.catalogCheck(check) == first.board.catalogCheck(check))
    _ = next.follow([])
    #expect(next.board.catalogCheck(check).status == "critical")
    #expect(statuses(of: check, after: [.passing], in: next) == ["critical"])
  }

  @Test func aRestartNeedsFailuresInARowAfterTheGrace() {
    let rig = Rig()
    let check = Self.check("a", restart: 2)
    _ = rig.follow([check])
    var now = Self.begin + .seconds(9)
    #expect(!rig.record(Self.bad, of: check, now: now), "within the grace")
    now = now + .seconds(1)
    #expect(!rig.record(Self.bad, of: check, now: now))
    #expect(!rig.record(Self.good, of: check, now: now))
    #expect(!rig.record(Self.bad, of: check, now: now))
    #expect(rig.record(Self.bad, of: check, now: now))
    #expect(!rig.record(Self.bad, of: check, now: now), "the grace begins anew")
  }
}

/// Servers that do what none should do.
@Suite(.timeLimit(.minutes(2))) struct ServiceProbeTests {
  /// Takes connections on a port of its own and lets `serve` write to each, on a thread.
  private final class BadServer: Sendable {
    let port: Int
    /// Nil once it was stopped.
    private let listener: Mutex<Int32?>

    init(_ serve: @escaping @Sendable (Int32) -> Void) throws {
      let socket = try ListeningSocket()
      let listener = socket.descriptor
      port = Int(socket.port)
      self.listener = Mutex(listener)
      try DetachedThread.start {
        while true {
          let connection = accept(listener, nil, nil)
          if connection < 0 {
            close(listener)
            return
          }
          try? DetachedThread.start {
            serve(connection)
            close(connection)
          }
        }
      }
    }

    /// Nobody gets through any more; the thread in accept(2) wakes up and closes the socket.
    func stop() {
      listener.withLock { listener in
        if let number = listener.take() { shutdown(number, Int32(SHUT_RDWR)) }
      }
    }
  }

  /// False when the other side is gone.
  private static func write(_ connection: Int32, _ text: String) -> Bool {
    let bytes = Array(text.utf8)
    return send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count
  }

  private static func readRequest(_ connection: Int32) -> String {
    var bytes = [UInt8](repeating: 0, count: 4096)
    let count = recv(connection, &bytes, bytes.count, 0)
    return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
  }

  private func check(
    _ port: Int, path: String? = "/", method: String = "GET", body: String = "", timeout: Nanoseconds = .seconds(30)
  ) -> PlannedCheck {
    var check = PlannedCheck()
    (check.address, check.port, check.timeout) = ("127.0.0.1", port, timeout)
    if let path {
      check.kind = .http(
        path: path, method: method, header: ["X-A": ["b", "c"]], body: body, isTLS: false, skipsVerify: false)
    }
    return check
  }

  @Test func theRequestIsWhatTheJobSays() async throws {
    let seen = Mutex("")
    let server = try BadServer { connection in
      let request = Self.readRequest(connection)
      seen.withLock { $0 = request }
      _ = Self.write(connection, "HTTP/1.1 204 No Content\r\n\r\n")
    }
    defer { server.stop() }
    let outcome = await ServiceProbe().ask(check(server.port, path: "/healthz?a=1", method: "POST", body: "{}"))
    #expect(outcome == CheckBoard.Outcome(isSuccess: true, statusCode: 204, output: "nomad: http ok"))
    let request = seen.withLock { $0 }
    #expect(request.hasPrefix("POST /healthz?a=1 HTTP/1.1\r\n") && request.hasSuffix("\r\n\r\n{}"), "\(request)")
    #expect(request.contains("X-A: b\r\nX-A: c\r\n"), "\(request)")
  }

  @Test func aFailureShowsStatusAndAnswer() async throws {
    let server = try BadServer { connection in
      let isRedirected = Self.readRequest(connection).hasPrefix("GET /old")
      let head = isRedirected ? "302 Found\r\nLocation: /new" : "503 Service Unavailable"
      _ = Self.write(connection, "HTTP/1.1 \(head)\r\nContent-Length: 7\r\n\r\nno leak")
    }
    defer { server.stop() }
    let probe = ServiceProbe()
    #expect(await probe.ask(check(server.port)) == .init(isSuccess: false, statusCode: 503, output: "no leak"))
    #expect(await probe.ask(check(server.port, path: "/old")).statusCode == 503, "the redirect leads to the failure")
    #expect(await probe.ask(check(server.port, path: nil)) == .init(isSuccess: true, output: "nomad: tcp ok"))
    server.stop()
    let refused = await probe.ask(check(server.port, path: nil))
    #expect(!refused.isSuccess && refused.output.hasPrefix("nomad: TCP connection to 127.0.0.1:"), "\(refused)")
  }

  @Test func redirectsAreFollowedAndAStatusBelow400Passes() async throws {
    let server = try BadServer { connection in
      let heads = [
        "GET /old ": "302 Found\r\nLocation: /new", "POST /old ": "302 Found\r\nLocation: /new", "GET /new ": "200 OK",
        "PUT /old ": "303 See Other\r\nLocation: new", "GET /secure ": "308 Permanent Redirect\r\nLocation: /other",
        "GET /loop ": "301 Moved\r\nLocation: /loop",
        "GET /cached ": "304 Not Modified",
      ]
      let request = Self.readRequest(connection)
      let head = heads.first { request.hasPrefix($0.key) }?.value ?? "400 Bad Request"
      _ = Self.write(connection, "HTTP/1.1 \(head)\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
    }
    defer { server.stop() }
    let probe = ServiceProbe()
    for method in ["GET", "POST", "PUT"] {
      let outcome = await probe.ask(check(server.port, path: "/old", method: method))
      #expect(outcome == .init(isSuccess: true, statusCode: 200, output: "nomad: http ok"), "\(method)")
    }
    for path in ["/cached", "/secure"] { #expect(await probe.ask(check(server.port, path: path)).isSuccess, "\(path)") }
    #expect(await !probe.ask(check(server.port, path: "/other")).isSuccess)
    let loop = await probe.ask(check(server.port, path: "/loop"))
    #expect(!loop.isSuccess && loop.output.contains("redirected more than 10 times"), "\(loop)")
  }

  @Test func providerConsulPassesOnly2xxAndWarnsOn429() async throws {
    let server = try BadServer { connection in
      let heads = [
        "POST /moved ": "307 Moved\r\nLocation: /busy", "POST /busy ": "429 Busy", "POST /cached ": "304 Not Modified",
        "POST / ": "204 No Content",
      ]
      let request = Self.readRequest(connection)
      let head = heads.first { request.hasPrefix($0.key) }?.value ?? "400 Bad Request"
      _ = Self.write(connection, "HTTP/1.1 \(head)\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
    }
    defer { server.stop() }
    for (path, status) in [("/", CheckStatus.passing), ("/moved", .warning), ("/cached", .critical)] {
      var check = check(server.port, path: path, method: "POST")
      check.isConsul = true
      #expect(await ServiceProbe().ask(check).status == status, "\(path)")
    }
  }

  @Test func theTLSServerNameIsSentInTheHandshake() async throws {
    let hello = Mutex("")
    let server = try BadServer { connection in
      let bytes = Self.readRequest(connection)
      hello.withLock { $0 = bytes }
    }
    defer { server.stop() }
    var check = check(server.port)
    check.kind = .http(path: "/", method: "GET", header: [:], body: "", isTLS: true, skipsVerify: false)
    check.tlsServerName = "web.test"
    _ = await ServiceProbe().ask(check)
    #expect(hello.withLock { $0 }.contains("web.test"))
  }

  @Test func anAnswerThatBreaksOffHasSaidHowTheServiceDoes() async throws {
    let server = try BadServer { connection in
      _ = Self.readRequest(connection)
      _ = Self.write(connection, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nshort")
    }
    defer { server.stop() }
    #expect(await ServiceProbe().ask(check(server.port)).isSuccess)
  }

  /// Nothing, a byte now and then, a body without an end, headers without an end: the answer is there in time and small.
  @Test(arguments: ["silent", "dripping", "endless", "headers"]) func aServerThatMisbehavesHarmsNobody(
    _ kind: String
  ) async throws {
    let server = try BadServer { connection in
      _ = Self.readRequest(connection)
      if kind == "dripping" || kind == "endless" { _ = Self.write(connection, "HTTP/1.1 200 OK\r\n\r\n") }
      if kind == "headers" { _ = Self.write(connection, "HTTP/1.1 200 OK\r\n") }
      let flood = kind == "headers" ? String(repeating: "X-Flood: aaaaaaaaaaaaaaaaaaaaaaaa\r\n", count: 1000) : nil
      let text = flood ?? String(repeating: "x", count: kind == "endless" ? 65536 : 1)
      while true {
        if kind == "silent" { break }
        if !Self.write(connection, text) { return }
        // The misbehaviour itself: a byte now and then.
        if kind == "dripping" { usleep(50_000) }
      }
      _ = Self.readRequest(connection)
    }
    defer { server.stop() }
    let started = ContinuousClock.now
    // What is endless is taken at its word before the time is up.
    let timeout = Nanoseconds.milliseconds(kind == "endless" ? 30_000 : 500)
    let outcome = await ServiceProbe().ask(check(server.port, timeout: timeout))
    #expect(ContinuousClock.now - started < .seconds(20))
    #expect(outcome.isSuccess == (kind == "endless"), "\(outcome)")
    #expect(outcome.output.utf8.count <= 2048)
  }
}
