import Codec
import ConsulAPI
import Model
import TemplateEngine
import Testing

@testable import Lifecycle
@testable import Services
@testable import Templates
@testable import Workload

private func moment(_ seconds: Int64) -> Moment {
  Moment(wall: Timestamp(nanoseconds: 0), steady: Timestamp(nanoseconds: 0)) + .seconds(seconds)
}

/// The arguments of Consul's template functions.
@Suite struct ConsulCallTests {
  private func call(_ function: ByteString, _ arguments: String...) throws -> ConsulCall? {
    try ConsulCall(TemplateDependency(function, arguments.map { ByteString($0) }))
  }

  @Test func aServiceIsTakenApart() throws {
    let parsed = try #require(try call("service", "v1.2.web@east~_agent|passing, warning"))
    #expect(parsed.query.subject == .service("web") && parsed.tag == "v1.2")
    #expect(
      parsed.query.datacenter == "east" && parsed.query.near == "_agent" && parsed.states == ["passing", "warning"])
  }

  @Test func callsThatNeedTheSameAnswerMakeTheSameQuery() throws {
    #expect(try call("key", "/a")?.query == call("keyExists", "a")?.query)
    #expect(try call("ls", "a")?.query == call("safeTree", "a")?.query)
    #expect(try call("service", "blue.web")?.query == call("service", "web", "any")?.query)
    #expect(try call("nomadVar", "a") == nil)
  }

  @Test(arguments: [
    ("key", "../acl/tokens"), ("tree", "a/./b"), ("key", "/"), ("key", "a@"), ("service", "web|well"),
    ("service", ".web"),
    ("service", "a/b"), ("services", "web"), ("node", ".."), ("nodes", "@a?b"),
  ])
  func badArgumentsAreRefused(_ function: String, _ argument: String) {
    #expect(throws: ClientError.self) { try call(ByteString(function), argument) }
  }

  @Test func safeFormsWaitForAKeyAndMaintenanceIsNotPassing() throws {
    #expect(try ConsulAnswer().value(of: TemplateDependency("safeLs", ["a"])) == nil)
    #expect(try ConsulAnswer().value(of: TemplateDependency("ls", ["a"]))?.isTrue == false)
    var (answer, instance, check) = (ConsulAnswer(), ConsulInstance(), ConsulCheck())
    (check.checkID, check.status) = ("_node_maintenance", "critical")
    instance.checks = [check]
    answer.instances = [instance]
    for (filter, isFound) in [("", false), ("|critical", false), ("|maintenance", true)] {
      #expect(try answer.value(of: TemplateDependency("service", [ByteString("web" + filter)]))?.isTrue == isFound)
    }
  }
}

/// What follows from the states that Consul reports.
@Suite struct ExternalChecksTests {
  private var checks = ExternalChecks()

  init() {
    var check = PlannedCheck()
    (check.restartLimit, check.restartGrace, check.interval) = (3, .seconds(5), .seconds(10))
    checks.follow([("id", check)], running: ["id"], now: moment(0))
  }

  /// - Parameter status: nil for an outage.
  private mutating func restarts(_ status: String?, at seconds: Int64, output: String = "said") -> Bool {
    var (observation, check) = (ConsulObservation(), ConsulCheck())
    (check.status, check.output) = (status ?? "", output)
    observation.checks = ["id": check]
    observation.outage = status == nil ? "away" : nil
    return !checks.record(observation, of: ["id"], now: moment(seconds)).isEmpty
  }

  @Test mutating func failuresCountAfterTheGraceAndOnlyInARow() {
    let states: [(String, Int64)] = [
      ("critical", 1), ("critical", 6), ("passing", 20), ("warning", 21), ("critical", 40), ("critical", 41),
    ]
    let results = states.map { restarts($0, at: $1) }
    #expect(results == [false, false, false, false, false, true])
  }

  @Test mutating func anOutageKeepsTheHealthAndRestartsNothing() {
    _ = restarts("passing", at: 6)
    let duringOutage = restarts(nil, at: 100)
    #expect(!duringOutage && checks.isPassing)
    let results = [restarts("critical", at: 101), restarts("critical", at: 121), restarts("critical", at: 130)]
    #expect(results == [false, false, false] && !checks.isPassing)
  }

  @Test mutating func aStatusOutlastsARestartOfItsTask() {
    _ = restarts("passing", at: 6)
    checks.follow([("id", PlannedCheck())], running: [], now: moment(7))
    #expect(!checks.isPassing)
    checks.follow([("id", PlannedCheck())], running: ["id"], now: moment(8))
    #expect(checks.isPassing)
  }

  @Test mutating func aCheckThatHasNotRunHasNotFailed() {
    let results = [restarts("critical", at: 10, output: ""), restarts("critical", at: 100, output: "")]
    #expect(results == [false, false])
  }
}

@Suite struct StalenessNotesTests {
  @Test func anOutageIsToldOnceAndAShortOneNever() {
    var notes = StalenessNotes()
    let outage = FollowedQuery.Outage(system: "Consul", since: moment(60), message: "refused")
    let counts = [([outage], 61), ([], 62), ([outage, outage], 63), ([outage], 64), ([], 65), ([], 66)].map {
      notes.notes(for: $0, now: moment($1)).count
    }
    #expect(counts == [0, 0, 1, 0, 1, 0])
  }
}

@Suite struct ConsulIntentionTests {
  private func allows(_ members: String) throws -> Bool? {
    ConsulIntention(try JSON.decode(JSONValue.self, from: Array(#"{"SourceName": "web", \#(members)}"#.utf8)))?.allows
  }

  @Test func aConditionThatTheProxyCannotCheckDenies() throws {
    #expect(try allows(#""Action": "allow", "JWT": null, "Permissions": []"#) == true)
    #expect(try allows(#""Action": "allow", "JWT": {"Providers": [{"Name": "login"}]}"#) == false)
    #expect(try allows(#""Permissions": [{"Action": "allow"}]"#) == false)
    #expect(try allows(#""Action": "deny", "SourceSamenessGroup": "all""#) == false)
    #expect(try allows(#""Action": "allow", "SourceSamenessGroup": "all""#) == nil)
  }
}
