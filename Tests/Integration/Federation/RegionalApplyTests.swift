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

  /// Starts the regions `east` and `west`.
  private static func federation(_ scratch: Scratch) async throws -> (east: Agent, west: Agent) {
    let east = try Agent(scratch, .server, label: "east", settings: "region = \"east\"")
    let join = "server_join {\n retry_join = [\"\(east.serfAddress)\"]\n retry_interval = \"200ms\"\n}"
    let west = try Agent(scratch, .server, label: "west", settings: "region = \"west\"", serverSettings: join)
    try await east.start()
    try await west.start()
    try await until("east reaches west") { try await east.request(.get, "/v1/jobs?region=west").status == .ok }
    return (east, west)
  }

  @Test func aFolderThatIsAppliedForEachRegionPrunesOneRegionAtATime() async throws {
    try await Scratch.with { scratch in
      let (east, west) = try await Self.federation(scratch)
      let folder = "\(scratch.folder)/site"
      try Files.makeDirectories(folder)

      func write(_ name: String, region: String?) throws {
        try scratch.write("site/web.hcl", "variable \"region\" { default = \"\" }\n" + Self.job(name, region: region))
      }

      /// The running jobs that are called `web…`, each as `region/name`.
      func running() async throws -> [String] {
        var names: [String] = []
        for (region, agent) in [("east", east), ("west", west)] {
          let jobs = try await agent.get("/v1/jobs?prefix=web").arrayValue ?? []
          names += jobs.filter { $0["Stop"] == false }.map { "\(region)/\($0["ID"]?.stringValue ?? "")" }
        }
        return names
      }

      // Every run has this job in east, which does not make it a run for east.
      try scratch.write("site/fixed.hcl", Self.job("fixed", region: nil))
      try write("web1", region: "${var.region}")
      try await east.succeeds("apply", "-prune", folder)
      try await east.succeeds("apply", "-prune", "-var", "region=west", folder)

      try write("web2", region: "${var.region}")
      let first = try await east.succeeds("apply", "-prune", "-var", "region=east", folder)
      #expect(first.contains(#"Job "web1" also runs in region "west""#))
      #expect(try await running() == ["east/web2", "west/web1"])
      try await east.succeeds("apply", "-prune", "-var", "region=west", folder)
      #expect(try await running() == ["east/web2", "west/web2"])

      try write("web3", region: "${var.region}")
      try await east.succeeds("apply", "-prune", "-var", "region=west", folder)
      #expect(try await running() == ["east/web2", "west/web3"])
      try await east.succeeds("apply", "-prune", folder)
      #expect(try await running() == ["east/web3", "west/web3"])

      // A folder that computes no region is applied whole, whatever variables it gets.
      try write("web4", region: nil)
      try await east.succeeds("apply", "-prune", "-var", "region=east", folder)
      #expect(try await running() == ["east/web4"])

      // With -region, each region records its own owners.
      try await east.succeeds("apply", "-prune", "-region", "west", folder)
      try write("web5", region: nil)
      try await east.succeeds("apply", "-prune", "-region", "east", folder)
      #expect(try await running() == ["east/web5", "west/web4"])
    }
  }

  @Test func jobsOfOneNameArePrunedOnlyWhenTheNameIsGone() async throws {
    try await Scratch.with { scratch in
      let east = try await Self.federation(scratch).east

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
