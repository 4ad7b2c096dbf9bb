import Codec
import HTTP
import Linux
import Testing

/// `serai apply` with files that name regions.
@Suite(.timeLimit(.minutes(10))) struct RegionalApplyTests {
  /// It is never launched, so it needs no client.
  private static func job(_ name: String, region: String?) -> String {
    """
    job "\(name)" {
      \(region.map { "region = \"\($0)\"" } ?? "")
      type = "batch"
      parameterized {}
      group "g" {
        task "t" {
          driver = "exec"
          config { command = "true" }
        }
      }
    }
    """
  }

  @Test func jobsOfOneNameArePrunedOnlyWhenTheNameIsGone() async throws {
    try await Scratch.with { scratch in
      let east = try Agent(scratch, .server, label: "east", settings: "region = \"east\"")
      let join = "server_join {\n retry_join = [\"\(east.serfAddress)\"]\n retry_interval = \"200ms\"\n}"
      let west = try Agent(scratch, .server, label: "west", settings: "region = \"west\"", serverSettings: join)
      try await east.start()
      try await west.start()
      try await until("east reaches west") { try await east.request(.get, "/v1/jobs?region=west").status == .ok }

      /// Applies a folder that has the job `web` in these regions, and returns the regions in which `web` then runs.
      func apply(_ folder: String, _ regions: [String?]) async throws -> [String] {
        try Files.makeDirectories("\(scratch.folder)/\(folder)")
        for place in 0..<2 {
          let text = place < regions.count ? Self.job("web", region: regions[place]) : #"{"port": 80}"#
          try scratch.write("\(folder)/\(place).hcl", text)
        }
        try scratch.write("\(folder)/own.hcl", Self.job(folder, region: nil))
        try await east.succeeds("apply", "-prune", "\(scratch.folder)/\(folder)")
        try await east.succeeds("apply", "-prune", "-dry-run", "\(scratch.folder)/\(folder)")

        var running: [String] = []
        for region in ["east", "west"] {
          let jobs = try await east.get("/v1/jobs?prefix=web&region=\(region)").arrayValue ?? []
          if jobs.first?["Stop"] == false { running.append(region) }
        }
        return running
      }

      // Naming the agent's own region moves nothing.
      #expect(try await apply("one", [nil]) == ["east"])
      #expect(try await apply("one", ["east"]) == ["east"])
      let unmoved = try await east.succeeds("apply", "-prune", "\(scratch.folder)/one")
      #expect(!unmoved.contains("also runs"))

      // One folder is applied to each region in turn, as release 0.4 allowed.
      #expect(try await apply("one", ["west"]) == ["east", "west"])
      #expect(try await apply("one", ["east"]) == ["east", "west"])
      let moved = try await east.succeeds("apply", "-prune", "\(scratch.folder)/one")
      #expect(moved.contains(#"Job "web" also runs in region "west""#))
      #expect(moved.contains("-region west"))

      // Without the name, the job is pruned in both regions.
      #expect(try await apply("one", []) == [])
      #expect(try await apply("one", ["west", nil]) == ["east", "west"])
      #expect(try await apply("one", []) == [])
      #expect(try await apply("one", ["west"]) == ["west"])

      // Another folder has the name in another region, and each prunes only its own job.
      #expect(try await apply("two", ["east"]) == ["east", "west"])
      #expect(try await apply("one", []) == ["east"])

      // A folder takes the job over although it spells the region differently.
      #expect(try await apply("one", [nil]) == ["east"])
      #expect(try await apply("two", []) == ["east"])
      #expect(try await apply("one", []) == [])
    }
  }
}
