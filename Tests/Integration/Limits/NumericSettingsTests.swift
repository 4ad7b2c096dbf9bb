import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The numbers that `NumericFieldTests` cannot reach through a job's typed fields: driver `config` and agent configuration.
extension NumericFieldTests {
  /// Each `#` stands for a number.
  private static let driverOptions: [String] = [
    "oom_score_adj = #", "io_weight = #", "hugepages = { \"2MB\" = \"#\" }", "ulimit = { nofile = \"#:#\" }",
    "ulimit = { stack = \"#\", core = \"#\" }", "sysctl = { \"kernel.shmmax\" = \"#\" }",
    "mount {\n type = \"tmpfs\"\n target = \"/scratch\"\n tmpfs_options { size = # }\n}",
    "mount {\n type = \"tmpfs\"\n target = \"/scratch\"\n tmpfs_options { mode = \"#\" }\n}",
  ]

  private static let serverOptions: [String] =
    [
      "retry_max", "raft_multiplier", "raft_snapshot_threshold", "raft_trailing_logs", "max_heartbeats_per_second",
      "max_node_loss_percent", "job_default_priority", "job_max_priority", "job_max_count", "job_tracked_versions",
      "event_buffer_size",
    ].map { "\($0) = #" }
    + [
      "retry_interval", "raft_snapshot_interval", "node_gc_threshold", "job_gc_interval", "job_gc_threshold",
      "eval_gc_threshold", "batch_eval_gc_threshold", "deployment_gc_threshold", "heartbeat_grace", "min_heartbeat_ttl",
      "failover_heartbeat_ttl",
    ].map { "\($0) = \"#ns\"" }
    + ["job_max_source_size = \"#MB\"", "search { limit_query = # }", "search { limit_results = # }"]

  private static let clientOptions: [String] =
    [
      "network_speed", "cpu_total_compute", "memory_total_mb", "disk_total_mb", "disk_free_mb", "min_dynamic_port",
      "max_dynamic_port", "gc_parallel_destroys", "gc_disk_usage_threshold", "gc_inode_usage_threshold",
      "gc_max_allocs",
      "node_max_allocs",
    ].map { "\($0) = #" }
    + ["cpu", "memory", "disk"].map { "reserved { \($0) = # }" }
    + [
      "max_kill_timeout = \"#ns\"", "gc_interval = \"#ns\"", "reservable_cores = \"#-#\"",
      "reserved { cores = \"#-#\" }",
      "reserved { reserved_ports = \"#-#\" }", "artifact { http_max_size = \"#GB\" }",
      "artifact { http_read_timeout = \"#ns\" }", "artifact { decompression_file_count_limit = # }",
      "options = { \"userns.pool\" = \"#:#\" }", "server_join { retry_interval = \"#ns\" }",
    ]

  private static let otherOptions: [String] = [
    "log_rotate_bytes = #", "log_rotate_max_files = #", "log_rotate_duration = \"#ns\"",
    "limits { http_max_conns_per_client = # }", "limits { rpc_max_conns_per_client = # }",
    "limits { rpc_handshake_timeout = \"#ns\" }", "limits { https_handshake_timeout = \"#ns\" }",
    "telemetry { collection_interval = \"#ns\" }", "autopilot { server_stabilization_time = \"#ns\" }",
    "autopilot { last_contact_threshold = \"#ns\" }", "autopilot { max_trailing_logs = # }",
    "autopilot { min_quorum = # }",
  ]

  private func filled(_ option: String, _ generator: inout SeededGenerator) -> String {
    option.map { $0 == "#" ? "\(Self.extremes.randomElement(using: &generator) ?? 0)" : String($0) }.joined()
  }

