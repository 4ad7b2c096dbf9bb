import Codec
import Glibc
import HTTP
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .enabled(if: RealVault.isAvailable, "needs Vault from conda-forge: make peers"))
struct VaultTests {
  private static let counter = "trap 'echo x >>/local/signals' HUP; while :; do sleep 0.1; done"

  @Test func tokensOfAnEarlierBootAreRevokedByARoleThatMay() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch)
      let (agent, folder) = (vault.agent, vault.agent.dataFolder + "/client/vault-accessors")
      try await vault.role("all", ["token_period": "1h"])
      func token(of name: String, role: String) async throws -> String {
        try await agent.submit(name, shellJob(name, script: Self.counter, task: "vault { role = \"\(role)\" }"))
        return try await RunningTask(name, on: agent).output("cat /secrets/vault_token")
      }
      func files() throws -> [String] {
        try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name)
      }
      let lost = try await token(of: "lost", role: "all")
      let file = try await eventually("the accessor is on disk") { (try? files())?.first { !$0.hasSuffix(".new") } }
      #expect(!HostProcess.text("\(folder)/\(file)").contains(lost))
      let kept = try await token(of: "kept", role: "all")
      try await agent.kill()
      try Files.rename("\(folder)/\(file)", to: folder + "/earlier")
      try Files.replace(folder + "/damaged", with: [0xFF, 0xFF])
      try await agent.start()

      _ = try await token(of: "plain", role: "nomad-workloads")
      try await until("the refusal is logged") { agent.logText.contains("stay valid until they expire") }
      #expect(try await vault.isValid(lost))
      _ = try await token(of: "mighty", role: "all")
      try await until("the lost token is revoked") { try await !vault.isValid(lost) }
      #expect(try await vault.isValid(kept))
      for job in ["lost", "kept", "plain", "mighty"] { try await agent.stop(job) }
      try await until("no accessor is left") { try files().isEmpty }
    }
  }

  @Test func aTaskReadsWritesAndIsIssuedSecrets() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch)
      let agent = vault.agent
      try await vault.role("all", ["token_period": "1h"])
      try await vault.write("sys/mounts/old", ["type": "kv"])
      try await vault.write("old/app", ["key": "one", "ttl": "1s"])
      try await vault.write("secret/data/app/db", ["data": ["password": "hunter2", "port": 5432]])
      try await vault.write("sys/mounts/pki", ["type": "pki"])
      try await vault.write(
        "pki/root/generate/internal", ["common_name": "example.com", "key_type": "ec", "ttl": "24h"])
      try await vault.write("pki/roles/web", ["allow_any_name": true, "key_type": "ec", "ttl": "1h"])
      let issue = #""pki/issue/web" "common_name=web.example.com""#
      let blocks =
        """
        vault {
          role     = "all"
          policies = ["ignored"]
        }
        secret "db" {
          provider = "vault"
          path     = "secret/data/app/db"
          config { engine = "kv_v2" }
        }
        env { DATABASE = "${secret.db.password}:${secret.db.port}" }

        """
        + secretTemplate(
          "static",
          #"{{ (secret "secret/data/app/db").Data.data.password }} {{ (secret "secret/app/db?version=1").Data.data.port }} "#
            + #"{{ secrets "secret/app" }} {{ secrets "secret/none" }} {{ (secret "sys/tools/hash" "input=YQ==").Data.sum | len }}"#
        )
        + secretTemplate("old", #"{{ with secret "old/app" }}{{ .Data.key }}{{ end }}"#, mode: "signal")
        + secretTemplate("cert", "{{ with pkiCert \(issue) }}{{ .Cert }}{{ .CA }}{{ end }}", mode: "restart")
        + secretTemplate("key", "{{ with secret \(issue) }}{{ .Data.private_key }}{{ end }}", mode: "restart")
      let file = try scratch.write("app.hcl", shellJob("app", script: Self.counter, task: blocks))
      let run = try await agent.serai("job", "run", "-detach", file)
      #expect(run.code == 0 && (run.output + run.errors).contains("policies has no effect"), "\(run)")
      let task = try await RunningTask("app", on: agent)
      #expect(try await task.output("echo $DATABASE; cat /secrets/static") == "hunter2:5432\nhunter2 5432 [db] [] 64")
      #expect(
        try await task.output("openssl x509 -in /secrets/cert -noout -pubkey")
          == task.output("openssl pkey -in /secrets/key -pubout"))
      let token = try await task.output("cat /secrets/vault_token")
      #expect(try await task.output("echo $VAULT_TOKEN") == token)
      #expect(try await vault.isValid(token))

      // The next agent keeps the token and the certificate, and follows changes.
      let certificate = try await task.output("cat /secrets/cert")
      try await agent.kill()
      try await agent.start()
      try await vault.write("old/app", ["key": "two", "ttl": "1s"])
      #expect(try await task.change(of: "cat /secrets/old", from: "one") == "two")
      _ = try await task.change(of: "cat /local/signals", from: "")
      #expect(
        try await task.output("echo $VAULT_TOKEN $DATABASE; cat /secrets/cert")
          == "\(token) hunter2:5432\n\(certificate)")
      #expect(try await task.report.restarts == 0)

      // A revoked token is replaced, which restarts the task.
      try await vault.write("auth/token/revoke", ["token": .string(token)])
      let next = try await task.change(of: "cat /secrets/vault_token", from: token)
      _ = try await agent.allocation(of: "app", "the task has restarted") {
        $0.task.restarts == 1 && $0.task.state == "running"
      }
      let found = try await scratch.run(
        "/bin/grep", ["-rlF", "-e", next, "-e", token, "-e", "hunter2", agent.dataFolder, agent.logPath])
      #expect(found.output == "")
      try await agent.stop("app")
      try await until("the token is revoked") { try await !vault.isValid(next) }
    }
  }

  @Test func theRoleOfSetupLetsAJobReadOnlyItsOwnSecrets() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch)
      let agent = vault.agent
      #expect(try await vault.setup("-y").output.contains("exists already"))
      #expect(try await vault.setup("-destroy").errors.contains("Nothing was changed"))
      func job(_ name: String, reading path: String, vault options: String = "", pipe: String = "") -> String {
        let text = "{{ with secret \"secret/data/default/\(path)\" }}{{ .Data.data.key \(pipe) }}{{ end }}"
        return shellJob(name, script: "sleep 600", task: "vault {\n\(options)\n}\n" + secretTemplate("value", text))
      }
      try await agent.submit("own", job("own", reading: "own/config", vault: "env = false\ndisable_file = true"))
      try await agent.submit("other", job("other", reading: "own/config"))
      try await agent.submit("roleless", job("roleless", reading: "roleless", vault: "role = \"none\""))
      try await vault.write("secret/data/default/broken", ["data": ["key": "hunter2"]])
      try await agent.submit("broken", job("broken", reading: "broken", pipe: "| parseInt"))
      try await agent.event(of: "own", containing: "until it is in Vault")
      try await vault.write("secret/data/default/own/config", ["data": ["key": "mine"]])
      let task = try await RunningTask("own", on: agent)
      #expect(
        try await task.output("echo \"[$VAULT_TOKEN]\"; ls /secrets; cat /secrets/value") == "[]\napi.sock\nvalue\nmine"
      )
      #expect(try await agent.event(of: "other", containing: "permission denied").status == "pending")
      #expect(try await agent.event(of: "roleless", containing: "role \"none\" could not be found").status == "pending")
      #expect(try await !JSON.text(agent.event(of: "broken", containing: "Template failed").json).contains("hunter2"))
      for name in ["own", "other", "roleless", "broken"] { try await agent.stop(name) }
      #expect(try await vault.setup("-destroy", "-y").code == 0)
      #expect(try await vault.request(.get, "sys/auth").json["jwt-nomad/"] == nil)
    }
  }

  @Test func outagesStopNoTask() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch)
      let agent = vault.agent
      try await vault.role("all", ["token_period": "1h"])
      try await vault.write("sys/mounts/old", ["type": "kv"])
      try await vault.write("old/app", ["key": "one", "ttl": "1s"])
      let blocks = "vault { role = \"all\" }\n" + secretTemplate("value", #"{{ (secret "old/app").Data.key }}"#)
      try await agent.submit("app", shellJob("app", script: "sleep 600", task: blocks))
      let task = try await RunningTask("app", on: agent)
      let before = try await task.output("cat /secrets/value /secrets/vault_token")
      for fault in [RealVault.Fault.status(403), .status(429), .status(500), .slow] {
        vault.fail(with: fault)
        try await until("a request has met \(fault)") { vault.failedRequests > 0 }
      }
      try await vault.write("sys/seal", [:])
      vault.fail(with: nil)
      try await agent.submit("late", shellJob("late", script: "sleep 600", task: blocks))
      try await agent.event(
        of: "late", containing: "Waiting for a Vault token: POST /v1/auth/jwt-nomad/login answered 503: Vault is sealed"
      )
      try await agent.event(of: "app", containing: "stale since")
      #expect(try await task.output("cat /secrets/value /secrets/vault_token") == before)
      #expect(try await task.report.restarts == 0)
      try await vault.unseal()
      _ = try await RunningTask("late", on: agent)

      // With Vault gone, a task can still be restarted and stopped.
      kill(vault.pid, SIGKILL)
      try await agent.succeeds("alloc", "restart", task.allocation.id)
      _ = try await agent.allocation(of: "app", "it runs again") { $0.task.restarts == 1 && $0.task.state == "running" }
      #expect(try await task.output("cat /secrets/value /secrets/vault_token") == before)
      for name in ["app", "late"] { try await agent.stop(name) }
    }
  }

  private static let postgres: String? =
    ((12...30).map { "/usr/lib/postgresql/\($0)/bin" } + [RealVault.folder]).first { Files.exists($0 + "/initdb") }

  @Test(.enabled(if: postgres != nil, "needs PostgreSQL: make peers"))
  func aDatabasePasswordIsRotatedUnderARunningTask() async throws {
    try await Scratch.with { scratch in
      let (programs, port) = (try #require(Self.postgres), try FreePorts.next())
      // PostgreSQL refuses to run as root. In a user namespace it is another user with root's access to the files.
      let start =
        "\(programs)/initdb -N -A trust -U vault -D $0 && exec \(programs)/postgres -F -D $0 -k '' -h 127.0.0.1 -p \(port)"
      let rules = try scratch.write(
        "hba.conf", "host all vault 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
      let database = try scratch.launch(
        "/usr/bin/unshare",
        ["--map-user=1", "/bin/sh", "-c", start + " -c hba_file=\(rules)", scratch.folder + "/postgres"])
      scratch.atEnd {
        // Killed outright, it would leave its workers and its shared memory.
        kill(database.pid, SIGINT)
        try await until("PostgreSQL has stopped") { !Files.exists(scratch.folder + "/postgres/postmaster.pid") }
      }
      func logsIn(_ credentials: String) async throws -> Bool {
        try await scratch.run(
          programs + "/psql", ["-wc", "select 1", "postgres://\(credentials)@127.0.0.1:\(port)/postgres"]
        ).code == 0
      }
      let vault = try await RealVault(scratch)
      try await until("PostgreSQL answers", orSay: { HostProcess.text(database.log) }) { try await logsIn("vault") }
      // The token lasts only as long as it is renewed, and the leases end with it.
      try await vault.role("all", ["token_period": "6s"])
      try await vault.write("sys/mounts/database", ["type": "database"])
      try await vault.write(
        "database/config/main",
        [
          "plugin_name": "postgresql-database-plugin", "allowed_roles": "app",
          "connection_url": .string("postgresql://vault@127.0.0.1:\(port)/postgres?sslmode=disable"),
        ])
      try await vault.write(
        "database/roles/app",
        [
          "db_name": "main", "default_ttl": "6s", "max_ttl": "11s",
          "creation_statements": #"CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}';"#,
        ])
      let text = #"{{ with secret "database/creds/app" }}{{ .Data.username }}:{{ .Data.password }}{{ end }}"#
      let blocks = "vault { role = \"all\" }\n" + secretTemplate("db", text, mode: "signal")
      try await vault.agent.submit("app", shellJob("app", script: Self.counter, task: blocks))
      let task = try await RunningTask("app", on: vault.agent)
      let first = try await task.output("cat /secrets/db")
      #expect(try await logsIn(first))
      #expect(try await !logsIn(first + "wrong"))
      let second = try await task.change(of: "cat /secrets/db", from: first)
      #expect(try await logsIn(second))
      _ = try await task.change(of: "cat /local/signals", from: "")
      try await until("the first user is dropped", every: .milliseconds(250)) { try await !logsIn(first) }
      #expect(try await task.report.restarts == 0)
      let last = try await task.output("cat /secrets/db")
      try await vault.agent.stop("app")
      try await until("the last user is dropped", every: .milliseconds(250)) { try await !logsIn(last) }
    }
  }
}
