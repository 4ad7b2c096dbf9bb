import Codec
import HTTP
import Testing

/// Multiregion jobs in `TwoRegions`. Their health is set by hand, so a test decides when a region is done.
extension TwoRegions {
  /// A job that goes to east first, with one allocation there and two in west.
  func file(_ name: String, version: Int, onFailure: String = "") throws -> String {
    let multiregion = """
      meta { side = "none" }
      multiregion {
        strategy {
          max_parallel = 1
          on_failure   = "\(onFailure)"
        }
        region "east" {}
        region "west" {
          count = 2
          meta { side = "left" }
        }
      }
      """
    let group = "count = 0\nupdate {\n health_check = \"manual\"\n auto_revert = true\n max_parallel = 2\n}"
    let job = shellJob(name, script: "exec sleep 100\(version)", group: group, memory: 16)
    return try scratch.write("\(name).nomad.hcl", job.replacing("type = ", with: "\(multiregion)\ntype = "))
  }

  func submit(_ name: String, version: Int, onFailure: String = "") async throws {
    try await west.atClient.succeeds("job", "run", "-detach", try file(name, version: version, onFailure: onFailure))
  }

  /// The region's deployment in the job's newest rollout, and so not one that goes back to an earlier version.
  private func deployment(_ job: String, in region: Region) async throws -> JSONValue? {
    try await region.atClient.get("/v1/job/\(job)/deployments").arrayValue?.first { $0["IsMultiregion"] == true }
  }

  func wait(for job: String, east first: String, west second: String) async throws {
    var seen: [JSONValue?] = []
    try await until("\(job) is \(first) in east and \(second) in west", orSay: { "\(seen)" }) {
      seen = [try? await deployment(job, in: east), try? await deployment(job, in: west)]
      return seen.map { $0?["Status"]?.stringValue } == [first, second]
    }
  }

  /// Sets the health of all allocations of the region's deployment.
  func judge(_ job: String, in region: Region, healthy: Bool) async throws {
    let id = try #require(try await deployment(job, in: region)?["ID"]?.stringValue)
    let all =
      try await region.atClient.get("/v1/deployment/allocations/\(id)").arrayValue?.compactMap { $0["ID"] } ?? []
    let body: JSONObject = [healthy ? "HealthyAllocationIDs" : "UnhealthyAllocationIDs": .array(all)]
    let answer = try await region.atClient.request(
      .post, "/v1/deployment/allocation-health/\(id)", body: JSON.text(body))
    try #require(!all.isEmpty && answer.status == .ok, "\(answer)")
  }

  private func complete(_ job: String) async throws {
    try await wait(for: job, east: "running", west: "pending")
    try await judge(job, in: east, healthy: true)
    try await wait(for: job, east: "blocked", west: "running")
    try await judge(job, in: west, healthy: true)
    try await wait(for: job, east: "successful", west: "successful")
  }

  private func allocations(_ job: String, in region: Region) async throws -> Set<String> {
    let all = try await region.atClient.get("/v1/job/\(job)/allocations").arrayValue ?? []
    return Set(all.filter { $0["DesiredStatus"] == "run" }.compactMap { $0["ID"]?.stringValue })
  }

  /// Expects each region's own count and metadata, and that the job's script has this version.
  private func expect(_ job: String, east first: Int, west second: Int) async throws {
    for (region, version, count, side) in [(east, first, 1, "none"), (west, second, 2, "left")] {
      let stored = try await region.atClient.get("/v1/job/\(job)")
      #expect(stored["Region"]?.stringValue == region.name && stored["Meta"]?["side"]?.stringValue == side)
      #expect(stored["TaskGroups"]?.arrayValue?.first?["Count"]?.intValue == Int64(count), "\(region.name)")
      #expect(JSON.text(stored).contains("sleep 100\(version)"), "\(region.name)")
    }
  }

  /// Validation reports what only the other region would refuse.
  func checkValidation() async throws {
    try await east.atClient.succeeds("job", "validate", try file("kind", version: 1))
    let batch = shellJob("kind", type: "batch", script: "true", group: "count = 0")
    try await west.atClient.succeeds("job", "run", "-detach", try scratch.write("batch.nomad.hcl", batch))
    let refused = try await east.atClient.run(["job", "validate", try file("kind", version: 1)])
    #expect(refused.code == 1 && refused.errors.contains("can't change the type"), "\(refused)")
    try await west.atClient.succeeds("job", "stop", "-detach", "-purge", "kind")
  }

