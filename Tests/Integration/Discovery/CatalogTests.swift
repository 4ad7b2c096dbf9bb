import Codec
import HTTP
import Linux
import Testing

/// Jobs written for Consul on a cluster without one.
@Suite(.enabled(if: isRoot, needsRoot), .enabled(if: hasDig, needsDig), .timeLimit(.minutes(20))) struct CatalogTests {
  private static let templates: String = #"""
    template {
      destination = "local/out"
      change_mode = "noop"
      splay       = "0s"
      data        = <<-EOT
        key={{ key "service/my-key" }} default={{ keyOrDefault "service/none" "d" }} exists={{ keyExists "service/app.yml" }}
        ls={{ range ls "service" }}{{ .Key }}:{{ .Value }},{{ end }} tree={{ range tree "service" }}{{ .Key }},{{ end }}
        web={{ range service "web" }}{{ .ServiceMeta.kind }}/{{ .Status }},{{ end }} any={{ len (service "web|any") }}
        tagged={{ len (service "index-0.web") }} services={{ range services }}{{ .Name }}{{ .Tags }}{{ end }}
        node={{ with node }}{{ .Node.Node }}:{{ len .Services }}{{ end }} nodes={{ len nodes }} {{ datacenters }}
      EOT
    }
    """#

  @Test func servicesAreFoundByDNSTemplatesAndTheAPIWhileTheyAreHealthy() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      let catalog = try CatalogAgent(scratch, .clientOf([server]))
      let agent = catalog.agent
      try await server.start()
      try await agent.start()
      let job = discoveredJob(
        "web", count: 2,
        service: "tags = [\"index-${NOMAD_ALLOC_INDEX}\"]\nmeta {\nkind = \"w\"\n}\nweights {\npassing = 7\n}",
        check: "success_before_passing = 2")
      let run = try await agent.serai("job", "run", try scratch.write("web.hcl", job))
      #expect(run.code == 0 && !(run.output + run.errors).contains("Warning"), "\(run)")
      #expect(try await agent.get("/v1/services").arrayValue == [], "provider nomad has a registry of its own")

      try await until("both are in DNS") { try await catalog.dig("web.service.consul", "SRV").count == 2 }
      let first = try await agent.allocation(of: "web", "the first") { $0.name.hasSuffix("[0]") }
      let port = try await agent.hostPort("http", of: first)
      #expect(try await agent.succeeds("service", "list").contains("[index-0,index-1]"))
      let row = try await agent.succeeds("service", "info", "web").split(separator: "\n").first {
        $0.contains(":\(port) ")
      }
      #expect(
        row?.split(separator: " ").dropFirst().map(String.init) == ["passing", "[index-0]", "agent", first.short])
      let records = try await catalog.dig("+tcp", "index-0.web.service.consul", "SRV")
      #expect(records.count == 1 && records.first?.hasPrefix("1 7 \(port) ") == true, "\(records)")
      let target = String(records.first?.split(separator: " ").last ?? "")
      #expect(try await catalog.dig(target) == catalog.dig("web.service.dc1.consul"))
      #expect(try await catalog.dig("agent.node.consul").count == 1)
      #expect(try await catalog.digInFull(["other.test"]).contains("status: REFUSED"))

      try await agent.submit("reader", shellJob("reader", script: "sleep 600", task: Self.templates))
      try await agent.succeeds("var", "put", "consul/kv/service", "app.yml=a", "deep/er=b")
      try await agent.succeeds("var", "put", "consul/kv/service/my-key", "value=one")
      let reader = try await agent.allocation(of: "reader", being: "running")
      func rendered() -> String { HostProcess.text("\(agent.dataFolder)/alloc/\(reader.id)/reader/local/out") }
      #expect(
        rendered() == """
          key=one default=d exists=true
          ls=app.yml:a,my-key:one, tree=app.yml,deep/er,my-key,
          web=w/passing,w/passing, any=2
          tagged=1 services=web[index-0 index-1]
          node=agent:2 nodes=1 [dc1]

          """)

      let before = try #require(try await catalog.consul("/v1/health/service/web").headers["X-Consul-Index"])
      async let blocked = catalog.consul("/v1/health/service/web?passing&index=\(before)&wait=80s")
      try await agent.kill()
      _ = try? await blocked
      try await agent.start()
      try await until("the next agent has run the checks") {
        try await agent.get("/v1/client/allocation/\(first.id)/checks").objectValue?.members.first?.value["StatusCode"]
          == 200
      }
      let after = try await catalog.consul("/v1/health/service/web").headers["X-Consul-Index"]
      #expect(after == before, "a restart of the agent changes nothing in the catalog")

      try await server.succeeds("operator", "snapshot", "save", "\(scratch.folder)/passing")
      async let news = catalog.consul("/v1/health/service/web?passing&index=\(before)&wait=80s")
      try Files.remove("\(agent.dataFolder)/alloc/\(first.id)/web/local/ok")
      #expect(try await news.json.arrayValue?.map { $0["Service"]?["Tags"] } == [["index-1"]])
      try await agent.succeeds("var", "put", "-force", "consul/kv/service/my-key", "value=two")
      try await until("the template follows", orSay: { rendered() }) {
        rendered().contains("web=w/passing, any=2\ntagged=0") && rendered().hasPrefix("key=two")
      }
      #expect(try await catalog.digInFull(["index-0.web.service.consul"]).contains("status: NXDOMAIN"))

      try await agent.succeeds("node", "meta", "apply", "later=yes")
      let node = try #require(try await server.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      try await until("the node has changed") { try await server.get("/v1/node/\(node)")["Meta"]?["later"] == "yes" }
      try await server.succeeds("operator", "snapshot", "restore", "\(scratch.folder)/passing")
      try await until("the restored server knows of the failed check", orSay: { rendered() }) {
        try await catalog.consul("/v1/health/service/web?passing").json.arrayValue?.count == 1
          && rendered().hasPrefix("key=one") && rendered().contains("web=w/passing, any=2")
      }
      try await until("and of the node") { try await server.get("/v1/node/\(node)")["Meta"]?["later"] == "yes" }

      try await server.kill()
      #expect(try await catalog.dig("web.service.consul", "SRV").count == 1, "DNS needs no server")
      #expect(try await catalog.digInFull(["unasked.service.consul"]).contains("status: SERVFAIL"))
      try await server.start()
      try await agent.stop("web")
      try await until("the service is gone") { try await catalog.dig("web.service.consul").isEmpty }
      #expect(try await catalog.consul("/v1/catalog/services").text.hasPrefix("{}"))
    }
  }

  @Test func templatesDoNotSitOutTheirPauseWhenTheServersAreBack() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      let retries = ["consul", "nomad"].map { "\($0)_retry {\nbackoff = \"1h\"\nmax_backoff = \"1h\"\n}\n" }.joined()
      let agent = try Agent(scratch, .clientOf([server]), clientSettings: "template {\n\(retries)}")
      try await server.start()
      try await agent.start()
      let template = #"""
        template {
          destination = "local/out"
          change_mode = "noop"
          data        = "{{ len (service \"web|any\") }} {{ len (nomadService \"web\") }} {{ nomadVarExists \"v\" }}"
        }
        """#
      try await agent.submit("reader", shellJob("reader", script: "sleep 600", task: template))
      let reader = try await agent.allocation(of: "reader", being: "running")
      try await server.kill()
      try await until("the templates are stale") { agent.logText.contains("are stale since") }
      try await server.start()
      try await server.succeeds("var", "put", "v", "a=b")
      for provider in ["consul", "nomad"] {
        let service = "service {\nname = \"web\"\nprovider = \"\(provider)\"\n}"
        try await server.submit(provider, shellJob(provider, script: "sleep 600", group: service))
      }
      func rendered() -> String { HostProcess.text("\(agent.dataFolder)/alloc/\(reader.id)/reader/local/out") }
      try await until("the template follows", orSay: { rendered() }) { rendered() == "1 1 true" }
    }
  }

  @Test func theAPIShowsOnlyWhatTheTokenMayRead() async throws {
    try await Scratch.with { scratch in
      let catalog = try CatalogAgent(scratch, settings: "acl {\n enabled = true\n}")
      let agent = catalog.agent
      try await agent.start()
      let root = try await eventually("ACLs are bootstrapped") {
        try? await agent.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue
      }
      @discardableResult func serai(_ arguments: String...) async throws -> Outcome {
        let environment = ["NOMAD_ADDR": agent.address, "NOMAD_TOKEN": root]
        let outcome = try await scratch.run(try Programs.path("serai"), arguments, environment: environment)
        try #require(outcome.code == 0, "\(outcome)")
        return outcome
      }
      try await serai("namespace", "apply", "team")
      for (name, namespace) in [("mine", "team"), ("theirs", "default")] {
        let job = shellJob(name, script: "sleep 600", group: "service {\n name = \"\(name)\"\n tags = [\"a\"]\n}")
        try await serai("job", "run", "-detach", "-namespace", namespace, try scratch.write("\(name).hcl", job))
      }
      try await serai("var", "put", "consul/kv/open", "value=1")
      try await serai("var", "put", "consul/kv/closed", "value=2")
      let rules =
        #"namespace \"team\" { policy = \"read\" }\nnamespace \"default\" {\n variables {\n "#
        + #"path \"consul/kv/open\" { capabilities = [\"read\"] }\n}\n}"#
      let asRoot: HTTPHeaders = ["X-Nomad-Token": root]
      _ = try await agent.request(
        .post, "/v1/acl/policy/p", body: #"{"Name":"p","Rules":"\#(rules)"}"#, headers: asRoot)
      let made = try await agent.request(
        .post, "/v1/acl/token", body: #"{"Type":"client","Policies":["p"]}"#, headers: asRoot)
      let token = try #require(try made.json["SecretID"]?.stringValue)
      try await until("both are registered") {
        try await catalog.consul("/v1/catalog/services?token=\(root)").json == ["mine": ["a"], "theirs": ["a"]]
      }

      func ask(_ path: String) async throws -> Agent.Answer {
        try await catalog.consul(path, headers: ["X-Consul-Token": token])
      }
      #expect(try await ask("/v1/catalog/services").json == ["mine": ["a"]])
      #expect(try await ask("/v1/health/service/theirs").json == [])
      #expect(try await ask("/v1/catalog/service/mine?tag=a&dc=dc1").json.arrayValue?.first?["ServiceName"] == "mine")
      #expect(try await ask("/v1/catalog/service/mine?filter=ServicePort==1").json == [])
      #expect(try await ask("/v1/kv/open?raw").text == "1")
      #expect(try await ask("/v1/kv/?keys").json == ["open"])
      for path in ["/v1/kv/closed", "/v1/catalog/nodes", "/v1/health/node/agent"] {
        #expect(try await ask(path).status == .forbidden, "\(path)")
      }
      for path in ["/v1/catalog/services", "/v1/health/service/mine", "/v1/health/state/any", "/v1/kv/open"] {
        #expect(try await catalog.consul(path).status == .forbidden, "\(path) without a token")
      }
      #expect(try await catalog.consul("/v1/jobs?token=\(root)").status == .notFound)
      #expect(try await catalog.consul("/v1/kv/open?token=\(root)", .put).status == .methodNotAllowed)
      #expect(try await ask("/v1/catalog/services?dc=elsewhere").text.hasPrefix("No path to datacenter"))
    }
  }
}
