import Codec
import HTTP
import Linux
import Testing

extension Agent {
  /// A job's allocations that run and are to run, by name.
  func serving(_ job: String) async throws -> [Allocation] {
    try await allocations(of: job).filter { $0.status == "running" && $0.json["DesiredStatus"] == "run" }.sorted {
      $0.name < $1.name
    }
  }

  func file(_ path: String, of allocation: Allocation) async throws -> String? {
    let answer = try await request(.get, "/v1/client/fs/cat/\(allocation.id)?path=\(path)")
    return answer.status == .ok ? answer.text : nil
  }

  /// Waits until a command's output has a text, and returns that output.
  @discardableResult func shows(_ text: String, in arguments: String...) async throws -> String {
    try await eventually(
      "\(arguments) shows \(text)", orSay: { (try? await self.command(arguments, in: nil))?.output ?? "" }
    ) {
      let output = try await command(arguments, in: nil).output
      return output.contains(text) ? output : nil
    }
  }
}

/// Replacements are prepared before anything is stopped.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(15)), .sharesAgent) struct StandbyTests {
  private func job(_ task: String, group: String = "", deadline: String = "2m") -> String {
    shellJob(
      "web", script: "cat local/page >> local/history; exec sleep 86400",
      group: """
        update {
          min_healthy_time = "1ms"
          healthy_deadline = "\(deadline)"
        }
        restart {
          attempts = 0
        }
        \(group)
        """, task: task)
  }

  private func artifact(_ url: String, to name: String = "page") -> String {
    "artifact {\n source = \"\(url)\"\n destination = \"local/\(name)\"\n mode = \"file\"\n}\n"
  }

  private func template(_ text: String) -> String {
    "template {\n destination = \"local/page\"\n data = \"\(text)\"\n}\n"
  }

  @Test func aDownloadOutlastsTheAgentAndGoesOnTopOfTheStickyDisk() async throws {
    try await Scratch.with { scratch in
      let files = try FileServer(scratch, ["/one": Array("1".utf8)], held: ["/two": Array("2".utf8)])
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let group =
        "ephemeral_disk {\n sticky = true\n}\nnetwork {\n port \"p\" {\n static = \(try FreePorts.next())\n}\n}"
      let one = artifact(files.address + "/one")
      try await agent.submit("web", job(one, group: group))
      let old = try await agent.allocation(of: "web", being: "running")

      try await agent.submit("web", job(one + artifact(files.address + "/slow", to: "more"), group: group))
      try await agent.shows("downloading artifacts (2 of 2)", in: "job", "status", "web")
      let cancelled = try await agent.allocation(of: "web", being: "pending")
      try #require(try await agent.file("web/local/page", of: cancelled) == "1")
      try await agent.submit("web", job(artifact(files.address + "/two"), group: group))
      try await until("what was fetched is deleted") { try await agent.file("web/local/page", of: cancelled) == nil }

      try await agent.kill()
      try await agent.start()
      try await agent.shows("Replacements Being Prepared", in: "job", "status", "web")
      try #require(try await agent.serving("web").map(\.id) == [old.id])
      files.release()
      let new = try await agent.allocation(of: "web", "runs in its place") { $0.status == "running" && $0.id != old.id }
      try await until("it has the old data and the new file") {
        try await agent.file("web/local/history", of: new) == "12"
      }
    }
  }

  @Test func aMistakeFailsTheDeploymentAndStopsNothing() async throws {
    try await Agent.withShared { scratch, agent in
      let files = try FileServer(scratch, [:])
      func run(_ text: String) async throws -> Outcome {
        try await agent.serai("job", "run", try scratch.write("web.hcl", text))
      }
      try #require(try await run(job(template("1"))).code == 0)
      let old = try await agent.serving("web").map(\.id)
      let needsVariable = job(template("{{ with nomadVar `nomad/jobs/web` }}{{ .v }}{{ end }}"), deadline: "6s")
      for (text, cause) in [
        (job(artifact(files.address + "/typo")), "404"), (job("user = \"nobodi\""), "no user \"nobodi\""),
        (job(template("{{ parseInt `x` }}")), "parseInt"), (needsVariable, "nomad/jobs/web"),
        (job(template("1") + "template {\n source = \"local/typo\"\n destination = \"local/b\"\n}"), "read its source"),
      ] {
        let outcome = try await run(text)
        try #require(
          outcome.code == 1 && outcome.output.contains("Failed to prepare") && outcome.output.contains(cause),
          "\(outcome)")
        try #require(try await agent.serving("web").map(\.id) == old)
      }
      try await agent.succeeds("var", "put", "nomad/jobs/web", "v=2")
      try #require(try await run(needsVariable).code == 0)
      let new = try #require(try await agent.serving("web").first)
      #expect(try await agent.file("web/local/page", of: new) == "2")
    }
  }

  @Test(arguments: ["exec", "raw_exec"]) func whatCannotBeExecutedStopsNothing(driver: String) async throws {
    try await Agent.withShared { scratch, agent in
      func run(_ command: String, firstLine: String = "#!/bin/sh", task: String = "") async throws -> Outcome {
        let text = """
          job "web" {
            update {
              min_healthy_time = "1ms"
            }
            task "web" {
              driver = "\(driver)"
              config {
                command = "\(command)"
              }
              template {
                destination = "${NOMAD_TASK_DIR}/fetch.sh"
                data        = "\(firstLine)\\nexec sleep 86400"
              }
              \(task)
            }
          }
          """
        return try await agent.serai("job", "run", try scratch.write("web.hcl", text))
      }
      try #require(try await run("local/fetch.sh").code == 0)
      let old = try await agent.serving("web").map(\.id)

      for (outcome, cause) in [
        (try await run("/bin/slep"), "/bin/slep"),
        (try await run("local/fetch.sh", firstLine: "#!/bin/bsh"), "needs the interpreter"),
        (try await run("fetch.sh", firstLine: "#!/usr/bin/env pyton"), "pyton"),
        (try await run("local/fetch.sh", task: "user = \"nobodi\""), "no user"),
      ] {
        #expect(outcome.code == 1 && outcome.output.contains("Failed to prepare"), "\(outcome)")
        #expect(outcome.output.contains(cause), "\(outcome)")
      }
      try #require(try await agent.serving("web").map(\.id) == old)
      #expect(try await run("fetch.sh", firstLine: "#!/usr/bin/env sh").code == 0)
    }
  }

  @Test func whatAPrestartTaskMaySupplyIsDeferredUnlessTheJobSaysOtherwise() async throws {
    try await Agent.withShared { scratch, agent in
      func file(_ release: Int, mode: String = "auto") throws -> String {
        let text = """
          job "web" {
            update {
              min_healthy_time = "1ms"
              prepare          = "\(mode)"
            }
            group "web" {
              task "install" {
                driver = "exec"
                lifecycle {
                  hook = "prestart"
                }
                config {
                  command = "/bin/cp"
                  args    = ["/bin/sleep", "/alloc/data/sleep"]
                }
              }
              task "web" {
                driver = "exec"
                config {
                  command = "/alloc/data/sleep"
                  args    = ["8640\(release)"]
                }
              }
            }
          }
          """
        return try scratch.write("web.hcl", text)
      }
      try await agent.succeeds("job", "run", try file(1))
      #expect("\(try await agent.serai("job", "plan", try file(2)))".contains("could supply"))

      try await agent.succeeds("job", "run", try file(2))
      let second = try #require(try await agent.serving("web").first)
      let events = try await agent.succeeds("alloc", "status", second.id)
      #expect(events.contains("Preparation Deferred") && events.contains("task \"install\" may supply it"), "\(events)")

      #expect(try await agent.serai("job", "run", try file(3, mode: "strict")).code == 1)
      #expect(try await agent.serving("web").map(\.id) == [second.id])
    }
  }

  @Test func aRestartThatCannotBePreparedIsGivenUp() async throws {
    try await Agent.withShared { scratch, agent in
      try await agent.succeeds("var", "put", "nomad/jobs/web", "v=1")
      let text = job(template("{{ with nomadVar `nomad/jobs/web` }}{{ parseInt .v.Value }}{{ end }}"))
      try await agent.succeeds("job", "run", try scratch.write("web.hcl", text))
      let old = try await agent.serving("web").map(\.id)
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/web", "v=x")
      let refused = try await agent.serai("job", "restart", "-reschedule", "-yes", "-on-error=fail", "web")
      try #require(refused.code == 1 && "\(refused)".contains("could not be prepared"), "\(refused)")
      try #require(try await agent.serving("web").map(\.id) == old)
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/web", "v=1")
      try await agent.succeeds("job", "restart", "-reschedule", "-yes", "web")
      let new = try await agent.serving("web").map(\.id)
      #expect(new.count == 1 && new != old)
    }
  }

  /// The steps of docs/jobs/updates.md.
  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func theManualsExampleKeepsServing() async throws {
    try await Scratch.with { scratch in
      let (registry, agent) = (try await Registry(scratch), try await Agent.development(scratch))
      let image = try await TestImage.busybox(scratch)
      let name = try await registry.push(image, as: "busybox:latest")
      func job(_ arguments: String..., image: String? = nil) async throws -> Outcome {
        try await agent.command(
          ["job"] + arguments + [
            "-var", "image=\(image ?? name)", Programs.packageFolder + "/docs/examples/site.nomad.hcl",
          ], in: nil)
      }
      func digests() async throws -> [String] {
        var all: [String] = []
        for each in try await agent.serving("site") {
          all.append(try await agent.get("/v1/allocation/\(each.id)")["ImageDigests"]?[name]?.stringValue ?? "")
        }
        return all
      }
      try await agent.succeeds("var", "put", "nomad/jobs/site", "root=/local")
      try #require(try await job("run").code == 0)
      let (first, good) = (try await agent.serving("site").map(\.id), try await digests())
      try #require(good.count == 2 && good[0] == good[1] && good[0].hasPrefix("sha256:"))
      try #require(try await job("plan", "-refresh-images").code == 0)
      try #require(try await job("run", image: "\(registry.address)/busybox:lastest").code == 1)
      try #require(try await agent.serving("site").map(\.id) == first)

      try await agent.succeeds("var", "put", "-force", "nomad/jobs/site", "root=/locla")
      // Only the task's own output, which needs read-logs, may have the value.
      let halted = try await agent.shows("is halted", in: "job", "status", "site")
      try #require(!halted.split(separator: "\n").contains { $0.contains("locla") && !$0.hasPrefix("  | ") })
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/site", "root=/local/")
      for each in try await agent.serving("site") {
        try await until("the new value") { try await agent.file("httpd/local/site.env", of: each) == "ROOT=/local/" }
      }

      // A program that exists and exits at once: preparing cannot know that.
      try await image.configure(["--config.entrypoint", "/bin/false"])
      try await registry.push(image, as: "busybox:latest")
      let plan = try await job("plan", "-refresh-images")
      try #require(plan.code == 1 && plan.output.contains("\"\(good[0])\" => \"sha256:"), "\(plan)")
      try #require(try await job("plan").code == 0)
      try #require(try await job("run", "-detach", "-refresh-images").code == 0)
      let broken = try await agent.allocation(of: "site", "has exited") {
        $0.json["DesiredStatus"] == "run" && $0.status == "running" && !first.contains($0.id)
          && !$0.task.messages("Terminated").isEmpty
      }
      let deployment = try await agent.get("/v1/allocation/\(broken.id)")["DeploymentID"]?.stringValue ?? ""
      try await agent.succeeds("deployment", "fail", "-detach", deployment)
      try await until("both run the old image") { try await digests() == good }

      try await image.configure(["--clear=config.entrypoint", "--config.env", "MENDED=1"])
      try await registry.push(image, as: "busybox:latest")
      try #require(try await job("run", "-refresh-images").code == 0)
      let mended = try await digests()
      try #require(mended.count == 2 && mended[0] == mended[1] && mended != good)
      try await agent.succeeds("job", "revert", "site", "0")
      #expect(try await digests() == good)
    }
  }
}
