import Codec
import HTTP
import Linux
import Testing

private let nomadProgram = Programs.packageFolder + "/.build/nomad/bin/nomad"

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct MigrateTests {
  private static let task = """
    "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]
    """

  @Test func aBatchJobAsNomadShowsItIsAcceptedAndStopHolds() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let job = """
        {"Job": {"ID": "b", "Type": "batch", "Stop": true, "TaskGroups": [{"Name": "g", "Update": null, \(Self.task)}],
         "Update": {"Stagger": 0, "MaxParallel": 0, "HealthCheck": "", "MinHealthyTime": 0, "HealthyDeadline": 0,
                    "ProgressDeadline": 0, "AutoRevert": false, "AutoPromote": false, "Canary": 0}}}
        """
      let answer = try await agent.request(.put, "/v1/jobs", body: job)
      try #require(answer.status == .ok, "\(answer)")
      try await until("the job is dead") { try await agent.get("/v1/job/b")["Status"] == "dead" }
      #expect(try await agent.get("/v1/job/b")["Stop"] == true)
      #expect(try await agent.allocations(of: "b").isEmpty)
      try await agent.succeeds("job", "start", "-detach", "b")
      _ = try await agent.allocation(of: "b", being: "complete")
    }
  }

  /// Another Serai plays the old cluster.
  @Test func aDryRunPlansWithTheNodeMetadataThatARealRunCopies() async throws {
    try await Scratch.with { scratch in
      let agents: [Agent] = try ["old", "new"].map {
        try Agent(scratch, .development, label: $0, clientSettings: #"meta { rack = "r1" }"#, ownCgroup: true)
      }
      for agent in agents {
        try await agent.start()
        try await until("its node is ready") {
          try await agent.get("/v1/nodes").arrayValue?.first?["Status"] == "ready"
        }
      }
      let (old, new) = (agents[0], agents[1])
      try await old.succeeds("node", "meta", "apply", "-unset", "rack", "zone=z9")
      let jobs: [(id: String, constraint: [String], says: String?)] = [
        ("equal", ["${meta.zone}", "=", "z9"], nil), ("matching", ["${meta.zone}", "regexp", "^z[0-9]"], nil),
        ("unset", ["${meta.rack}", "is_not_set", ""], nil),
        ("other", ["${meta.zone}", "=", "z1"], "1 node does not meet the constraint ${meta.zone} = z1"),
        ("gone", ["${meta.rack}", "=", "r1"], "1 node does not meet the constraint ${meta.rack} = r1"),
      ]
      for (id, constraint, _) in jobs {
        let job = """
          {"Job": {"ID": "\(id)", "Type": "batch", "Stop": true, "TaskGroups": [{"Name": "g", \(Self.task),
           "Constraints": [{"LTarget": "\(constraint[0])", "Operand": "\(constraint[1])", "RTarget": "\(constraint[2])"}]}]}}
          """
        try #require(try await old.request(.put, "/v1/jobs", body: job).status == .ok)
      }
      let outcome = try await new.serai(
        "migrate", "-dry-run", "-json", "-from", old.address, "-node", "old=new")
      let results = try JSON.decode([JSONValue].self, from: outcome.output)
      for (id, _, says) in jobs {
        let result: JSONValue = try #require(results.first { $0["Name"]?.stringValue == id }, "\(outcome)")
        let obstacles: [JSONValue] = says.map { [.string("group \"g\" cannot be placed: " + $0)] } ?? []
        #expect(result["Status"] == (says == nil ? "would run" : "would not run"), "\(result)")
        #expect(result["Obstacles"] == .array(obstacles) && !JSON.text(result).contains("planned without"), "\(result)")
      }
      #expect(try await new.get("/v1/jobs") == [])
    }
  }

  @Test(.enabled(if: Files.exists(nomadProgram), "needs Nomad: `make peers` installs it with micromamba"))
  func everythingMovesFromARealNomadWhichStaysAsItWas() async throws {
    try await Scratch.with { scratch in
      // A server alone: nothing runs there, and it asks nothing outside.
      let quiet = """
        disable_update_check = true
        acl { enabled = true }
        advertise {
          http = "127.0.0.1"
          rpc  = "127.0.0.1"
          serf = "127.0.0.1"
        }
        consul {
          auto_advertise   = false
          server_auto_join = false
          client_auto_join = false
        }
        """
      let nomad = try Agent(scratch, .server, label: "nomad", settings: quiet, environment: ["CHECKPOINT_DISABLE": "1"])
      nomad.use(program: nomadProgram)
      try await nomad.start()
      let old = try await Operator.bootstrapping(nomad)
      try await fill(old)
      let secrets = try await fillAccess(old)
      let index = try await old.request(.get, "/v1/jobs?namespace=*").index

      let serai = try Agent(scratch, .development, settings: "acl { enabled = true }")
      try await serai.start()
      var new = try await Operator.bootstrapping(serai)
      let unauthorized = try await new.run(["migrate", "-from", nomad.address])
      #expect(unauthorized.code == 1 && unauthorized.errors.contains("-from-token"), "\(unauthorized)")
      let backwards = try await old.run(["migrate", "-from", serai.address, "-from-token", new.token])
      #expect(backwards.code == 1 && backwards.errors.contains("not a Serai agent"), "\(backwards)")
      new.environment = ["SERAI_MIGRATE_TOKEN": old.token]
      func migrate(_ flags: String...) async throws -> [String: JSONValue] {
        let outcome = try await new.run(["migrate", "-json", "-from", nomad.address] + flags)
        try #require(outcome.code == 2 && !secrets.values.contains { outcome.output.contains($0) }, "\(outcome)")
        let results = try JSON.decode([JSONValue].self, from: outcome.output)
        // Tokens and rules have an id in their names.
        let names: [String] = results.map { result in
          let name: String = result["Name"]?.stringValue ?? ""
          return result["Kind"] == "binding rule" ? "rule" : String(name.split(separator: " (").first ?? "")
        }
        return Dictionary(uniqueKeysWithValues: zip(names, results))
      }
      /// Runs a command of a result's list as it is printed.
      func obey(_ result: JSONValue?, _ words: String, _ variables: [String: String] = [:]) async throws {
        let commands = (result?["ToDo"]?.arrayValue ?? []).flatMap { $0["Commands"]?.arrayValue ?? [] }
        let command = try #require(
          commands.compactMap(\.stringValue).first { $0.contains(words) }, "\(result ?? .null)")
        let folders = [try Programs.path("serai"), nomadProgram].map { $0.dropLast("/serai".count) }
        let environment = [
          "PATH": folders.joined(separator: ":") + ":/usr/bin:/bin", "NOMAD_ADDR": serai.address,
          "NOMAD_TOKEN": new.token,
          "SERAI_MIGRATE_TOKEN": old.token, "CHECKPOINT_DISABLE": "1",
        ]
        let outcome = try await scratch.run(
          "/bin/sh", ["-c", command], environment: environment.merging(variables) { $1 })
        try #require(outcome.code == 0, "\(command): \(outcome)")
      }
      func status(of token: String) async throws -> HTTPStatus {
        try await Operator(agent: serai, token: secrets[token] ?? "").request(.get, "/v1/jobs?namespace=prod").status
      }

      // Nomad has no such policy, so its token that names one must not gain this one's rights.
      try await new.succeeds("acl", "policy", "apply", "local", scratch.folder + "/policy.hcl")
      let plan = try await migrate("-dry-run")
      let differences: String = JSON.text(plan["web"]?["Differences"] ?? .null)
      #expect(differences.contains("own catalog"))
      #expect(!JSON.text(plan["canary"] ?? .null).contains("oversubscription"))
      let expected: [String: JSONValue] = [
        "web": "would run", "nightly": "would run", "stopped": "would run", "huge": "would not run",
        "pooled": "would not run",
        "labelled": "refused", "prod": "would copy", "gpu": "would copy", "reader": "would copy", "ops": "would copy",
        "nomad/jobs/web": "would copy", "configuration": "would copy", "canary": "would run", "bound": "would copy",
        "Bootstrap Token": "unchanged", "ci": "would copy", "admin": "left", "stray": "left", "sso": "would copy",
        "rule": "would copy",
      ]
      #expect(plan.filter { $0.key != "default" }.compactMapValues { $0["Status"] } == expected, "\(plan)")
      #expect(
        JSON.text(plan["huge"] ?? .null).contains("memory")
          && JSON.text(plan["labelled"] ?? .null).contains("selinux_label"))
      #expect(try await new.request(.get, "/v1/namespace/prod").status == .notFound)

      #expect(try await migrate().values.count { $0["Status"] == "copied" } >= 10)
      try await until("the task has read its variable", orSay: { serai.logText }) {
        (try? await new.succeeds("alloc", "logs", "-namespace", "prod", "-job", "web"))?.contains("hunter2") == true
      }
      #expect(try await new.request(.get, "/v1/job/stopped").json["Stop"] == true)
      #expect(try await new.succeeds("job", "inspect", "-hcl", "nightly").contains("@yearly"))
      let again = try await migrate()
      #expect(again.filter { $0.value["Status"] != "unchanged" }.keys.sorted() == ["admin", "labelled", "stray"])

      let scheduler = try await new.request(.get, "/v1/operator/scheduler/configuration").json["SchedulerConfig"]
      #expect(scheduler?["MemoryOversubscriptionEnabled"] == true && scheduler?["SchedulerAlgorithm"] == "spread")
      #expect(try await new.request(.get, "/v1/acl/policy/bound").json["JobACL"]?["JobID"] == "web")
      #expect(try await [status(of: "ci"), status(of: "stray"), status(of: "admin")] == [.ok, .forbidden, .forbidden])
      let canary = try await new.request(.get, "/v1/job/canary").json
      #expect(canary["Meta"]?["v"] == "1" && canary["VersionTag"]?["Name"] == "good")
      try await obey(again["canary"], "-version 1")
      try await obey(again["admin"], "acl token create")
      try await obey(again["sso"], "auth-method update", ["OIDC_CLIENT_SECRET": #"ses"a\me"#])
      let ci = try await Operator(agent: serai, token: secrets["ci"] ?? "").request(.get, "/v1/acl/token/self").json
      #expect(ci["ExpirationTime"]?.stringValue != nil)
      try await new.succeeds("acl", "token", "delete", ci["AccessorID"]?.stringValue ?? "")

      let planned = try await new.run(["job", "plan", scratch.folder + "/web.hcl"])
      #expect(planned.code == 0 && !planned.output.contains("create/destroy"), "\(planned)")

      try await new.succeeds("var", "put", "-force", "-namespace", "prod", "nomad/jobs/web", "password=other")
      #expect(try await migrate()["nomad/jobs/web"]?["Status"] == "kept")
      let last = try await migrate("-overwrite")
      #expect(last["nomad/jobs/web"]?["Status"] == "copied" && last["admin"]?["Status"] == "unchanged")
      #expect(last["sso"]?["ToDo"] == [] && last["rule"]?["Status"] == "unchanged")
      // Neither the revocation nor the newer version is undone.
      #expect(try await status(of: "ci") == .forbidden)
      #expect(try await new.request(.get, "/v1/job/canary").json["Meta"]?["v"] == "2")
      let weak = try await new.run(["migrate", "-dry-run", "-from", nomad.address, "-from-token", secrets["ci"] ?? ""])
      #expect(weak.output.contains("unread ACL tokens") && weak.output.contains("unread the scheduler"), "\(weak)")
      #expect(try await old.request(.get, "/v1/jobs?namespace=*").index == index)
      try await obey(last["nightly"], "nomad job stop")
      #expect(try await old.request(.get, "/v1/job/nightly").json["Stop"] == true)
      // That stop turns the job's scaling policy off in Nomad.
      try await obey(last["web"], "nomad job stop")
      #expect(try await migrate()["web"]?["Status"] == "unchanged")
      try await new.succeeds("job", "stop", "-detach", "canary")
      try await new.succeeds("job", "stop", "-detach", "-namespace", "prod", "web")
    }
  }

  /// - Returns: the secrets that no output may have, those of tokens by their names.
  private func fillAccess(_ nomad: Operator) async throws -> [String: String] {
    try await nomad.succeeds(
      "acl", "policy", "apply", "-namespace", "prod", "-job", "web", "bound", nomad.agent.scratch.folder + "/policy.hcl"
    )
    try await nomad.succeeds(
      "acl", "auth-method", "create", "-name", "sso", "-type", "OIDC", "-max-token-ttl", "1h", "-token-locality",
      "local",
      "-config",
      #"{"OIDCDiscoveryURL": "\#(nomad.agent.address)", "OIDCClientID": "it's", "OIDCClientSecret": "sesame"}"#)
    try await nomad.succeeds(
      "acl", "binding-rule", "create", "-auth-method", "sso", "-bind-type", "role", "-bind-name", "ops")
    var secrets: [String: String] = ["variable": "hunter2", "client": "sesame", "bootstrap": nomad.token]
    for (name, rights) in [
      "ci": #""Type": "client", "Roles": [{"Name": "ops"}], "ExpirationTTL": "2h""#,
      "stray": #""Type": "client", "Policies": ["local"]"#, "admin": #""Type": "management""#,
    ] {
      let answer = try await nomad.request(.post, "/v1/acl/token", body: #"{"Name": "\#(name)", \#(rights)}"#)
      secrets[name] = try #require(answer.json["SecretID"]?.stringValue)
    }
    return secrets
  }

  private func fill(_ nomad: Operator) async throws {
    let scratch = nomad.agent.scratch
    try await nomad.succeeds("namespace", "apply", "-description", "Production", "prod")
    try await nomad.succeeds(
      "node", "pool", "apply", try scratch.write("pool.hcl", #"node_pool "gpu" { description = "GPUs" }"#))
    try await nomad.succeeds(
      "acl", "policy", "apply", "reader", try scratch.write("policy.hcl", #"namespace "prod" { policy = "read" }"#))
    try await nomad.succeeds("acl", "role", "create", "-name", "ops", "-policy", "reader")
    try await until("Nomad's key ring is ready") {
      try await nomad.run(["var", "put", "-namespace", "prod", "nomad/jobs/web", "password=hunter2"]).code == 0
    }
    func job(_ name: String, _ job: String = "", group: String = "", task: String = "") async throws {
      let text = """
        job "\(name)" {
          \(job)
          group "g" {
            \(group)
            task "t" {
              driver = "raw_exec"
              config {
                command = "/bin/sh"
                args    = ["-c", "echo $WORD; exec sleep 600"]
              }
              \(task)
            }
          }
        }
        """
      try await nomad.succeeds("job", "run", "-detach", try scratch.write("\(name).hcl", text))
    }
    let template = """
      template {
        data        = "WORD={{ with nomadVar \\"nomad/jobs/web\\" }}{{ .password }}{{ end }}"
        destination = "secrets/env"
        env         = true
      }
      """
    try await job(
      "web", #"namespace = "prod""#,
      group: "scaling { max = 2 }\nservice { name = \"web\" }\nnetwork {\n port \"http\" {}\n}",
      task: template)
    try await job("nightly", "type = \"batch\"\nperiodic { crons = [\"@yearly\"] }")
    try await nomad.succeeds("job", "periodic", "force", "-detach", "nightly")
    try await nomad.succeeds(
      "operator", "scheduler", "set-config", "-memory-oversubscription=true", "-scheduler-algorithm=spread")
    for version in [1, 2] {
      try await job(
        "canary", "meta { v = \"\(version)\" }", group: "update { canary = 1 }",
        task: "resources {\n memory = 20\n memory_max = 200\n}")
      try await until("Nomad deploys it") {
        try await nomad.request(.get, "/v1/job/canary/deployments").json.arrayValue?.count == version
      }
      guard version == 1 else { break }
      // No node is there to make it stable.
      _ = try await nomad.request(
        .post, "/v1/job/canary/stable", body: #"{"JobID": "canary", "JobVersion": 0, "Stable": true}"#)
      try await nomad.succeeds("job", "tag", "apply", "-name", "good", "canary")
    }
    try await job("stopped")
    try await nomad.succeeds("job", "stop", "-detach", "stopped")
    try await job("huge", task: "resources { memory = 100000000 }")
    try await job("pooled", #"node_pool = "gpu""#)
    try await job(
      "labelled", group: "volume \"v\" {\n type = \"host\"\n source = \"v\"\n}",
      task: "volume_mount {\n volume = \"v\"\n destination = \"/v\"\n selinux_label = \"Z\"\n}")
    try await until("Nomad has settled") {
      let evaluations = try await nomad.request(.get, "/v1/evaluations?namespace=*").json.arrayValue ?? []
      return !evaluations.contains { $0["Status"] == "pending" }
    }
  }
}
