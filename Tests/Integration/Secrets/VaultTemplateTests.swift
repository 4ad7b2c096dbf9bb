import Codec
import HTTP
import Linux
import Testing

/// Recipes of Vault's and Nomad's manuals, against a real Vault.
@Suite(.enabled(if: isRoot, needsRoot), .enabled(if: RealVault.isAvailable, "needs Vault from conda-forge: make peers"))
struct VaultTemplateTests {
  private static let settings = """
    vault {
      default_identity { filepath = "secrets/identity" }
    }
    client {
      template {
        function_denylist            = ["plugin"]
        vault_default_lease_duration = "1h"
      }
    }
    """

  @Test func secretsAreSplitIntoFilesAndReadAnewForARestart() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch, settings: Self.settings)
      let agent = vault.agent
      try await vault.role("all", ["token_period": "1h"])
      try await vault.write("secret/data/db", ["data": ["password": "old", "port": 5432]])
      try await vault.write("sys/mounts/pki", ["type": "pki"])
      try await vault.write(
        "pki/root/generate/internal", ["common_name": "example.com", "key_type": "ec", "ttl": "24h"])
      try await vault.write("pki/roles/web", ["allow_any_name": true, "key_type": "ec", "ttl": "1h"])
      let blocks =
        "vault { role = \"all\" }\n"
        + secretTemplate(
          "db", #"{{ with (secret "secret/db").Data.data }}{{ printf "%s:%s" .password .port }}{{ end }}"#)
        + secretTemplate(
          "bundle",
          #"{{ with pkiCert "pki/issue/web" "common_name=web.example.com" }}{{ .Cert }}"#
            + #"{{ .Key | writeToFile (print (env "NOMAD_SECRETS_DIR") "/tls/key") "" "" "0400" }}"#
            + #"{{ .Cert | writeToFile "secrets/tls/chain" "" "" "0644" }}"#
            + #"{{ .CA | writeToFile "secrets/tls/chain" "" "" "0644" "append" }}{{ end }}"#)
      for (name, renders) in [("anew", true), ("kept", false)] {
        let group = "restart { render_templates = \(renders) }"
        try await agent.submit(name, shellJob(name, script: "exec sleep 600", group: group, task: blocks))
      }
      let (anew, kept) = (try await RunningTask("anew", on: agent), try await RunningTask("kept", on: agent))
      func key(of task: RunningTask) async throws -> String {
        let key = try await task.output("openssl pkey -in /secrets/tls/key -pubout")
        #expect(try await task.output("openssl x509 -in /secrets/tls/chain -noout -pubkey") == key)
        #expect(try await task.output("cd /secrets/tls; stat -c %a key; grep -c BEGIN chain") == "400\n2")
        return key
      }
      let keys = (anew: try await key(of: anew), kept: try await key(of: kept))
      #expect(try await anew.output("cat /secrets/db; test -s /secrets/identity") == "old:5432")

      try await vault.write("secret/data/db", ["data": ["password": "new", "port": 5432]])
      for (name, task) in [("anew", anew), ("kept", kept)] {
        try await agent.succeeds("alloc", "restart", task.allocation.id)
        _ = try await agent.allocation(of: name, "it runs again") {
          $0.task.restarts == 1 && $0.task.state == "running"
        }
      }
      #expect(try await anew.output("cat /secrets/db") == "new:5432")
      #expect(try await kept.output("cat /secrets/db") == "old:5432")
      #expect(try await key(of: anew) != keys.anew)
      #expect(try await key(of: kept) == keys.kept)

      // An AppRole's secret id is replaced before it expires, and so is what is written beside the template's file.
      try await vault.write("sys/auth/approle", ["type": "approle"])
      try await vault.write("auth/approle/role/app", ["secret_id_ttl": "2s"])
      let text =
        #"{{ (secret "auth/approle/role/app/secret-id" "").Data.secret_id | writeToFile "secrets/id" "" "" "0600" }}"#
      try await agent.submit(
        "role",
        shellJob("role", script: "exec sleep 600", task: "vault { role = \"all\" }\n" + secretTemplate("empty", text)))
      let role = try await RunningTask("role", on: agent)
      _ = try await role.change(of: "cat /secrets/id", from: try await role.output("cat /secrets/id"))
      for name in ["anew", "kept", "role"] { try await agent.stop(name) }
    }
  }

  /// A child token is a leased secret: it is renewable, and Vault revokes it with the task's token.
  private static func childToken(lasting ttl: String) -> String {
    #"{{ (secret "auth/token/create" "ttl=\#(ttl)").Auth.ClientToken }}"#
  }

  @Test func aRestartForANewTokenHasThatTokensLeases() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch, settings: Self.settings)
      let agent = vault.agent
      try await vault.role("short", ["token_period": "20s"])

      let blocks = "vault { role = \"short\" }\n" + secretTemplate("lease", Self.childToken(lasting: "1h"))
      let script = "cat /secrets/lease > /local/at-start; exec sleep 600"
      try await agent.submit("app", shellJob("app", script: script, task: blocks))
      let task = try await RunningTask("app", on: agent)
      let first = try await task.change(of: "cat /local/at-start", from: "")

      let token = try await task.output("cat /secrets/vault_token")
      try await vault.write("auth/token/revoke", ["token": .string(token)])

      // The template's change_mode is noop, so only the restart for the token can deliver the new lease.
      let second = try await task.change(of: "cat /local/at-start", from: first)
      #expect(try await vault.isValid(second.filter { !$0.isWhitespace }))
      try await agent.stop("app")
    }
  }

  @Test func aLeaseThatIsRenderedOnceIsRenewedByTheNextAgent() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch, settings: Self.settings)
      let agent = vault.agent
      try await vault.role("all", ["token_period": "1h"])

      let blocks = """
        vault { role = "all" }
        template {
          destination = "secrets/lease"
          once        = true
          data        = <<-EOT
            \(Self.childToken(lasting: "40s"))
          EOT
        }
        """
      try await agent.submit("app", shellJob("app", script: "exec sleep 600", task: blocks))
      let task = try await RunningTask("app", on: agent)
      let lease = try await task.output("cat /secrets/lease").filter { !$0.isWhitespace }

      func expiry() async throws -> String? {
        try await vault.request(.get, "auth/token/lookup-self", token: lease).json["data"]?["expire_time"]?.stringValue
      }
      try await agent.restart()
      let before = try #require(try await expiry())

      _ = try await eventually("the lease is renewed", every: .milliseconds(500)) {
        try await expiry().flatMap { $0 == before ? nil : $0 }
      }
      try await agent.stop("app")
    }
  }
}
