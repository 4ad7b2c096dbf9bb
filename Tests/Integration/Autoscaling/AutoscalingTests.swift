import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import Testing

@Suite(.enabled(if: isRoot), .timeLimit(.minutes(10))) struct AutoscalingTests {
  /// The three share one Prometheus, which takes five seconds to begin scraping.
  @Test(.enabled(if: Files.exists(ScrapingPrometheus.program) && MotoScalingGroup.isInstalled))
  func servicesAndAnAutoScalingGroupFollowTheirLoad() async throws {
    try await Scratch.with { scratch in
      let (prometheus, moto) = (try ScrapingPrometheus(scratch), try MotoScalingGroup(scratch))
      try Files.makeDirectories(scratch.folder + "/policies")
      let server = try Agent(
        scratch, .both, settings: ScrapingPrometheus.telemetry,
        serverSettings: """
          autoscaler {
            enabled = true
            policy { dir = "\(scratch.folder)/policies" }
            \(prometheus.block)
            \(MotoScalingGroup.block(endpoint: moto.address))
          }
          """)
      let nodes = try ["first", "second"].map { label in
        try Agent(
          scratch, .clientOf([server]), label: label, settings: ScrapingPrometheus.telemetry,
          clientSettings: "node_class = \"hashistack\"\nnode_pool = \"cloud\"\ncpu_total_compute = 1000",
          ownCgroup: true)
      }
      try prometheus.start(scraping: [server] + nodes)
      try await server.start()
      #expect(try await !server.request(.get, "/v1/agent/self").text.contains("not-to-be-shown"))
      let scraped = #"avg(nomad_client_allocs_cpu_total_percent{exported_job=\"scraped\"})"#
      async let first: Void = service("scraped", on: server, source: "prometheus", query: scraped)
      async let second: Void = service("measured", on: server, source: "nomad-apm", query: "avg_cpu")
      try await pool(server, nodes, prometheus, moto)
      _ = try await (first, second)
    }
  }

  /// A web server grows while it is asked for a file again and again, and shrinks afterwards.
  private func service(_ name: String, on agent: Agent, source: String, query: String) async throws {
    let group = """
      network {
        port "http" {}
      }
      update {
        min_healthy_time = "0s"
        health_check     = "task_states"
      }
      scaling {
        min = 1
        max = 3
        policy {
          cooldown            = "1s"
          evaluation_interval = "500ms"
          check "cpu" {
            source = "\(source)"
            query  = "\(query)"
            strategy "target-value" { target = 0.5 }
          }
        }
      }
      """
    let script = "head -c 200000 /dev/zero >local/file; exec busybox httpd -f -p $NOMAD_ADDR_http -h local"
    try await agent.submit(name, shellJob(name, script: script, group: group))
    let policy = "default/\(name)/\(name)"
    func isAtRest(_ status: JSONValue) -> Bool {
      status["Count"] == 1 && ["steady", "limited"].contains(status["Status"])
    }
    try await agent.policy(policy, "is idle", isAtRest)
    var addresses: [String] = []
    try await until("\(name) runs three instances", within: 120, every: .milliseconds(1)) {
      addresses = try await self.addresses(of: name, agent)
      for _ in 1...10 {
        for address in addresses {
          // An instance may not listen yet.
          _ = try? await agent.scratch.http.request(.init(url: "http://\(address)/file", timeout: .seconds(10))).bytes()
        }
      }
      return addresses.count == 3
    }
    try await agent.policy(policy, "is idle again", isAtRest)
    try await until("\(name) runs one instance") { try await self.addresses(of: name, agent).count == 1 }
    let events = try await agent.get("/v1/job/\(name)/scale")["TaskGroups"]?[name]?["Events"]?.arrayValue ?? []
    let growth = try #require(events.first { $0["Count"] == 3 })
    #expect(growth["Meta"]?["checks"]?.arrayValue?.first?["value"]?.doubleValue ?? 0 > 0.5)
  }

  private func addresses(of job: String, _ agent: Agent) async throws -> [String] {
    let all = try await agent.get("/v1/allocations?resources=true").arrayValue ?? []
    return all.filter { $0["JobID"]?.stringValue == job && $0["ClientStatus"] == "running" }.compactMap {
      let port = $0["AllocatedResources"]?["Shared"]?["Ports"]?.arrayValue?.first
      return port.map { "\($0["HostIP"]?.stringValue ?? ""):\($0["Value"]?.intValue ?? 0)" }
    }
  }

  /// A policy for the Nomad Autoscaler that keeps 70 % of the CPU allocated.
  private func pool(_ server: Agent, _ nodes: [Agent], _ prometheus: ScrapingPrometheus, _ moto: MotoScalingGroup)
    async throws
  {
    let (used, free) = (
      #"nomad_client_allocated_cpu{node_class="hashistack"}"#, #"nomad_client_unallocated_cpu{node_class="hashistack"}"#
    )
    let query = "sum(\(used)*100/(\(free)+\(used)))/count(\(used))"
    func load(cooldown: String, interval: String) throws {
      _ = try server.scratch.write(
        "policies/cluster.hcl",
        """
        scaling "cluster_policy" {
          enabled = true
          min     = 1
          max     = 2
          policy {
            cooldown            = "\(cooldown)"
            evaluation_interval = "\(interval)"
            check "cpu_allocated_percentage" {
              source = "prometheus"
              query  = \(query.debugDescription)
              strategy "target-value" { target = 70 }
            }
            target "aws-asg" {
              aws_asg_name = "clients"
              node_class   = "hashistack"
            }
          }
        }
        """)
      try server.signal(SIGHUP)
    }
    func job(_ name: String, cpu: Int, on node: String) -> String {
      shellJob(name, script: "exec sleep 600", group: "update { max_parallel = 0 }")
        .replacing("cpu    = 50", with: "cpu = \(cpu)")
        .replacing(
          "type = \"service\"",
          with: "node_pool = \"cloud\"\naffinity {\nattribute = \"${node.unique.name}\"\nvalue = \"\(node)\"\n}")
    }
    try await nodes[0].start()
    try await server.submit("large", job("large", cpu: 600, on: "first"))
    try await server.submit("small", job("small", cpu: 300, on: "first"))
    try await moto.create()
    // The policy's range query has one point a second, and would miss a sample that is newer than its last.
    try await until("Prometheus has the load", within: 120) { await prometheus.value(of: query, secondsAgo: 2) == 90 }
    try load(cooldown: "2m", interval: "1m")
    let grown = try await server.policy("cluster_policy", "grows") { $0.scalingMessages.count == 2 }
    #expect(grown.scalingMessages[0] == "scaling from 1 to 2: cpu_allocated_percentage is 90 and wants 2")
    try await until("Prometheus has the autoscaler's gauges") {
      await prometheus.value(of: #"nomad_autoscaler_count{policy="cluster_policy"}"#) == 2
    }
    let instances = try await moto.instances()
    try #require(instances.count == 2)

    try await nodes[1].start()
    for (node, instance) in zip(nodes, instances) {
      try await node.succeeds("node", "meta", "apply", "instance_id=\(instance)")
    }
    try await until("the servers know the instances") {
      var known = 0
      for node in try await server.get("/v1/nodes").arrayValue ?? [] {
        if try await server.get("/v1/node/\(node["ID"]?.stringValue ?? "")")["Meta"]?["instance_id"] != nil {
          known += 1
        }
      }
      return known == 2
    }
    try await server.submit("tiny", job("tiny", cpu: 150, on: "second"))
    #expect(try await server.allocation(of: "tiny", being: "running").json["NodeName"] == "second")
    try await server.stop("large")
    try load(cooldown: "1s", interval: "500ms")
    let shrunk = try await server.policy("cluster_policy", "shrinks") {
      $0.scalingMessages.contains { $0.hasPrefix("drained") }
    }
    #expect(shrunk.scalingMessages.contains("drained and terminated \(instances[1])"))
    #expect(try await moto.instances() == [instances[0]])
    #expect(try await server.allocations(of: "tiny").map { $0.json["NodeName"] } == ["second", "first"])
  }

  @Test func aNewLeaderFinishesWhatTheOldOneBegan() async throws {
    try await Scratch.with { scratch in
      let folder = scratch.folder
      try Files.makeDirectories(folder + "/policies")
      _ = try scratch.write("machines", "worker\n")
      let program = try scratch.write(
        "provider",
        """
        #!/bin/sh
        cd \(folder) || exit
        request=$(cat)
        [ "$1" = status ] || echo "$1 $(echo "$request" | jq -r '[.count // .instance, .config.zone] | join(" ")')" >>calls
        case $1 in
          status) jq -Rn '[inputs] | {count: length, instances: .}' machines ;;
          grow) printf 'new-1\\nnew-2\\n' >>machines ;;
          terminate) sed -i "/^$(echo "$request" | jq -r .instance)$/d" machines ;;
        esac
        """)
      chmod(program, 0o755)
      func writePolicy(_ check: String, cooldown: String) throws {
        _ = try scratch.write(
          "policies/pool.hcl",
          """
          scaling "pool" {
            max = 5
            policy {
              cooldown            = "\(cooldown)"
              evaluation_interval = "200ms"
              check "size" {
                \(check)
              }
              target "cloud" {
                datacenter = "dc1"
                zone       = "z"
              }
            }
          }
          """)
      }
      try writePolicy(
        "source = \"scheduler\"\nquery = \"required_nodes\"\nstrategy \"pass-through\" {}", cooldown: "1h")
      let group = try ServerGroup(
        scratch, 3,
        serverSettings: """
          autoscaler {
            enabled = true
            policy { dir = "\(folder)/policies" }
            target "cloud" {
              driver = "exec"
              config = { command = "\(program)" }
            }
          }
          """)
      try await group.start()
      let worker = try Agent(scratch, .clientOf(group.servers), label: "worker")
      try await worker.start()
      // A drain waits for batch work, and this ends when the test says so.
      let blocked = "count = 3\nconstraint { distinct_hosts = true }"
      try await worker.submit(
        "load", shellJob("load", type: "batch", script: "until [ -e local/done ]; do sleep 0.1; done", group: blocked))
      try await worker.policy("pool", "has grown") { $0["Status"] == "cooldown" }
      #expect(HostProcess.text(folder + "/calls") == "grow 3 z\n")
      let allocation = try await worker.allocation(of: "load", being: "running")

      try writePolicy("strategy \"fixed-value\" { value = 2 }", cooldown: "1h")
      let first = try await group.leader()
      try await first.restart()
      for server in group.others(than: first) { try server.signal(SIGHUP) }
      let second = try await group.leader()
      try await second.policy("pool", "still cools down") { $0["Status"] == "cooldown" }

      try writePolicy("strategy \"fixed-value\" { value = 2 }", cooldown: "0s")
      for server in group.servers { try server.signal(SIGHUP) }
      try await second.policy("pool", "drains") { $0["Status"] == "draining" }
      try await second.kill()
      let third = try await group.leader(among: group.others(than: second))
      try await third.policy("pool", "still drains") { $0["Status"] == "draining" }
      #expect(HostProcess.text(folder + "/calls") == "grow 3 z\n")
      try Files.replace("\(worker.dataFolder)/alloc/\(allocation.id)/load/local/done", with: [])
      try await third.policy("pool", "has shrunk") { $0["Status"] == "steady" && $0["Count"] == 2 }
      #expect(HostProcess.text(folder + "/calls") == "grow 3 z\nterminate worker z\n")
      #expect(try await third.succeeds("scaling", "status", "po").contains("drained and terminated worker"))
    }
  }

  @Test func aTokenSeesOnlyThePoliciesThatItMayRead() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(
        scratch, .server, settings: "acl { enabled = true }", serverSettings: "autoscaler { enabled = true }")
      try await server.start()
      let manager = try await Operator.bootstrapping(server)
      let policy = "scaling {\nmax = 2\npolicy {\ncheck \"c\" {\nsource = \"datadog\"\n}\n}\n}"
      let file = try scratch.write("a.nomad.hcl", shellJob("a", script: "true", group: policy))
      let outcome = try await manager.run(["job", "run", "-detach", file])
      #expect((outcome.output + outcome.errors).contains("the autoscaler cannot follow this policy"), "\(outcome)")
      try await until("the policy is listed") {
        try await manager.request(.get, "/v1/scaling/status").text.contains(#""Status":"error""#)
      }
      #expect(try await server.get("/v1/scaling/status") == [])
    }
  }

  /// What moto does not do: it throttles, pages, and has an activity in progress at first.
  @Test func aBusyAutoScalingGroupIsWaitedFor() async throws {
    final class Cloud: Sendable {
      let requests = Mutex<[String]>([])
      let isBusy = Mutex(true)

      func answer(_ body: String) -> HTTPResponse {
        func result(_ action: String, _ content: String) -> HTTPResponse {
          .text("<\(action)Response><\(action)Result>\(content)</\(action)Result></\(action)Response>")
        }
        let number = requests.withLock {
          $0.append(body)
          return $0.count
        }
        if number == 1 {
          return .text("<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>", status: .badRequest)
        }
        if body.contains("DescribeScalingActivities") {
          let code = isBusy.withLock { $0 } ? "PreInService" : "Successful"
          return result(
            "DescribeScalingActivities",
            "<Activities><member><StatusCode>\(code)</StatusCode><Description>Launching</Description></member></Activities>"
          )
        }
        let group =
          "<AutoScalingGroups><member><AutoScalingGroupName>g</AutoScalingGroupName><MinSize>0</MinSize>"
          + "<MaxSize>3</MaxSize><DesiredCapacity>1</DesiredCapacity></member></AutoScalingGroups>"
        if body.contains("UpdateAutoScalingGroup") { return result("UpdateAutoScalingGroup", "") }
        return result("DescribeAutoScalingGroups", body.contains("NextToken=2") ? group : "<NextToken>2</NextToken>")
      }
    }
    try await Scratch.with { scratch in
      let cloud = Cloud()
      let http = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { request in
        cloud.answer(String(decoding: request.body, as: UTF8.self))
      }
      scratch.atEnd { await http.stop(drain: .zero) }
      guard case .tcp(_, let port)? = try http.start().first else { throw Failure("the mock has no port") }
      try Files.makeDirectories(scratch.folder + "/policies")
      _ = try scratch.write(
        "policies/pool.json",
        """
        {"scaling": {"pool": {"max": 9, "policy": {"evaluation_interval": "200ms",
          "check": {"size": {"strategy": {"fixed-value": {"value": 4}}}},
          "target": {"aws-asg": {"aws_asg_name": "g", "node_class": "a"}}}}}}
        """)
      let server = try Agent(
        scratch, .server,
        serverSettings: """
          autoscaler {
            enabled = true
            policy { dir = "\(scratch.folder)/policies" }
            \(MotoScalingGroup.block(endpoint: "http://127.0.0.1:\(port)"))
          }
          """)
      try await server.start()
      try await server.policy("pool", "waits") { $0["Status"] == "waiting" }
      cloud.isBusy.withLock { $0 = false }
      let status = try await server.policy("pool", "grows") { $0["Status"] == "cooldown" }
      #expect(
        status.scalingMessages == [
          "not scaling: Auto Scaling group \"g\" is busy: Launching", "scaling from 1 to 3: size wants 4; max is 3",
          "the provider has taken the new size",
        ])
      #expect(cloud.requests.withLock { $0.count { $0.contains("DesiredCapacity=3") } } == 1)
    }
  }
}
