import ACL
import Model
import Testing

@Suite struct RightsTests {
  private func rights(_ texts: String..., workload: Workload? = nil) throws -> Rights {
    Rights(try texts.enumerated().map { ("p\($0.offset)", try Policy(parsing: $0.element)) }, workload: workload)
  }

  @Test func theExactRuleDecidesAndElseTheClosestGlob() throws {
    let rights = try rights(
      #"namespace "*" { policy = "write" } namespace "prod-*" { policy = "read" } namespace "prod-db" {}"#)
    #expect(rights.allows(.submitJob, on: "dev") && !rights.allows(.submitJob, on: "prod-web"))
    #expect(rights.allows(.readJob, on: "prod-web") && !rights.allows(.readJob, on: "prod-db"))
    #expect(rights.knows(.namespace, "prod-web") && !rights.knows(.namespace, "prod-db"))
    #expect(!rights.allows(.allocNodeExec, on: "dev") && !rights.allows(.variableRead, on: "dev", path: "a"))
    #expect(
      rights.decision(on: .submitJob, name: "prod-web").reason
        == #"the rule namespace "prod-*" of policy "p0" does not grant submit-job"#)
  }

  @Test func rulesForOneNameAddUpAndDenyWinsInAnyOrder() throws {
    let (logs, read) = (#"namespace "a" { capabilities = ["read-logs"] }"#, #"namespace "a" { policy = "read" }"#)
    let deny = #"namespace "a" { capabilities = ["read-job", "deny"] } node { policy = "deny" }"#
    let both = try rights(logs, read)
    #expect(both.allows(.readLogs, on: "a") && both.allows(.readJob, on: "a"))
    #expect(both.decision(on: .readJob, name: "a").policies == ["p1"])
    for denied in [try rights(deny, read, #"node { policy = "write" }"#), try rights(read, deny)] {
      #expect(!Capability.allCases.contains { denied.allows($0, on: "a") || denied.allowsAnywhere($0) })
    }
    #expect(try rights(read, deny).decision(on: .readJob, name: "a").policies == ["p1"])
  }

  @Test func ofEquallyCloseGlobsTheLastInByteOrderDecides() throws {
    let (first, last) = (#"namespace "*od" { policy = "write" }"#, #"namespace "pr*" { policy = "read" }"#)
    for rights in [try rights(first, last), try rights(last, first)] {
      #expect(rights.decision(on: .submitJob, name: "prod").rule == #"namespace "pr*""#)
    }
  }

  @Test func namesAreBytes() throws {
    let rights = try rights(#"namespace "K" { policy = "read" }"#)
    #expect(rights.allows(.readJob, on: "K") && !rights.allows(.readJob, on: "\u{212A}"))
  }

  /// Advisories: CVE-2023-1296.
  @Test func aWorkloadReadsItsOwnVariablesUnlessARuleNamesThem() throws {
    var workload = Workload()
    (workload.namespace, workload.jobID, workload.group, workload.task) = ("a", "j", "g", "t")
    let plain = try rights(workload: workload)
    for path in ["nomad/jobs", "nomad/jobs/j", "nomad/jobs/j/g", "nomad/jobs/j/g/t"] {
      #expect(plain.allows(.variableRead, on: "a", path: path))
      #expect(!plain.allows(.variableWrite, on: "a", path: path) && !plain.allows(.variableRead, on: "b", path: path))
    }
    for path in ["nomad", "nomad/jobs/j2", "nomad/jobs/j/g/other", "nomad/jobs/j/g/t/more"] {
      #expect(!plain.allows(.variableRead, on: "a", path: path))
    }
    #expect(plain.allows(.readServices, on: "a") && !plain.allows(.readJob, on: "a"))
    let attached = try rights(
      #"namespace "a" { variables { path "nomad/jobs/j" { capabilities = ["deny"] } path "db/*" { capabilities = ["read"] } } }"#,
      workload: workload)
    #expect(!attached.allows(.variableRead, on: "a", path: "nomad/jobs/j"))
    #expect(attached.allows(.variableRead, on: "a", path: "db/x"))
  }
}
