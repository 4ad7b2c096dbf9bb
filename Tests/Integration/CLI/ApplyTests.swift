import Codec
import Linux
import TestKit
import Testing

/// `serai apply` on a real agent.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5))) struct ApplyTests {
  private static func job(_ name: String, group: String = "", driver: String = "exec") -> String {
    """
    variable "seconds" { default = "600" }
    job "\(name)" {
      namespace = "shop"
      group "g" {
        \(group)
        update { min_healthy_time = "10ms" }
        task "t" {
          driver = "\(driver)"
          config {
            command = "sleep"
            args    = [var.seconds]
          }
          resources { memory = 32 }
        }
      }
    }
    """
  }

  private static let files = [
    "a-web.nomad.hcl": job("web", group: "scaling {\n min = 1\n max = 3\n}"),
    "b-old.nomad": job("old"),
    "data.hcl": "type = \"host\"\nname = \"data\"\nnamespace = \"shop\"\nplugin_id = \"mkdir\"",
    "pool.hcl": "node_pool \"gpu\" {\n description = \"GPUs\"\n}",
    "shop.hcl": "name = \"shop\"\nquota = \"small\"",
    "small.hcl": "name = \"small\"\nlimit {\n region = \"global\"\n region_limit { memory = 4096 }\n}",
  ]

  @Test func aFolderIsAppliedOnceAndPrunesOnlyItsOwnJobs() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      _ = try await agent.onlyNode()
      let (site, other) = (scratch.folder + "/site", scratch.folder + "/other/site")
      for folder in [site, other] { try Files.makeDirectories(folder) }
      for (name, text) in Self.files { try scratch.write("site/" + name, text) }
      func isStopped(_ job: String) async throws -> Bool {
        try await agent.get("/v1/job/\(job)?namespace=shop")["Stop"] == true
      }

      // One mistake keeps the whole folder from being applied.
      try scratch.write("site/z.hcl", Self.job("z", group: "count = -1"))
      #expect(try await agent.serai("apply", "-dry-run", site).code == 255)
      let refused = try await agent.serai("apply", site)
      #expect(refused.code == 1 && refused.errors.contains("z.hcl"), "\(refused)")
      #expect(try await agent.get("/v1/quotas") == [])
      try Files.remove(site + "/z.hcl")

      let planned = try await agent.serai("apply", "-dry-run", site)
      #expect(planned.code == 1 && planned.output.contains("6 to create, 0 to update, 0 to stop"), "\(planned)")
      #expect(try await agent.succeeds("apply", site).contains("successful"))

      try await agent.succeeds("job", "scale", "-detach", "-namespace", "shop", "web", "2")
      #expect(try await agent.succeeds("apply", "-dry-run", site).contains("No changes"))
      try await agent.succeeds("apply", "-detach", "-var", "seconds=700", site)
      let web = try await agent.get("/v1/job/web?namespace=shop")["TaskGroups"]?.arrayValue?.first
      #expect(web?["Count"] == 2 && JSON.text(web ?? .null).contains("700"))

      // A folder of the same name elsewhere is another folder.
      try scratch.write("other/site/job.hcl", Self.job("foreign"))
      try await agent.succeeds("apply", "-detach", "-prune", other)
      for name in ["b-old.nomad", "data.hcl"] { try Files.remove("\(site)/\(name)") }
      try await agent.succeeds("apply", "-detach", site)
      #expect(try await !isStopped("old"))

      #expect(try await agent.succeeds("apply", "-detach", "-prune", site).contains("1 to stop"))
      #expect(try await [isStopped("old"), isStopped("web"), isStopped("foreign")] == [true, false, false])
      #expect(try await agent.get("/v1/volumes?type=host&namespace=shop").arrayValue?.count == 1)
    }
  }

  @Test func aSecondRunDoesNotTurnAFailureIntoASuccess() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let site = scratch.folder + "/site"
      try Files.makeDirectories(site)
      func write(script: String, healthyAfter time: String) throws {
        let group = "update {\n min_healthy_time = \"\(time)\"\n}\nrestart {\n attempts = 0\n}"
        try scratch.write("site/web.hcl", shellJob("web", script: script, group: group))
      }

      try write(script: "exec sleep 600", healthyAfter: "1ms")
      for _ in 1...2 { #expect(try await agent.serai("apply", site).code == 0) }

      // On a busy host, even this script can last long enough to count as healthy.
      try write(script: "exit 3", healthyAfter: "4m")
      try await agent.succeeds("apply", "-detach", site)
      let deployment = try await eventually("the new version is being deployed") {
        let latest = try await agent.get("/v1/job/web/deployment")
        return latest["JobVersion"] == 1 ? latest["ID"]?.stringValue : nil
      }
      _ = try await agent.serai("deployment", "fail", "-detach", deployment)

      let again = try await agent.serai("apply", site)
      #expect(again.code == 1 && again.errors.contains("does not work"), "\(again)")
    }
  }

  private static let quick = "update { min_healthy_time = \"1ms\" }\n"
  private static let once = "restart { attempts = 0 }\nreschedule { attempts = 0 }\n"
  private static let nowhere = "constraint {\n attribute = \"${meta.absent}\"\n value = \"yes\"\n}\n"

  private static func service(_ name: String, script: String = "exec sleep 600", group: String = "") -> String {
    shellJob(name, script: script, group: quick + group)
  }

  /// Runs `body` with an agent whose node is ready, and the path of the empty folder `site`.
  private func withSite(_ body: (Agent, String) async throws -> Void) async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      _ = try await agent.onlyNode()
      try Files.makeDirectories(scratch.folder + "/site")
      try await body(agent, scratch.folder + "/site")
    }
  }

  @Test func aFailedMigrationFailsTheReleaseUntilItIsMended() async throws {
    try await withSite { agent, site in
      func migrate(_ script: String) throws {
        try agent.scratch.write(
          "site/migrate.hcl", shellJob("migrate", type: "batch", script: script, group: Self.once))
      }
      let dependency = "dependency {\n job { name = \"migrate\" }\n}\ngroup "
      try agent.scratch.write("site/api.hcl", Self.service("api").replacing("group ", with: dependency))

      try migrate("exit 3")
      for _ in 1...2 {
        let failed = try await agent.serai("apply", site)
        #expect(failed.code == 1 && failed.errors.contains("exited with status 3"), "\(failed)")
      }

      try migrate("true")
      try await agent.succeeds("apply", site)
      #expect(try await agent.get("/v1/job/api/health")["Status"] == "healthy")

      // The service is unchanged, and the migration runs long enough to count as available.
      try migrate("sleep 12; exit 4")
      let late = try await agent.serai("apply", site)
      #expect(late.code == 1 && late.errors.contains("exited with status 4"), "\(late)")
    }
  }

  @Test func aJobIsPrunedOnlyForASuccessorThatWorksOrNeedsItsPort() async throws {
    try await withSite { agent, site in
      func apply(_ text: String) async throws -> Outcome {
        try agent.scratch.write("site/web.hcl", text)
        return try await agent.serai("apply", "-prune", site)
      }
      let port = "network {\n port \"http\" { static = \(try FreePorts.next()) }\n}\n"
      try agent.scratch.write("site/shop.hcl", "name = \"shop\"")
      #expect(try await apply(Self.service("old", group: port)).code == 0)

      let empty = try await apply("")
      #expect(empty.code == 1 && empty.errors.contains("web.hcl is empty"), "\(empty)")
      let blocked = try await apply(Self.service("new", group: port + Self.nowhere))
      #expect(blocked.code == 2 && blocked.errors.contains("\"old\" is not pruned"), "\(blocked)")
      #expect(try await agent.get("/v1/job/old")["Stop"] != true)

      let renamed = try await apply(Self.service("new", group: port))
      #expect(renamed.code == 0 && renamed.output.contains("which is stopped first"), "\(renamed)")
      #expect(try await agent.get("/v1/job/old")["Stop"] == true)

      let taken = try await agent.serai("apply", "-dry-run", "-name", "other", site)
      #expect(taken.code == 1 && taken.output.contains("site\" => \"other\""), "\(taken)")

      try await agent.succeeds("apply", "-name", "other", site)
      #expect(try await agent.succeeds("apply", "-dry-run", site).contains("1 to take over"))
    }
  }

  @Test func aSystemJobWithoutNodesIsRunButReplacesNothing() async throws {
    try await withSite { agent, site in
      try agent.scratch.write("site/data.hcl", "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"")
      let volume = "volume \"data\" {\n type = \"host\"\n source = \"data\"\n}"
      let file = try agent.scratch.write("site/job.hcl", Self.service("old", group: volume))
      try await agent.succeeds("apply", site)

      for group in [Self.nowhere + volume, Self.nowhere] {
        try agent.scratch.write("site/job.hcl", shellJob("new", type: "system", script: "true", group: group))
        let applied = try await agent.serai("apply", "-prune", site)
        #expect(applied.code == 2 && applied.errors.contains("\"old\" is not pruned"), "\(applied)")
      }

      let run = try await agent.serai("job", "run", file)
      #expect(run.code == 0 && run.errors.contains("it runs on no node"), "\(run)")
    }
  }

  @Test func aBackupOrAMigrationStopsNoWriterWhoseSuccessorDoesNotFit() async throws {
    try await withSite { agent, site in
      try agent.scratch.write("site/data.hcl", "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"")
      let volume = "volume \"data\" {\n type = \"host\"\n source = \"data\"\n}"
      try agent.scratch.write("site/db.hcl", Self.service("old", group: volume))
      try await agent.succeeds("apply", site)

      try agent.scratch.write("site/db.hcl", Self.service("new", group: Self.nowhere + volume))
      for (name, launch) in [("backup", "parameterized {}\n"), ("convert", "")] {
        let job = shellJob(name, type: "batch", script: "true", group: volume)
        try agent.scratch.write("site/\(name).hcl", job.replacing("group ", with: launch + "group "))

        let applied = try await agent.serai("apply", "-prune", site)
        #expect(applied.code == 2 && applied.errors.contains("\"old\" is not pruned"), "\(applied)")
      }
    }
  }

  @Test func aPlanSaysThatNoLaunchWouldFit() async throws {
    try await withSite { agent, site in
      for group in ["", Self.nowhere] {
        let job = shellJob("backup", type: "batch", script: "true", group: group)
        try agent.scratch.write("site/job.hcl", job.replacing("group ", with: "periodic { cron = \"@daily\" }\ngroup "))

        let planned = try await agent.serai("apply", "-dry-run", site)
        #expect(planned.code == 1 && planned.output.contains("Failed to place") != group.isEmpty, "\(planned)")
      }
    }
  }

  @Test func anUpdateThatCouldNotBePreparedIsTriedAgain() async throws {
    try await withSite { agent, site in
      let program = agent.scratch.folder + "/program"
      let job = shellJob("web", script: "exec sleep 600", driver: "raw_exec", group: Self.quick)
      try agent.scratch.write("site/web.hcl", job)
      try await agent.succeeds("apply", site)

      try agent.scratch.write("site/web.hcl", job.replacing("/bin/sh", with: program))
      #expect(try await agent.serai("apply", site).code == 1)

      try Files.replace(program, with: Array("#!/bin/sh\nexec sleep 600\n".utf8), permissions: 0o755)
      #expect(try await agent.succeeds("apply", site).contains("is tried again"))
    }
  }

  @Test func aVolumeIsReleasedBeforeItsNextWriterStarts() async throws {
    try await withSite { agent, site in
      try agent.scratch.write("site/data.hcl", "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"")
      let volume = "volume \"data\" {\n type = \"host\"\n source = \"data\"\n}"
      let dependency = "dependency {\n job { name = \"absent\" }\n}\n"

      // The node has no capacity for both jobs.
      let node = try await agent.get("/v1/nodes?resources=true").arrayValue?.first
      let memory = try #require(node?["NodeResources"]?["Memory"]?["MemoryMB"]?.intValue)
      let steps: [(name: String, obstacle: String, status: Int32)] = [
        ("old", "", 0), ("new", Self.nowhere, 2), ("new", dependency, 2), ("new", "", 0),
      ]
      for (name, obstacle, status) in steps {
        let group = Self.quick + obstacle + volume
        let job = shellJob(name, script: "exec sleep 600", group: group, memory: Int(memory) / 2 + 1)
        try agent.scratch.write("site/db.hcl", job)
        let outcome = try await agent.serai("apply", "-prune", site)
        #expect(
          outcome.code == status && outcome.errors.contains("\"old\" is not pruned") == (status != 0), "\(outcome)")
        #expect(!outcome.errors.contains("Printed("), "\(outcome)")
      }

      let stopped = try await agent.get("/v1/job/old")["JobModifyIndex"]?.intValue
      let created = try await agent.get("/v1/job/new")["CreateIndex"]?.intValue
      #expect(try await agent.allocations(of: "old").map(\.status) == ["complete"])
      #expect(try #require(stopped) < #require(created))
    }
  }

  @Test func anEmptyValueAndAnotherOrderAreListedAndApplied() async throws {
    try await withSite { agent, site in
      func write(meta: [String], rules: [String], pools: String) throws {
        let constraints = rules.map { "constraint {\n attribute = \"${meta.\($0)}\"\n value = \"yes\"\n}\n" }
        let group = "meta {\n\(meta.joined(separator: "\n"))\n}\n" + constraints.joined()
        try agent.scratch.write("site/web.hcl", Self.service("web", group: group))
        try agent.scratch.write(
          "site/shop.hcl", "name = \"shop\"\nnode_pool_config {\n default = \"default\"\n\(pools)\n}")
      }
      func expectApplied(version: JSONValue, listing change: String) async throws {
        #expect(try await agent.succeeds("apply", "-detach", site).contains(change))
        #expect(try await agent.get("/v1/job/web")["Version"] == version)
        #expect(try await agent.succeeds("apply", "-dry-run", site).contains("No changes"))
      }

      try write(meta: ["a = \"1\""], rules: ["x", "y"], pools: "")
      try await expectApplied(version: 0, listing: "+ Job")

      try write(meta: ["a = \"1\"", "b = \"\""], rules: ["x", "y"], pools: "")
      try await expectApplied(version: 1, listing: "+ TaskGroups[0].Meta.b: \"\"")
      #expect(try await agent.succeeds("job", "history", "-p", "web").contains("TaskGroups[0].Meta.b"))

      try write(meta: ["a = \"1\"", "b = \"\""], rules: ["y", "x"], pools: "allowed = []")
      try await expectApplied(version: 2, listing: "+ NodePoolConfiguration.Allowed: \"[]\"")
      #expect(try await agent.get("/v1/namespace/shop")["NodePoolConfiguration"]?["Allowed"] == [])
    }
  }

  @Test func aBrokenLinkToASubfolderPrunesNothing() async throws {
    try await withSite { agent, site in
      let shared = agent.scratch.folder + "/shared"
      try Files.makeDirectories(shared)
      try agent.scratch.write("shared/db.hcl", Self.service("db"))
      try agent.scratch.write("site/shop.hcl", "name = \"shop\"")
      let link = try await agent.scratch.run("/bin/ln", ["-s", shared, site + "/shared"])
      try #require(link.code == 0)
      try await agent.succeeds("apply", "-detach", site)

      try Files.remove(shared + "/db.hcl")
      let removal = try await agent.scratch.run("/bin/rmdir", [shared])
      try #require(removal.code == 0)

      let refused = try await agent.serai("apply", "-prune", site)
      #expect(refused.code == 1 && refused.errors.contains("shared is a link"), "\(refused)")
      #expect(try await agent.get("/v1/job/db")["Stop"] != true)
    }
  }

  @Test func aJobThatAnotherFolderTakesOverMeanwhileIsNotPruned() async throws {
    try await withSite { agent, site in
      let other = agent.scratch.folder + "/other"
      try Files.makeDirectories(other)
      try agent.scratch.write("site/db.hcl", Self.service("db"))
      try agent.scratch.write("site/web.hcl", Self.service("web"))
      try await agent.succeeds("apply", site)

      // The canary keeps the first folder's run waiting until the second folder has the job.
      let canary = "update {\n min_healthy_time = \"1ms\"\n canary = 1\n}"
      try agent.scratch.write("site/web.hcl", shellJob("web", script: "exec sleep 601", group: canary))
      try Files.remove(site + "/db.hcl")
      try agent.scratch.write("other/db.hcl", Self.service("db"))

      async let pruning = agent.serai("apply", "-prune", site)
      try await until("the plan is made") { try await agent.get("/v1/job/web")["Version"] == 1 }
      try await agent.succeeds("apply", other)
      try await until("the canary is promoted") { try await agent.serai("job", "promote", "-detach", "web").code == 0 }

      let outcome = try await pruning
      #expect(outcome.code == 0 && outcome.output.contains("\"db\" is left alone"), "\(outcome)")
      #expect(try await agent.get("/v1/job/db")["Stop"] != true)
    }
  }
}
