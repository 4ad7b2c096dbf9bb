import Codec
import HTTP
import Linux
import Testing

/// Every HTTP client through a real proxy, with successes and errors behind it. botocore checks the signatures for AWS.
@Suite(
  .enabled(if: ForwardProxy.isAvailable, "needs root, tinyproxy-bin and python3-botocore"), .timeLimit(.minutes(10)))
struct ProxyTests {
  @Test(arguments: [false, true]) func aNodeWorksBehindAProxy(hasPassword: Bool) async throws {
    try await Scratch.with { scratch in
      let proxy = try await ForwardProxy(scratch, hasPassword: hasPassword)
      let agent = try Agent(
        scratch, .development,
        settings: """
          consul {
            address = "\(proxy.https("consul"))"
            ca_file = "\(proxy.caFile)"
          }
          vault {
            enabled = true
            address = "\(proxy.https("vault"))"
            ca_file = "\(proxy.caFile)"
            default_identity {
              aud = ["vault.io"]
              ttl = "1h"
            }
          }
          """,
        clientSettings: """
          images { ca_file = "\(proxy.caFile)" }
          log_sink "loki" {
            type    = "loki"
            address = "\(proxy.https("loki"))"
            ca_file = "\(proxy.caFile)"
          }
          """,
        serverSettings: """
          autoscaler {
            enabled = true
            apm "prometheus" {
              driver = "prometheus"
              config = { address = "\(proxy.https("prometheus"))", ca_cert = "\(proxy.caFile)" }
            }
          }
          """, environment: proxy.environment)
      try await agent.start()
      async let pulls: Void = images(agent, proxy)
      async let downloads: Void = artifacts(agent, proxy)
      async let templates: Void = secrets(agent)
      async let commands: Void = commandsAndScaling(agent, proxy)
      _ = try await (pulls, downloads, templates, commands)
      // The batch that Loki refused is sent again.
      try await proxy.waitForAnswer("loki 204")
      try await until("the refusal is logged") { agent.logText.contains("answered 503") }
      #expect(!proxy.answered.contains(" 421 ") && !agent.logText.contains("pass%2Dword"), "\(proxy.answered)")
    }
  }

  private func images(_ agent: Agent, _ proxy: ForwardProxy) async throws {
    try await agent.succeeds("image", "pull", proxy.https("registry") + "/app:1")
    let denied = try await agent.serai("image", "pull", proxy.https("registry") + "/denied:1")
    #expect(denied.code != 0 && denied.errors.contains("403 (not for you)"), "\(denied)")
    // Loopback is reached directly, and although the certificate is for other names.
    try await agent.succeeds("image", "pull", "127.0.0.1:\(proxy.securePort)/app:1")
  }

  private static func batch(_ name: String, script: String = "echo started", _ task: String) -> String {
    let once = "restart { attempts = 0 }\nreschedule { attempts = 0 }"
    return shellJob(name, type: "batch", script: script, group: once, task: task, memory: 32)
  }

  private func artifacts(_ agent: Agent, _ proxy: ForwardProxy) async throws {
    func block(_ source: String, _ destination: String = "") -> String {
      "artifact {\nsource = \"\(source)\"\ndestination = \"local/\(destination)\"\ninsecure = true\n}\n"
    }
    try await agent.scratch.shell(
      """
      git init -q tree && cd tree && printf cloned >file && git add file
      git -c user.name=a -c user.email=a@b commit -qm one && git clone -q --bare . ../files/repo
      git -C ../files/repo update-server-info
      """)
    let (files, s3) = (proxy.https("files"), "s3::" + proxy.https("s3"))
    let sources = [
      (files + "/file", "content"), (proxy.http("files") + "/file", "content"), (files + "/away", "content"),
      (proxy.http("direct") + "/back", "content"), ("git::\(files)/repo", "cloned"),
      ("git::\(proxy.http("files"))/repo", "cloned"), ("git::\(proxy.http("direct"))/repo", "cloned"),
      (s3 + "/bucket/a b/?region=eu-west-1", "role"), (s3 + "/public/file", "public"),
      (s3 + "/bucket/file?region=eu-west-1&version=a%2Bb&aws_access_key_id=job&aws_access_key_secret=other", "job"),
    ]
    let blocks = sources.enumerated().map { block($1.0, "\($0)") }.joined()
    try await agent.submit("fetches", Self.batch("fetches", script: "cat local/*/*", blocks))
    let failures = [
      (files + "/denied", "answered 403"), ("git::\(files)/denied", "403"),
      (s3 + "/denied/file?region=eu-west-1", "to the instance's role"),
    ]
    for (index, (source, _)) in failures.enumerated() {
      try await agent.submit("fetch\(index)", Self.batch("fetch\(index)", block(source)))
    }
    let done = try await agent.allocation(of: "fetches", being: "complete")
    try await until("the artifacts are printed") { try await agent.log(done, "fetches") == sources.map(\.1).joined() }
    for (index, (_, text)) in failures.enumerated() { try await agent.waitForEvent(of: "fetch\(index)", text) }
  }