  @Test func noNumberInADriverConfigEndsTheAgentOrTheSupervisor() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch, clientSettings: "cpu_total_compute = 1000000")
      try await agent.submit("plain", shellJob("plain", type: "batch", script: "true"))
      _ = try await agent.allocation(of: "plain", being: "complete")
      let before = (agent: try agent.pid, supervisor: agent.supervisor?.pid)
      var generator = SeededGenerator(seed: 2)
      var statuses: Set<String> = []
      for round in 0..<max(Self.rounds / 4, 6) {
        let groups: [String] = (Self.driverOptions + [""]).enumerated().map { number, option in
          // Registration cannot check a variable, so in every other round the node gets all numbers.
          let isLate: Bool = round % 2 == 0
          let late: String = option.replacing("\"#\"", with: "#").replacing("\"#:#\"", with: "#")
          let config: String = isLate ? late.replacing("#", with: "\"${NOMAD_META_n}\"") : filled(option, &generator)
          return """
            group "g\(number)" {
              restart { attempts = 0 }
              reschedule { attempts = 0 }
              task "t" {
                driver = "exec"
                resources { memory = 16 }
                config {
                  command = "/bin/true"
                  \(config)
                }
                meta { n = "\(filled("#", &generator))" }
              }
            }
            """
        }
        let id = "round-\(round)"
        func job(_ groups: [String]) -> String {
          "job \"\(id)\" {\ntype = \"batch\"\n\(groups.joined(separator: "\n"))\n}\n"
        }
        let checked = try await agent.serai("job", "validate", try scratch.write("all.nomad.hcl", job(groups)))
        let accepted = groups.indices.filter { !(checked.output + checked.errors).contains("group \"g\($0)\" > task") }
        try await agent.submit(id, job(accepted.map { groups[$0] }))
        try await until("all tasks of \(id) have ended", orSay: { String(agent.logText.suffix(3000)) }) {
          // Groups that need a cgroup controller which this host lacks are not placed.
          let all = try await agent.allocations(of: id).map(\.status)
          let ended = all.filter { ["complete", "failed"].contains($0) }
          statuses.formUnion(ended)
          return !all.isEmpty && ended == all
        }
      }
      #expect(statuses == ["complete", "failed"])
      #expect(try agent.pid == before.agent && agent.supervisor?.pid == before.supervisor)
    }
  }

  /// Options that `config validate` accepts add up. The agent may still refuse them, but must not crash.
  @Test func noCombinationOfNumbersInTheConfigurationCrashesAnAgent() async throws {
    try await Scratch.with { scratch in
      var started = 0
      for seed in 0..<max(Self.rounds / 4, 6) {
        var generator = SeededGenerator(seed: seed)
        var settings: [String] = []
        for (block, options) in [
          ("server", Self.serverOptions), ("client", Self.clientOptions), ("", Self.otherOptions),
        ] {
          var accepted: String = ""
          for option in options.shuffled(using: &generator).prefix(options.count / 3) {
            let candidate = accepted + filled(option, &generator) + "\n"
            let body =
              block.isEmpty ? candidate + "server { enabled = true }" : "\(block) {\nenabled = true\n\(candidate)}"
            let file = try scratch.write("candidate.hcl", "data_dir = \"/nowhere\"\n\(body)\n")
            let outcome = try await scratch.run(try Programs.path("serai"), ["config", "validate", file])
            try #require([0, 1].contains(outcome.code), "seed \(seed): \(candidate)\(outcome)")
            if outcome.code == 0 { accepted = candidate }
          }
          settings.append(accepted)
        }
        let agent = try Agent(
          scratch, .both, label: "seed-\(seed)", settings: settings[2], clientSettings: settings[1],
          serverSettings: settings[0], ownCgroup: true)
        if try await exercise(agent) { started += 1 }
        try agent.signal(SIGKILL)
        let signal = try await agent.waitForEnd().signal
        try #require(signal == nil || signal == SIGKILL, "seed \(seed): \(settings)\n\(agent.logText.suffix(3000))")
      }
      #expect(started > 0)
    }
  }

  /// Starts the agent and gives it a job, which its settings may keep from running. False if the agent did not start.
  private func exercise(_ agent: Agent) async throws -> Bool {
    try agent.launch()
    let status: String = "/proc/\(try agent.pid)/status"
    let answers: Bool = try await eventually("the agent has a leader or has ended", orSay: { agent.logText }) {
      if HostProcess.text(status).contains("zombie") { return false }
      return (try? await agent.request(.get, "/v1/jobs"))?.status == .ok ? true : nil
    }
    guard answers else { return false }
    let file = try agent.scratch.write("job.nomad.hcl", shellJob("job", type: "batch", script: "true"))
    _ = try await agent.serai("job", "run", "-detach", file)
    for command in [["node", "status", "-self"], ["job", "status", "job"], ["system", "gc"]] {
      _ = try await agent.scratch.run(try Programs.path("serai"), command, environment: ["NOMAD_ADDR": agent.address])
    }
    _ = try? await agent.request(.get, "/v1/metrics")
    _ = try? await agent.request(.put, "/v1/search/fuzzy", body: #"{"Text": "job", "Context": "all"}"#)
    return true
  }
}
