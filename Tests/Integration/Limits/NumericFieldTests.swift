import Codec
import Glibc
import HTTP
import Testing

/// A seeded property test: whatever numbers a request holds, in whatever combination, the agent answers and lives on.
/// `make test-long NAME=numbers` sets `SERAI_NUMERIC_ROUNDS`, which makes it longer.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct NumericFieldTests {
  static let extremes: [Int64] = [
    .min, .min + 1, -(1 << 31) - 1, -2, -1, 0, 1, 2, 255, 256, 32_767, 65_535, 65_536, 1 << 31 - 1, 1 << 31, 1 << 32,
    1 << 44, 1 << 53, 1 << 62, .max - 2, .max - 1, .max, .max, .max,
  ]
  static let rounds: UInt64 = getenv("SERAI_NUMERIC_ROUNDS").flatMap { UInt64(String(cString: $0)) } ?? 6

  /// A job with every block that has numbers. Its tasks fail now and then, so that restart and reschedule policies apply.
  /// - Parameter isChecked: false leaves the tasks running although their check fails.
  static func jobspec(_ id: String, type: String, fails: Bool, isChecked: Bool = true) -> String {
    let placement = """
      reschedule {
        attempts = 1
        interval = "1h"
        delay = "5s"
        max_delay = "1m"
        delay_function = "\(fails ? "fibonacci" : "exponential")"
        unlimited = false
      }
      scaling {
        min = 1
        max = 10
      }
      affinity {
        attribute = "${attr.kernel.name}"
        value = "linux"
        weight = 50
      }
      spread {
        attribute = "${node.datacenter}"
        weight = 50
        target "dc1" { percent = 50 }
      }
      """
    let group = """
      \(type == "system" ? "" : placement)
      \(type == "batch" ? "" : "update {\n canary = 1\n min_healthy_time = \"10ms\"\n}")
      \(type == "service" ? "migrate { max_parallel = 1 }" : "")
      shutdown_delay = "1ms"
      disconnect { lost_after = "1h" }
      ephemeral_disk { size = 300 }
      restart {
        attempts = 1
        delay = "10ms"
      }
      network {
        port "http" { to = 80 }
      }
      task "main" {
        driver = "raw_exec"
        kill_timeout = "1s"
        shutdown_delay = "1ms"
        config {
          command = "/bin/sh"
          args = ["-c", "\(fails ? "exit 1" : "echo out; exec sleep \(isChecked ? 20 : 600)")"]
        }
        resources {
          cpu = 10
          memory = 32
          memory_max = 64
          secrets = 1
        }
        template {
          data = "text"
          destination = "local/file"
          splay = "1ms"
          wait {
            min = "1ms"
            max = "2ms"
          }
        }
        service {
          provider = "nomad"
          port = "http"
          check {
            type = "tcp"
            interval = "1s"
            timeout = "1s"
            check_restart {
              limit = \(isChecked ? 1 : 0)
              grace = "1ms"
            }
          }
        }
      }
      """
    return "job \"\(id)\" {\ntype = \"\(type)\"\ngroup \"a\" {\n\(group)\n}\ngroup \"b\" {\n\(group)\n}\n}\n"
  }

  /// The value with each number replaced by what `change` makes of it and its path.
  private func mapNumbers(_ value: JSONValue, _ path: String = "", _ change: (String, Int64) -> Int64) -> JSONValue {
    switch value {
    case .int(let number): return .int(change(path, number))
    case .array(let elements):
      return .array(elements.enumerated().map { mapNumbers($1, "\(path)/\($0)", change) })
    case .object(var object):
      for (key, member) in object.members { object[key] = mapNumbers(member, "\(path)/\(key)", change) }
      return .object(object)
    default: return value
    }
  }

  /// Replaces one number, and some of its neighbours in the same block.
  private func mutated(_ value: JSONValue, _ generator: inout SeededGenerator) -> JSONValue {
    var paths: [String] = []
    _ = mapNumbers(value) { path, number in
      paths.append(path)
      return number
    }
    guard let chosen = paths.randomElement(using: &generator) else { return value }
    let block = chosen.split(separator: "/").dropLast()
    return mapNumbers(value) { path, number in
      let isNeighbour: Bool = path.split(separator: "/").dropLast() == block && generator.next() % 4 == 0
      return path == chosen || isNeighbour ? Self.extremes.randomElement(using: &generator) ?? 0 : number
    }
  }

  /// Any answer will do; none means that the agent has died or hangs.
  @discardableResult
  private func ask(_ agent: Agent, _ method: HTTPMethod, _ path: String, _ body: JSONValue? = nil) async throws
    -> Agent.Answer
  {
    do {
      return try await agent.request(method, path, body: body.map { JSON.text($0) })
    } catch {
      throw Failure("\(path) \(body.map { JSON.text($0) } ?? ""): \(error)\n\(agent.logText.suffix(3000))")
    }
  }

  @Test func noCombinationOfNumbersInAJobEndsTheAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development, clientSettings: "network_interface = \"lo\"", serverSettings: "job_max_count = 8")
      try await agent.start()
      try await ask(agent, .put, "/v1/operator/scheduler/configuration", ["MemoryOversubscriptionEnabled": true])
      let pid = try agent.pid
      var placed = 0
      for seed in 0..<Self.rounds {
        var generator = SeededGenerator(seed: seed)
        let id = "seed-\(seed)"
        let text = Self.jobspec(id, type: ["service", "batch", "system"][Int(seed % 3)], fails: seed % 2 == 1)
        var job = try await ask(agent, .put, "/v1/jobs/parse", ["JobHCL": .string(text), "Canonicalize": true]).json
        // Changes that validation accepts add up, over two versions of the job.
        for _ in 0..<2 {
          for _ in 0..<20 {
            let candidate = mutated(job, &generator)
            let answer = try await ask(agent, .put, "/v1/validate/job", ["Job": candidate])
            if answer.status == .ok, try answer.json["Error"]?.stringValue == "" { job = candidate }
          }
          try await ask(agent, .put, "/v1/job/\(id)/plan", ["Job": job, "Diff": true])
          let registered = try await ask(agent, .put, "/v1/jobs", ["Job": job])
          try #require(registered.status == .ok, "seed \(seed): \(registered)")
          let evaluation = try #require(try registered.json["EvalID"]?.stringValue)
          try await until("seed \(seed): the evaluation ends") {
            try await ask(agent, .get, "/v1/evaluation/\(evaluation)").json["Status"]?.stringValue != "pending"
          }
        }
        let allocations = try await ask(agent, .get, "/v1/job/\(id)/allocations").json.arrayValue ?? []
        placed += allocations.count
        for count in [Int64.max, Int64.min, 2] {
          try await ask(agent, .put, "/v1/job/\(id)/scale", ["Count": .int(count), "Target": ["Group": "a"]])
        }
        try await ask(agent, .get, "/v1/job/\(id)/why")
        try await ask(agent, .get, "/v1/metrics")
        for command in ["status", "history"] {
          let outcome = try await agent.serai("job", command, id)
          try #require(outcome.code == 0, "seed \(seed): job \(command): \(outcome)")
        }
        // The job before has had a round's time to run.
        if seed > 0 { try await ask(agent, .delete, "/v1/job/seed-\(seed - 1)?purge=true&no_shutdown_delay=true") }
      }
      #expect(placed > 0)
      #expect(try await ask(agent, .get, "/v1/agent/health").status == .ok)
      #expect(try agent.pid == pid)
    }
  }

  @Test func headersOfAgentsCountForNothingFromOutside() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let client = try Agent(scratch, .client(server: server.rpcPort), label: "client")
      try await client.start()
      try await until("the client hands requests on") { try await client.request(.get, "/v1/jobs").status == .ok }
      for number in Set(Self.extremes) {
        let answer = try await client.request(.get, "/v1/jobs", headers: ["X-Serai-Hops": "\(number)"])
        #expect(answer.status == .ok, "\(number)")
      }
    }
  }

  @Test func noNumberInAnotherRequestEndsTheAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit("logs", shellJob("logs", type: "batch", script: "echo text", driver: "raw_exec"))
      let allocation = try await agent.allocation(of: "logs", being: "complete").id
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      let autopilot = try await agent.get("/v1/operator/autopilot/configuration")
      var generator = SeededGenerator(seed: 1)
      for number in Set(Self.extremes).sorted() {
        let (value, other) = (JSONValue.int(number), Self.extremes.randomElement(using: &generator) ?? 0)
        let duration = JSONValue.string("\(number)ns")
        let file = "\(allocation)?path=alloc/logs/logs.stdout.0&offset=\(number)&limit=\(other)"
        let logs = "/v1/client/fs/logs/\(allocation)?task=logs&type=stdout&plain=true&offset=\(number)"
        for path in [
          "/v1/jobs?per_page=\(number)", "/v1/allocations?per_page=\(number)&next_token=\(other).x",
          "/v1/nodes?per_page=\(number)&reverse=true", "/v1/jobs?index=1&wait=\(number)ns",
          "/v1/job/logs/versions?diff_version=\(number)", "/v1/job/logs/submission?version=\(number)",
          "/v1/client/fs/readat/\(file)", logs + "&origin=start", logs + "&origin=end",
        ] { try await ask(agent, .get, path) }
        let requests: [(String, JSONValue)] = [
          ("/v1/node/\(node)/drain", ["DrainSpec": ["Deadline": value]]),
          ("/v1/job/logs/revert", ["JobID": "logs", "JobVersion": value, "EnforcePriorVersion": .int(other)]),
          ("/v1/job/logs/stable", ["JobID": "logs", "JobVersion": value]),
          ("/v1/job/logs/dispatch", ["Priority": value]),
          ("/v1/var/plain?cas=\(number)", ["Items": ["a": "b"], "ModifyIndex": value, "CreateTime": value]),
          ("/v1/var/lock\(number.magnitude)?lock-acquire", ["Lock": ["TTL": duration, "LockDelay": duration]]),
          ("/v1/operator/autopilot/configuration", mutated(autopilot, &generator)),
          (
            "/v1/operator/autopilot/configuration",
            ["LastContactThreshold": duration, "ServerStabilizationTime": duration]
          ),
        ]
        for (path, body) in requests { try await ask(agent, .put, path, body) }
        try await ask(agent, .get, "/v1/operator/autopilot/health")
      }
      #expect(try await ask(agent, .get, "/v1/agent/health").status == .ok)
    }
  }
}
