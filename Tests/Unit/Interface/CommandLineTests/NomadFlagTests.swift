import Codec
import HTTP
import Linux
import TestKit
import Testing

@testable import CommandLine

/// Commands and flags that scripts for Nomad use.
@Suite(.timeLimit(.minutes(10))) struct NomadFlagTests {
  @Test func aFlagWithoutEffectWarnsAndTheCommandGoesOn() async throws {
    let path = "/v1/operator/scheduler/configuration"
    let (outcome, agent) = try await FakeAgent.run(
      [
        "operator", "scheduler", "set-config", "-pause-eval-broker", "-node-limit-for-feasibility-checks=5",
        "-insecure",
      ],
      ["GET " + path: ["{}"], "PUT " + path: [#"{"Updated": true}"#]])
    #expect(
      outcome.status == 0 && outcome.errors.hasPrefix("-node-limit-for-feasibility-checks: this option has no effect"))
    #expect(try agent.body(1)["PauseEvalBroker"] == true)
  }

  @Test(arguments: [
    (#"{"raft": {"num_peers": "2"}}"#, 0), (#"{"raft": {"num_peers": "1"}}"#, 2),
    (#"{"client": {"heartbeat_ttl": "10s", "last_heartbeat": "1s", "known_servers": "a:1,b:1"}}"#, 0),
    (#"{"client": {"heartbeat_ttl": "10s", "last_heartbeat": "11s", "known_servers": "a:1,b:1"}}"#, 2),
    (#"{"client": {"heartbeat_ttl": "10s", "last_heartbeat": "1s", "known_servers": "a:1"}}"#, 2), ("[", 2),
  ])
  func checkHasTheStatusOfNagios(_ stats: String, _ status: Int) async throws {
    let outcome = try await FakeAgent.run(
      ["check", "-min-peers=2", "-min-servers=2"], ["GET /v1/agent/self": [.init(#"{"stats": \#(stats)}"#)]]
    ).outcome
    #expect(outcome.status == status, "\(outcome)")
  }

  @Test func aPlanIsPrintedAsJSONOrByATemplate() async throws {
    let folder = try TemporaryFolder(files: ["j.json": #"{"Job": {"ID": "j"}}"#])
    let answers: [String: [FakeAgent.Answer]] = [
      "PUT /v1/job/j/plan": [#"{"JobModifyIndex": 9, "Annotations": {"DesiredTGUpdates": {"g": {"Place": 1}}}}"#]
    ]
    let plan = ["job", "plan", "-json", folder.file("j.json")]
    let (json, agent) = try await FakeAgent.run(plan + ["-json-output", "-vault-namespace=v"], answers)
    #expect(try json.status == 1 && JSON.decode(JSONValue.self, from: json.output)["JobModifyIndex"] == 9)
    #expect(try agent.body(0)["Job"]?["VaultNamespace"] == "v")
    #expect(try await FakeAgent.run(plan + ["-t", "{{.JobModifyIndex}}"], answers).outcome.output.hasPrefix("9"))
    let printed = await runTool(["job", "run", "-json", "-output", "-consul-namespace=c", folder.file("j.json")])
    #expect(try JSON.decode(JSONValue.self, from: printed.output)["Job"]?["ConsulNamespace"] == "c")
  }

  @Test func servicesAreListedByName() async throws {
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/services": [#"[{"Namespace": "default", "Services": [{"ServiceName": "web"}, {"ServiceName": "db"}]}]"#]
    ]
    let output = try await FakeAgent.run(["service", "list", "-name=web"], answers).outcome.output
    #expect(output.contains("web") && !output.contains("db"))
  }

  @Test func aLoginChoosesItsMethodByType() async throws {
    let methods = #"[{"Name": "sso", "Type": "OIDC", "Default": true}, {"Name": "ci", "Type": "JWT"}]"#
    let agent = try await FakeAgent.run(
      ["login", "-type=jwt", "-login-token=x"],
      ["GET /v1/acl/auth-methods": [.init(methods)], "PUT /v1/acl/login": ["{}"]]
    ).agent
    #expect(try agent.body(1)["AuthMethodName"] == "ci")
  }

  @Test func aTokenIsCreatedWithGivenIDs() async throws {
    let (accessor, secret) = ("33374156-9f81-4b14-83d4-a2f1f87dbf99", "8d87a371-3594-41e4-8ae1-3980122b0f25")
    let folder = try TemporaryFolder(files: ["secret": secret + "\n"])
    let create = ["acl", "token", "create", "-policy=p", "-accessor", accessor]
    let (outcome, agent) = try await FakeAgent.run(
      create + [folder.file("secret")], ["GET /v1/acl/policy/p": ["{}"], "PUT /v1/acl/token/\(accessor)": ["{}"]])
    #expect(try outcome.status == 0 && agent.body(2)["SecretID"] == .string(secret), "\(outcome)")
    #expect(await runTool(create).errors.contains("go together"))
  }

  @Test func aLockThatIsHeldEndsTheCommandEarly() async throws {
    let (outcome, agent) = try await FakeAgent.run(
      ["var", "lock", "-early-return", "-shell", "leader", "exit 7"],
      ["PUT /v1/var/leader": [.init("{}", status: .conflict)]])
    #expect(outcome.status == 0 && agent.asked.count { $0.hasPrefix("PUT") } == 1, "\(outcome)")
  }

  @Test func thePolicyForVaultNamesTheMount() async throws {
    let vault: [String: [FakeAgent.Answer]] = [
      "GET /v1/sys/auth": [#"{"data": {"jwt-nomad/": {"accessor": "a"}}}"#],
      "GET /v1/auth/jwt-nomad/config": [#"{"data": {"a": 1}}"#],
      "GET /v1/sys/policies/acl/nomad-workloads": [.init(#"{"errors": []}"#, status: .notFound)],
      "POST /v1/sys/policies/acl/nomad-workloads": [.init("", status: .noContent)],
    ]
    let (outcome, agent) = try await FakeAgent.run(
      ["setup", "vault", "-y", "-kv-path=/team/kv/"], vault, environment: ["VAULT_TOKEN": "t"], as: "VAULT_ADDR")
    let place = try #require(agent.asked.firstIndex(of: "POST /v1/sys/policies/acl/nomad-workloads"), "\(outcome)")
    #expect(try agent.body(place)["policy"]?.stringValue?.hasPrefix("path \"team/kv/data/") == true)
  }

  @Test func keysThatVaultCannotFetchPointToTheClientCertificate() async throws {
    let vault: [String: [FakeAgent.Answer]] = [
      "GET /v1/sys/auth": [#"{"data": {"jwt-nomad/": {"type": "jwt", "accessor": "auth_jwt_1"}}}"#],
      "POST /v1/auth/jwt-nomad/config": [.init(#"{"errors": ["error checking jwks URL"]}"#, status: .badRequest)],
    ]
    let (outcome, _) = try await FakeAgent.run(
      ["setup", "vault", "-y", "-jwks-url=https://agent:4646/keys"], vault, environment: ["VAULT_TOKEN": "t"],
      as: "VAULT_ADDR")
    #expect(outcome.status == 1 && outcome.errors.contains("verify_https_client"), "\(outcome)")
  }

  @Test func theStatusOfConsulIsCapturedWithItsToken() async throws {
    let folder = try TemporaryFolder(files: [:])
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/agent/members": ["{}"], "GET /v1/nodes": ["[]"], "GET /v1/agent/metrics": [#"{"Gauges": []}"#],
    ]
    let (outcome, agent) = try await FakeAgent.run(
      ["operator", "debug", "-duration=0s", "-consul-token=c", "-output", folder.path], answers, as: "CONSUL_HTTP_ADDR")
    let file = folder.file("nomad-debug-2026-07-23-123525Z/cluster/consul-agent-metrics.json")
    #expect(try Files.readText(file).contains("Gauges"), "\(outcome)")
    #expect(agent.requests.count { $0.headers["X-Consul-Token"] == "c" } == 5)
  }
}