  func checkRollout() async throws {
    let plan = try await west.atClient.run(["job", "plan", try file("api", version: 1)])
    #expect(plan.code == 1 && plan.output.contains("(1 create)") && plan.output.contains("(2 create)"), "\(plan)")
    try await submit("api", version: 1)
    try await wait(for: "api", east: "running", west: "pending")
    #expect(try await allocations("api", in: west).isEmpty)
    try await complete("api")
    try await expect("api", east: 1, west: 1)
    // The same job again changes nothing.
    try await east.atClient.succeeds("job", "run", try file("api", version: 1))
    #expect(try await west.admin.get("/v1/job/api")["Version"] == 0)

    // By default a failure leaves the regions before it blocked, for an operator to decide.
    try await submit("api", version: 2)
    try await wait(for: "api", east: "running", west: "pending")
    try await judge("api", in: east, healthy: true)
    try await wait(for: "api", east: "blocked", west: "running")
    try await judge("api", in: west, healthy: false)
    let id = try #require(try await deployment("api", in: east)?["ID"]?.stringValue)
    let followed = try await east.atClient.run(["deployment", "status", "-monitor", id])
    #expect(followed.code == 1 && followed.output.contains(#"did not succeed in region "west""#), "\(followed)")
    let status = try await east.atClient.succeeds("deployment", "status", id).split(separator: "\n")
    #expect(status.contains { $0.hasPrefix("west") && $0.hasSuffix("failed") }, "\(status)")
    try await west.atClient.succeeds("deployment", "unblock", "-region", "east", id)
    try await wait(for: "api", east: "successful", west: "failed")
    try await expect("api", east: 2, west: 1)
    #expect(try await east.atClient.run(["deployment", "unblock", id]).code == 1)
  }

  func checkFailingRollouts() async throws {
    try await submit("db", version: 1)
    try await complete("db")
    // A region that fails before its turn never touches its allocations.
    let before = try await allocations("db", in: west)
    try await submit("db", version: 2)
    try await wait(for: "db", east: "running", west: "pending")
    try await judge("db", in: east, healthy: false)
    try await wait(for: "db", east: "failed", west: "failed")
    try await expect("db", east: 1, west: 1)
    #expect(try await allocations("db", in: west) == before)

    try await submit("db", version: 3, onFailure: "fail_all")
    try await wait(for: "db", east: "running", west: "pending")
    try await judge("db", in: east, healthy: true)
    try await wait(for: "db", east: "blocked", west: "running")
    try await judge("db", in: west, healthy: false)
    try await wait(for: "db", east: "failed", west: "failed")
    try await expect("db", east: 1, west: 1)

    try await submit("db", version: 4, onFailure: "fail_local")
    try await wait(for: "db", east: "running", west: "pending")
    try await judge("db", in: east, healthy: false)
    try await wait(for: "db", east: "failed", west: "running")
    try await judge("db", in: west, healthy: true)
    try await wait(for: "db", east: "failed", west: "blocked")
    try await expect("db", east: 1, west: 4)

    // A copy that is registered again does not bring its region's count and metadata to the other.
    try await west.atClient.succeeds("job", "revert", "-detach", "db", "0")
    try await complete("db")
    try await expect("db", east: 1, west: 1)
    try await west.atClient.succeeds("job", "stop", "-global", "db")
    for region in [east, west] { #expect(try await region.atClient.get("/v1/job/db")["Stop"] == true) }
    try await west.atClient.succeeds("job", "start", "-detach", "db")
    try await complete("db")
    try await expect("db", east: 1, west: 1)
    try await west.atClient.succeeds("job", "stop", "db")
    #expect(try await east.atClient.get("/v1/job/db")["Stop"] == false)

    // A token that one region does not know registers the job nowhere.
    let made = try await east.admin.succeeds("acl", "token", "create", "-type", "management", "-t", "{{.SecretID}}")
    let local = Operator(agent: east.client, token: made.filter { !$0.isWhitespace })
    let refused = try await local.run(["job", "run", try file("denied", version: 1)])
    #expect(refused.code == 1 && refused.errors.contains(#"region "west": Permission denied"#), "\(refused)")
    #expect(try await east.admin.request(.get, "/v1/job/denied").status == .notFound)
  }
}
