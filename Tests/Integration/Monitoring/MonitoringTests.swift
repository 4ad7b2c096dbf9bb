import Codec
import HTTP
import Linux
import Testing

/// Metrics of running agents. `make test-long NAME=metrics-nomad` compares all names, types and labels with Nomad's.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct MonitoringTests {
  private static func failing(_ name: String, script: String, restarts: Int) -> String {
    let group = """
      restart {
        attempts = \(restarts)
        delay    = "10ms"
        mode     = "fail"
      }
      reschedule {
        attempts  = 0
        unlimited = false
      }
      """
    return shellJob(name, type: "batch", script: script, group: group, memory: 32)
  }

  @Test(.enabled(if: Prometheus.isThere, "needs Prometheus")) func theShippedRulesPassPromtool() async throws {
    try await Scratch.with { scratch in
      for arguments in [
        ["check", "rules", "--lint-fatal", Prometheus.rules],
        ["test", "rules", Programs.packageFolder + "/Tests/Support/alerts-test.yml"],
      ] {
        let outcome = try await scratch.run(Prometheus.tool, arguments)
        #expect(outcome.code == 0 && outcome.output.contains("SUCCESS"), "\(outcome)")
      }
    }
  }

  @Test(.enabled(if: Prometheus.isThere, "needs Prometheus")) func failuresAreCountedAndPrometheusAlerts() async throws
  {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development, settings: "telemetry { in_memory_collection_interval = \"500ms\" }",
        clientSettings: "node_class = \"small\"\ngc_disk_usage_threshold = 100\ngc_inode_usage_threshold = 100",
        serverSettings: "min_heartbeat_ttl = \"1s\"\nheartbeat_grace = \"5m\"")
      try await agent.start()
      let port = try FreePorts.next()
      let configuration = try scratch.write(
        "prometheus.yml",
        """
        global: {scrape_interval: 1s, evaluation_interval: 1s}
        rule_files: [\(Prometheus.rules)]
        scrape_configs:
          - job_name: serai
            honor_labels: true
            metrics_path: /v1/metrics
            params: {format: [prometheus]}
            static_configs: [{targets: ["127.0.0.1:\(agent.httpPort)"]}]
        """)
      let log = try scratch.launch(
        Prometheus.server,
        [
          "--config.file=\(configuration)", "--web.listen-address=127.0.0.1:\(port)",
          "--storage.tsdb.path=\(scratch.folder)/tsdb",
        ]
      ).log
      try await agent.submit("web", shellJob("web", script: "exec sleep 86400"))
      try await agent.submit("fails", Self.failing("fails", script: "exit 1", restarts: 2))
      try await agent.submit(
        "hog", Self.failing("hog", script: "exec dd if=/dev/zero of=/dev/null bs=256M count=1", restarts: 0))
      try await agent.submit("large", shellJob("large", script: "true", group: "count = 2", memory: 2_000_000))
      for job in ["fails", "hog"] { _ = try await agent.allocation(of: job, being: "failed") }
      _ = try await agent.allocation(of: "web", being: "running")

      var scrape = try await agent.scrape()
      let counts = ["running", "restart", "failed", "oom_killed", "complete"].map { name in
        ["web", "fails", "hog"].map { scrape.sum("nomad_client_allocs_" + name, "job=\"\($0)\"") }
      }
      #expect(counts == [[1, 3, 1], [0, 2, 0], [0, 1, 1], [0, 0, 1], [0, 0, 0]])
      #expect(scrape.sum("nomad_client_allocated_memory", "node_class=\"small\"", "node_status=\"ready\"") == 64)
      #expect(scrape.sum("nomad_client_tasks_dead") == 2 && scrape.sum("nomad_client_allocations_running") == 1)
      #expect(scrape.sum("nomad_nomad_blocked_evals_memory", "node_class=\"small\"") == 4_000_000)
      #expect(scrape.sum("nomad_nomad_job_register_count") == 4)
      #expect(scrape.sum("nomad_nomad_broker_response_time_count", "triggered_by=\"job-register\"") == 4)
      // An alert on a series that does not exist would never fire.
      let named = try Files.readText(Prometheus.rules).split { !($0.isLetter || $0 == "_") }
      for name in Set(named.filter { $0.hasPrefix("nomad_") || $0.hasPrefix("process_") })
      where !["_tls_", "_log_sink_", "_autoscaler_", "_host_disk_"].contains(where: { name.contains($0) }) {
        #expect(!scrape.lines(String(name)).isEmpty, "\(name)")
      }

      try await until("JSON has counters and samples") {
        _ = try await agent.get("/v1/jobs")
        let summary = try await agent.get("/v1/metrics")
        let counter = summary["Counters"]?.arrayValue?.first { $0["Name"] == "nomad.nomad.rpc.request" }
        let sample = summary["Samples"]?.arrayValue?.first { $0["Name"] == "nomad.nomad.job.list" }
        let ticks = summary["Counters"]?.arrayValue?.contains {
          $0["Name"] == "nomad.client.allocs.cpu.total_ticks_count"
        }
        return ticks == true && counter?["Rate"]?.doubleValue ?? 0 > 0 && sample?["Max"]?.doubleValue ?? 0 > 0
      }
      try await agent.succeeds("node", "eligibility", "-disable", "-self")
      try await agent.succeeds("system", "gc")
      scrape = try await agent.scrape(until: "the node knows that it is ineligible, and has deleted what failed") {
        $0.sum("nomad_client_allocations_terminal", "node_scheduling_eligibility=\"ineligible\"") == 0
      }
      #expect(scrape.sum("nomad_client_allocs_failed") == 2, "counters outlive their allocations")

      try await until("Prometheus alerts", every: .milliseconds(200), orSay: { (try? Files.readText(log)) ?? "" }) {
        let request = HTTPClientRequest(method: .get, url: "http://127.0.0.1:\(port)/api/v1/alerts")
        guard let bytes = try? await scratch.http.request(request).bytes(),
          let alerts = try? JSON.decode(JSONValue.self, from: bytes)["data"]?["alerts"]?.arrayValue
        else { return false }
        let found = alerts.map { alert in ["alertname", "job"].map { alert["labels"]?[$0]?.stringValue ?? "" } }
        return Set(found).isSuperset(of: [
          ["SeraiTaskFailed", "fails"], ["SeraiTaskOutOfMemory", "hog"], ["SeraiJobQueued", "large"],
          ["SeraiJobUnhealthy", "large"],
        ])
      }
      try await agent.stop("web")
    }
  }

  @Test func onlyTheLeaderSpeaksForTheCluster() async throws {
    try await ServerGroup.ofThree { _, group, _, other in
      func check(_ servers: [Agent]) async throws {
        try await until("one server has the job's summary", every: .milliseconds(100), orSay: { group.logs }) {
          var sums: [Double] = [0, 0, 0]
          for server in servers {
            let scrape = try await server.scrape()
            let names = [
              "nomad_nomad_job_summary_queued", "nomad_nomad_blocked_evals_total_blocked", "nomad_raft_is_leader",
            ]
            sums = zip(sums, names).map { $0 + (scrape.sum($1) ?? 0) }
          }
          return sums == [1, 1, 1]
        }
      }
      try await other.submit("waits", shellJob("waits", script: "true"))
      try await check(group.servers)
      try await until("the leader measures its followers", every: .milliseconds(100), orSay: { group.logs }) {
        let scrape = try await group.leader().scrape()
        return scrape.lines("nomad_raft_replication_heartbeat_count").count == 2
          && scrape.sum("nomad_raft_leader_lastContact_count") != nil && scrape.sum("nomad_raft_peers") == 3
          && scrape.sum("nomad_memberlist_node_instances", "alive") == 3
      }
      try await other.scrape(until: "a follower times its entries") {
        $0.sum("nomad_nomad_fsm_register_job_count") != nil
      }
      let leader = try await group.leader()
      try await leader.kill()
      let rest = group.others(than: leader)
      try await check(rest)
      try await group.leader(among: rest).scrape(until: "autopilot misses a server") { scrape in
        scrape.sum("nomad_nomad_autopilot_healthy") == 0 && scrape.sum("nomad_nomad_autopilot_failure_tolerance") == 0
          && scrape.sum("nomad_raft_state_leader") ?? 0 >= 1
      }
    }
  }

  /// Writes what arrives on a UDP port, a TCP port and a Unix socket to its output, each line after the name of its way.
  private static let receiver = """
    import select, socket, sys
    udp, tcp, unix = socket.socket(type=socket.SOCK_DGRAM), socket.create_server(("127.0.0.1", int(sys.argv[2]))), \
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    udp.bind(("127.0.0.1", int(sys.argv[1])))
    unix.bind(sys.argv[3])
    ways = {udp: "udp", unix: "unix", tcp: ""}
    while True:
        for ready in select.select(list(ways), [], [])[0]:
            if ready is tcp:
                ways[tcp.accept()[0]] = "tcp"
            elif data := ready.recv(1 << 20):
                print("".join(f"{ways[ready]} {line}\\n" for line in data.decode().splitlines()), end="", flush=True)
            else:
                del ways[ready]
    """

  @Test func receiversThatStartLateGetWhatTheFilterAllows() async throws {
    try await Scratch.with { scratch in
      let (udp, tcp, unix) = (try FreePorts.next(), try FreePorts.next(), scratch.folder + "/dog.sock")
      let settings = """
        telemetry {
          collection_interval = "100ms"
          use_node_name       = true
          prometheus_metrics  = false
          filter_default      = false
          prefix_filter       = ["+nomad.nomad.job", "-nomad.nomad.job_status", "+nomad.nomad.rpc.job", "+nomad.telemetry"]
          statsd_address      = "localhost:\(udp)"
          statsite_address    = "127.0.0.1:\(tcp)"
          datadog_address     = "unix://\(unix)"
          datadog_tags        = ["env:test"]
        }
        """
      let agent = try Agent(scratch, .server, settings: settings)
      try await agent.start()
      #expect(try await agent.request(.get, "/v1/metrics?format=prometheus").status.rawValue == 415)
      try await agent.submit("web", shellJob("web", script: "true"))
      try await until("the agent warns", orSay: { agent.logText }) {
        ["statsd", "statsite", "datadog"].allSatisfy { agent.logText.contains("telemetry.\($0)_address") }
      }
      let log = try scratch.launch("/usr/bin/python3", ["-c", Self.receiver, "\(udp)", "\(tcp)", unix]).log
      let wanted = [
        "udp nomad.nomad.job_summary.queued.web.web.default.agent:1|g",
        "tcp nomad.nomad.job_summary.queued.web.web.default.agent:1|g",
        "unix nomad.nomad.job_summary.queued:1|g|#env:test,job:web,task_group:web,namespace:default,host:agent",
        "udp nomad.nomad.rpc.job.list.agent:", "udp nomad.nomad.job.list.agent:", "|ms|#env:test,host:agent",
      ]
      try await until("all three get gauges, counters and timers", orSay: { (try? Files.readText(log)) ?? "" }) {
        _ = try await agent.get("/v1/jobs")
        let text = try Files.readText(log)
        return wanted.allSatisfy { text.contains($0) }
      }
      let text = try Files.readText(log)
      #expect(!text.contains("job_status") && !text.contains("nomad.raft"))
    }
  }
}
