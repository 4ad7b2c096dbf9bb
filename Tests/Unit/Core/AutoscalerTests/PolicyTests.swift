import Codec
import Model
import Scheduler
import TestJobfiles
import Testing

@testable import Autoscaler

struct ScalingPolicyReadingTests {
  private static let whole = poolFile(
    "cooldown = \"2m\"\nevaluation_interval = \"1m\"\non_check_error = \"fail\"\n"
      + check("target-value", "target = \"70\"", more: "query_window = \"5m\"\ngroup = \"g\"\non_error = \"ignore\"")
      + "check \"b\" {\nquery = \"percentage-allocated_memory\"\nstrategy \"pass-through\" {}\n}",
    target: "dry-run = \"true\"\nnode_drain_deadline = \"5m\"\nnode_purge = true\nzone = 3")

  @Test func aFileIsRead() throws {
    let policy = try #require(try policies(Self.whole).first)
    #expect(policy.limits == 1...20 && policy.cooldown == .minutes(2) && policy.evaluationInterval == .minutes(1))
    #expect(policy.isDryRun && policy.checks.map(\.isRequired) == [false, true])
    #expect(policy.checks[0].window == .minutes(5) && policy.checks[0].group == "g")
    #expect(policy.checks[1].query == .allocated(AllocatedQuery(resource: .memory, filter: NodeFilter(nodeClass: "a"))))
    guard case .pool(let pool) = policy.target else { throw AutoscalerError("not a pool") }
    #expect(pool.drainDeadline == .minutes(5) && pool.purgesNodes && pool.options["zone"] == "3")
  }

  @Test func jsonMeansTheSame() throws {
    let json = """
      {"scaling": {"pool": {"min": 1, "max": 20, "policy": {
        "check": {"c": {"source": "prometheus", "query": "q", "strategy": {"target-value": {"target": 70}}}},
        "target": {"cloud": {"node_class": "a"}}}}}}
      """
    #expect(try policies(json, name: "p.json") == policies(poolFile(check("target-value", "target = 70"))))
  }

  @Test func aCheckNeedsNoLabelAndAFixedValueNoQuery() throws {
    let job = try scaledJob("check {\nstrategy \"fixed-value\" {\nvalue = 3\n}\n}").parsed()
    #expect(Policy.policies(of: job, settings).first?.checks.map(\.strategy) == [.fixedValue(3)])
  }

  @Test(arguments: [
    (poolFile("cooldwon = \"1m\""), "no option \"cooldwon\""), (poolFile("cooldown = 60"), "must be a duration"),
    (poolFile("cooldown = \"-1s\""), "must be a duration"), (poolFile("", limits: "min = 3\nmax = 2"), "more than max"),
    (poolFile("", limits: "max = 9223372036854775807"), "whole number"), (poolFile("", limits: "min = 1"), "\"max\""),
    (poolFile(check("target-value")), "target is required"), (poolFile(check("app-sizing-max")), "one strategy block"),
    (poolFile(check("target-value", "target = \"NaN\"")), "must be a number"),
    (poolFile(check("threshold", "lower_bound = 1\ndelta = 1\nvalue = 2")), "exactly one of"),
    (poolFile(check("threshold", "lower_bound = 2\nupper_bound = 1\ndelta = 1")), "less than upper_bound"),
    (poolFile(check("pass-through") + check("pass-through")), "two checks"),
    (
      poolFile("check \"c\" {\nsource = \"datadog\"\nquery = \"q\"\nstrategy \"pass-through\" {}\n}"), "apm \"datadog\""
    ),
    (poolFile("check \"c\" {\nquery = \"avg_cpu\"\nstrategy \"pass-through\" {}\n}"), "percentage-allocated_cpu"),
    (poolFile("", target: "node_selector_strategy = \"any\""), "least_busy"),
    (poolFile("") + poolFile(""), "same name"),
    ("scaling \"a\" {\nmax = 1\n}", "one target block"), ("scaling \"a\" {", "p.hcl"),
    ("scaling \"a\" {\nmax = 1\npolicy {\ntarget \"aws-asg\" {\naws_asg_name = \"g\"\n}\n}\n}", "node_class"),
  ]) func aMistakeIsNamed(text: String, expected: String) {
    let error = #expect(throws: AutoscalerError.self) { try policies(text) }
    #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
  }

  @Test(arguments: [
    "target \"cloud\" {\nnode_class = \"a\"\n}\n" + check("pass-through"),
    "target \"nomad-target\" {\nJob = \"other\"\n}\n" + check("pass-through"),
    "check \"c\" {\nquery = \"taskgroup_avg_cpu/web/a@secret\"\nstrategy \"pass-through\" {}\n}",
  ]) func aJobReachesNothingButItsOwn(policy: String) throws {
    #expect(Policy.warnings(about: try scaledJob(policy).parsed(), settings).first?.contains("a job can only") == true)
  }

  @Test func aDisabledPolicyIsNotRead() throws {
    #expect(try policies(poolFile("unknown = 1", limits: "enabled = false\nmax = 1")).isEmpty)
  }

  @Test func limitsAloneAreNoPolicy() throws {
    #expect(Policy.policies(of: try scaledJob("anything = 1").parsed(), settings).isEmpty)
  }

  @Test func damagedInputIsReadOrRefused() {
    var random = RandomBits(seed: 7)
    func damaged(_ text: String) -> [UInt8] {
      var bytes = Array(text.utf8)
      for _ in 0..<Int.random(in: 1...3, using: &random) {
        bytes[Int.random(in: bytes.indices, using: &random)] =
          "09-.e\"{}[]/_\n ".utf8.randomElement(using: &random) ?? 0
      }
      return bytes
    }
    let accepted = (0..<500).count { _ in (try? Policy.policies(inFiles: [("p", damaged(Self.whole))], settings)) != nil
    }
    #expect((1..<500).contains(accepted))
    let query = PrometheusQuery(source: "p", text: "q", window: .minutes(1), offset: .zero)
    let answer =
      #"{"status":"success","data":{"resultType":"matrix","result":[{"values":[[1000,"1e10"],[1001,"25"]]}]}}"#
    let readings = (0..<1000).map { _ in query.reading(status: 200, body: damaged(answer), at: .zeroValue) }
    #expect(Set(readings.map { if case .values = $0 { true } else { false } }).count == 2)
  }
}