  private func secrets(_ agent: Agent) async throws {
    func job(_ name: String, _ text: String) -> String {
      let template = "template {\ndestination = \"local/file\"\ndata = \(text.debugDescription)\n}"
      return Self.batch(name, script: "cat local/file", "vault { role = \"r\" }\n" + template)
    }
    try await agent.submit("reads", job("reads", #"{{with secret "kv/good"}}{{.Data.password}}{{end}} {{key "good"}}"#))
    let failures = [
      (#"secret "kv/denied""#, "answered 403"), (#"secret "kv/hollow""#, "without data"),
      (#"secret "kv/silent""#, "without data"), (#"pkiCert "kv/silent" "a=b""#, "Missing"),
      (#"secret "kv/hollow" "a=b""#, "without data"),
      (#"secrets "kv/elsewhere""#, "not as Vault does"), (#"keyOrDefault "denied" """#, "403"),
      (#"keyOrDefault "hollow" """#, "without Consul's index"),
    ]
    for (index, (call, _)) in failures.enumerated() {
      try await agent.submit("read\(index)", job("read\(index)", "{{\(call)}}"))
    }
    let done = try await agent.allocation(of: "reads", being: "complete")
    try await until("the secrets are printed") { try await agent.log(done, "reads") == "hunter2 value" }
    for (index, (_, text)) in failures.enumerated() {
      try await agent.waitForEvent(of: "read\(index)", text)
      #expect(try await agent.allocations(of: "read\(index)").allSatisfy { $0.task.messages("Started").isEmpty })
    }
  }

  private func commandsAndScaling(_ agent: Agent, _ proxy: ForwardProxy) async throws {
    let scaling = """
      scaling {
        min = 1
        max = 2
        policy {
          evaluation_interval = "1s"
          check "load" {
            source = "prometheus"
            query  = "load"
            strategy "pass-through" {}
          }
        }
      }
      update { max_parallel = 0 }
      """
    try await agent.submit("web", shellJob("web", script: "exec sleep 600", group: scaling))
    let running = try await agent.allocation(of: "web", being: "running")
    let token = try #require(try await agent.newManagementToken())
    let address = ["NOMAD_ADDR": "http://agent.localhost:\(agent.httpPort)", "NOMAD_TOKEN": token]
    let session = try await proxy.serai("alloc", "exec", "-i=false", running.id, "/bin/echo", "hello", more: address)
    #expect(session.output == "hello\n", "\(session)")
    try await until("the proxy has seen both ways", orSay: { proxy.log }) {
      ["GET http://agent.localhost", "CONNECT agent.localhost"].allSatisfy(proxy.log.contains)
    }
    try await until("the autoscaler reports Prometheus' refusal") {
      let events = try await agent.get("/v1/job/web/scale")["TaskGroups"]?["web"]?["Events"]?.arrayValue ?? []
      return events.contains { $0["Message"]?.stringValue?.contains("403") == true }
    }
  }

  @Test(arguments: [false, true]) func aServerLogsInAndAsksCloudsBehindAProxy(hasPassword: Bool) async throws {
    try await Scratch.with { scratch in
      let proxy = try await ForwardProxy(scratch, hasPassword: hasPassword)
      let cloud = proxy.https("cloud")
      let google = try scratch.write(
        "google.json",
        #"{"type":"authorized_user","client_id":"a","client_secret":"b","refresh_token":"c","token_uri":"\#(cloud)/token"}"#
      )
      let aws = "provider=aws region=eu-west-1 tag_key=k"
      let azure =
        "provider=azure tag_name=k tag_value=v client_id=a secret_access_key=b authority_host=\(cloud) endpoint=\(cloud)"
      // Of each provider's entries, the last one's failure is logged.
      let entries = [
        "\(aws) tag_value=v endpoint=\(proxy.https("ec2"))/a%20b",
        "\(aws) tag_value=v endpoint=\(proxy.http("ec2"))/plain",
        "\(aws) tag_value=v service=ecs endpoint=\(proxy.https("ecs"))",
        "\(aws) tag_value=denied endpoint=\(proxy.https("ec2"))",
        "provider=gce project_name=p tag_value=v credentials_file=\(google) endpoint=\(cloud)",
        "provider=gce project_name=denied tag_value=v credentials_file=\(google) endpoint=\(cloud)",
        "\(azure) tenant_id=t subscription_id=s", "\(azure) tenant_id=tokenless subscription_id=s",
      ]
      let server = try Agent(
        scratch, .server, settings: "acl { enabled = true }", serverSettings: "server_join { retry_join = \(entries) }",
        environment: proxy.environment,
        launcher: ForwardProxy.launcher(with: proxy.caFile, at: "/etc/ssl/certs/ca-certificates.crt"))
      try await server.start()
      for line in ["ec2 200 /a%20b/", "ec2 200 /plain/", "ecs 200", "cloud 200 /compute", "cloud 200 /subscriptions"] {
        try await proxy.waitForAnswer(line)
      }
      try await until("the refusals are logged", orSay: { server.logText }) {
        ["403: UnauthorizedOperation", "403: NotForYou", "gave no access token"].allSatisfy(server.logText.contains)
      }
      try await logIn(server, proxy)
      #expect(!proxy.answered.contains(" 421 "), "\(proxy.answered)")
    }
  }

  private func logIn(_ server: Agent, _ proxy: ForwardProxy) async throws {
    let issuer = proxy.https("login")
    let jwt = try await server.scratch.shell(
      """
      encode() { basenc --base64url -w0 | tr -d =; }
      modulus=$(openssl rsa -in key.pem -noout -modulus | cut -d= -f2 | basenc --base16 -d | encode)
      printf '{"keys":[{"kty":"RSA","n":"%s","e":"AQAB"}]}' "$modulus" >files/jwks.json
      text=$(printf '{"alg":"RS256"}' | encode).$(printf '{"iss":"\(issuer)","aud":"a","iat":1000000000,"exp":4000000000}' | encode)
      printf %s.%s "$text" "$(printf %s "$text" | openssl dgst -sha256 -sign key.pem | encode)"
      """)
    let root = try await eventually("ACLs are bootstrapped") {
      try? await server.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue
    }
    for (name, source, problem) in [
      ("keys", #""JWKSURL":"\#(issuer)/keys""#, nil), ("discovery", #""OIDCDiscoveryURL":"\#(issuer)""#, nil),
      ("denied", #""JWKSURL":"\#(issuer)/denied""#, "403"), ("plain", #""JWKSURL":"\#(issuer)/plain""#, "without TLS"),
    ] {
      for (path, body) in [
        (
          "auth-method",
          #"{"Name":"\#(name)","Type":"JWT","TokenLocality":"local","MaxTokenTTL":"10m","Config":{\#(source),"BoundAudiences":["a"]}}"#
        ), ("binding-rule", #"{"AuthMethod":"\#(name)","BindType":"management"}"#),
      ] {
        let answer = try await server.request(.post, "/v1/acl/" + path, body: body, headers: ["X-Nomad-Token": root])
        try #require(answer.status == .ok, "\(answer)")
      }
      let outcome = try await server.serai("login", "-method=" + name, "-login-token=" + jwt)
      #expect(problem.map { outcome.code != 0 && outcome.errors.contains($0) } ?? (outcome.code == 0), "\(outcome)")
    }
  }

  @Test func theProxysOwnFailuresNameItWithoutItsPassword() async throws {
    try await Scratch.with { scratch in
      let proxy = try await ForwardProxy(scratch, hasPassword: true)
      let (place, closed) = ("127.0.0.1:\(proxy.port)", try FreePorts.next())
      for (url, address, text) in [
        (place, proxy.https("files"), "the proxy \(place) answered 407"),
        (place, proxy.http("files"), "the proxy \(place) answered 407"),
        ("http://me:hunter2@\(place)", proxy.https("files"), "check the credentials"),
        (
          "http://me:hunter2@127.0.0.1:\(closed)", proxy.https("files"),
          "no connection to the proxy 127.0.0.1:\(closed)"
        ),
        ("me:pass-word@\(place)", "https://files.localhost:\(closed)", "allow and reach files.localhost:\(closed)"),
        ("me:pass-word@\(place)", proxy.https("vault"), "403"),
      ] {
        let variables = ["https_proxy": url, "http_proxy": url, "NOMAD_ADDR": address, "NOMAD_CACERT": proxy.caFile]
        let outcome = try await proxy.serai("job", "status", more: variables)
        #expect(outcome.code != 0 && outcome.errors.contains(text), "\(outcome)")
        #expect(!outcome.errors.contains("hunter2") && !outcome.errors.contains("pass-word"), "\(outcome)")
      }
    }
  }

  @Test func theInstanceRoleCanBeKeptFromJobs() async throws {
    try await Scratch.with { scratch in
      let proxy = try await ForwardProxy(scratch, hasPassword: false)
      let agent = try Agent(
        scratch, .development, clientSettings: #"options = { "artifact.use_instance_role" = "false" }"#,
        environment: proxy.environment)
      try await agent.start()
      let artifact = "artifact { source = \"s3::\(proxy.http("s3"))/bucket/file?region=eu-west-1\" }"
      try await agent.submit("fetch", Self.batch("fetch", artifact))
      try await agent.waitForEvent(of: "fetch", "the request was anonymous")
      #expect(!proxy.answered.contains("security-credentials"))
    }
  }
}
