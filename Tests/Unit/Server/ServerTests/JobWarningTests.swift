import Codec
import Model
import State
import TestJobfiles
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct JobWarningTests {
  /// The warnings of a plan, which are those of the registration that follows.
  private func warnings(_ file: Jobfile, on cluster: TestServer) async throws -> String {
    let job = try file.parsed()
    let planned = try await cluster.server.dryRuns.plan(.with { $0.job = job }, namespace: "default")
    let registered = try await cluster.server.jobs.register(.with { $0.job = job }, namespace: "default")
    #expect(planned.warnings == registered.warnings)
    return registered.warnings
  }

  @Test func aSourceThatIsTooLargeIsReportedInNomadsWords() async throws {
    let cluster = try await TestServer { $0.jobMaxSourceBytes = 20_000 }
    func warnings(forSourceOf bytes: Int) async throws -> String {
      var request = JobRegisterRequest()
      request.job = makeJob("a")
      request.submission = JobSubmission.with { $0.source = String(repeating: "a", count: bytes) }
      return try await cluster.server.jobs.register(request, namespace: "default").warnings
    }

    let expected = "job source size of 2.0 MB exceeds maximum of 20 kB and will be discarded"
    #expect(try await warnings(forSourceOf: 2_000_500).contains(expected))
    #expect(try await !warnings(forSourceOf: 20_000).contains("job source"))
    try await cluster.remove()
  }

  @Test func aRegistrationAsksTheDriversOnce() async throws {
    let calls = Locked<Int>(0)
    let cluster = try await TestServer { configuration in
      configuration.driverFindings = { _ in
        calls.withLock { $0 += 1 }
        return ([], ["a driver's doubt"])
      }
    }

    let registered = try await cluster.server.jobs.register(.with { $0.job = makeJob("a") }, namespace: "default")
    #expect(registered.warnings.contains("a driver's doubt"))
    #expect(calls.withLock { $0 } == 1)
    try await cluster.remove()
  }

  private func standaloneWarnings(task: String) throws -> [String] {
    StandaloneChecks.validate(try Jobfile(task: task).parsed()) { _ in ([], []) }.warnings
  }

  @Test func aTemplateThatCannotBeParsedIsNamed() throws {
    func found(_ text: String, _ fields: String = "") throws -> [String] {
      try standaloneWarnings(task: "template {\ndata = \"\(text)\"\ndestination = \"local/a\"\n\(fields)\n}")
    }
    for text in ["{{ if true }}", "{{ nomadVarr `a` }}", "{{ env `a` }"] {
      #expect(try found(text).map { $0.contains("template \"local/a\", line 1") } == [true], "\(text)")
    }

    #expect(try found("{{ with nomadVar `a` }}{{ .b | sprig_upper }}{{ end }}", "error_on_missing_key = true") == [])
    #expect(try found("{{ [[ env `a` ]]", "left_delimiter = \"[[\"\nright_delimiter = \"]]\"") == [])
    #expect(try found("{{ " + String(repeating: "(", count: 5000)) == [], "it is left to the node")
  }

  private func mesh(_ connect: String) -> Jobfile {
    let blocks = "network { mode = \"bridge\" };service {;name = \"web\";port = \"80\";connect {;\(connect);};}"
    return Jobfile(group: blocks.replacing(";", with: "\n"))
  }

  private var caller: Jobfile {
    mesh("sidecar_service {;proxy {;upstreams {;destination_name = \"api\";local_bind_port = 81;};};}")
  }

  @Test func aCallThatNoIntentionAllowsIsNamedWithTheCommandThatAllowsIt() async throws {
    let cluster = try await TestServer { $0.mesh.defaultIntention = "deny" }
    func intend(_ source: String, _ destination: String, allows: Bool) async throws {
      _ = try await cluster.server.mesh.write(
        Intention(from: source, to: destination, allows: allows), replaces: true)
    }
    #expect(
      try await warnings(caller, on: cluster)
        == "group \"web\" > service \"web\": no intention allows it to call \"api\", so its connections are refused; "
        + "allow them with `serai intention create web api`")
    let job = try caller.parsed()
    let validation = cluster.server.admission.validate(.with { $0.job = job }, namespace: "default")
    #expect(validation.warnings == "", "reading jobs is no right to learn of intentions")
    try await intend("web", "*", allows: true)
    #expect(try await warnings(caller, on: cluster) == "")
    try await intend("*", "api", allows: false)
    #expect(try await warnings(caller, on: cluster).hasSuffix("`serai intention create web api`"))
    try await intend("web", "api", allows: false)
    #expect(try await warnings(caller, on: cluster).hasSuffix("`serai intention create -replace web api`"))

    let gateway = mesh("gateway {;ingress {;listener {;port = 8080;protocol = \"tcp\";service { name = \"api\" };};};}")
    #expect(try await warnings(gateway, on: cluster).contains("no intention allows it to call \"api\""))
    try await intend("web", "api", allows: true)
    #expect(try await warnings(caller, on: cluster) == "")
    try await cluster.remove()
  }

  @Test func nothingIsSaidWhereTheDefaultAllowsOrConsulDecides() async throws {
    let open = try await TestServer()
    #expect(try await warnings(caller, on: open) == "")
    try await open.remove()
    let closed = try await TestServer { $0.mesh.defaultIntention = "deny" }
    let node = try await FakeNode(closed, "n") { $0.attributes["consul.configured"] = "true" }
    #expect(try await warnings(caller, on: closed) == "")
    await node.close()
    try await closed.remove()
  }

  @Test func aFieldWithoutEffectIsNamed() async throws {
    func service(_ own: String = "", check: String = "") -> Jobfile {
      let script = "name = \"c\"\ntype = \"script\"\ncommand = \"x\"\ninterval = \"5s\"\ntimeout = \"1s\""
      return Jobfile(task: "service {\nname = \"s\"\n\(own)\ncheck {\n\(script)\n\(check)\n}\n}")
    }
    let cluster = try await TestServer()
    for (file, says) in [
      (Jobfile(task: "logs { enabled = true }"), "logs: enabled has no effect; remove it"),
      (Jobfile(resources: "disk = 500"), "resources: disk has no effect"),
      (Jobfile(task: "template {\ndata = \"x\"\ndestination = \"x\"\nvault_grace = \"5s\"\n}"), "vault_grace has no"),
      (service(check: "advertise = \"x\""), "check \"c\": advertise has no effect"),
      (service("id = \"x\""), "service \"s\": id has no effect"),
      (service(check: "id = \"x\""), "check \"c\": id has no effect"),
    ] {
      let said = try await warnings(file, on: cluster)
      #expect(said.contains(says) && !said.contains("\n"), "\(said)")
    }
    let version = cluster.job("a")?.spec.value.version
    #expect(try await warnings(service(), on: cluster) == "")
    #expect(cluster.job("a")?.spec.value.version == version, "an id is not kept")
    try await cluster.remove()
  }
}
