import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The jobs in docs/examples, run as they are written, with Debian's programs and an agent's default settings.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct DocumentedExampleTests {
  private func run(_ name: String, on agent: Agent, variable: String? = nil) async throws {
    let file = "\(Programs.packageFolder)/docs/examples/\(name).nomad.hcl"
    if let variable {
      try await agent.succeeds("job", "run", "-detach", "-var", variable, file)
    } else {
      try await agent.succeeds("job", "run", "-detach", file)
    }
  }

  /// The running allocation of a job, and its only port.
  private func running(_ job: String, on agent: Agent) async throws -> (allocation: Allocation, port: String) {
    let allocation = try await agent.allocation(of: job, being: "running")
    let ports = try await agent.get("/v1/allocation/\(allocation.id)")["AllocatedResources"]?["Shared"]?["Ports"]
    return (allocation, String(try #require(ports?.arrayValue?.first?["Value"]?.intValue)))
  }

  private func output(of allocation: Allocation, _ task: String, on agent: Agent) async -> String {
    let standard = (try? await agent.log(allocation, task)) ?? ""
    return standard + ((try? await agent.log(allocation, task, "stderr")) ?? "")
  }

  @Test(.enabled(if: Files.exists("/usr/bin/redis-server"), "needs the package redis-server"))
  func redisSavesAndLoadsItsData() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await run("redis", on: agent)
      let (allocation, port) = try await running("redis", on: agent)
      func ask(_ words: String...) async throws -> String {
        try await scratch.run("/usr/bin/redis-cli", ["-h", "127.0.0.1", "-p", port] + words).output
      }
      try await until("Redis answers", orSay: { await output(of: allocation, "redis", on: agent) }) {
        try await ask("set", "key", "value") == "OK\n"
      }
      #expect(try await ask("save") == "OK\n")
      try await agent.succeeds("alloc", "restart", allocation.id)
      try await until("Redis has loaded its file", orSay: { await output(of: allocation, "redis", on: agent) }) {
        guard try await agent.log(allocation, "redis").contains("DB loaded from disk") else { return false }
        return try await ask("get", "key") == "value\n"
      }
      try await agent.stop("redis")
    }
  }

  @Test(.enabled(if: Files.exists("/usr/sbin/nginx"), "needs the package nginx"))
  func nginxServesAndKeepsAnAccessLog() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await run("nginx", on: agent)
      let (allocation, port) = try await running("nginx", on: agent)
      let page = try await eventually("nginx answers", orSay: { await output(of: allocation, "nginx", on: agent) }) {
        let request = HTTPClientRequest(method: .get, url: "http://127.0.0.1:\(port)/")
        return try? await scratch.http.request(request).bytes()
      }
      #expect(String(decoding: page, as: UTF8.self) == "<h1>Hello from nginx.nginx[0]</h1>\n")
      try await until("the request is in the access log") {
        try await agent.succeeds("alloc", "fs", allocation.id, "alloc/logs/access.log").contains(
          "\"GET / HTTP/1.1\" 200")
      }
      try await agent.stop("nginx")
    }
  }

  @Test(.enabled(if: Files.exists("/usr/lib/postgresql"), "needs the package postgresql"))
  func postgreSQLKeepsItsDataOnAHostVolume() async throws {
    try await Scratch.with { scratch in
      let volume = scratch.folder + "/postgresql"
      let made = try await scratch.run("/usr/bin/install", ["-d", "-o", "postgres", "-g", "postgres", volume])
      try #require(made.code == 0, "\(made)")
      let agent = try await Agent.development(
        scratch, clientSettings: "host_volume \"postgresql\" {\n path = \"\(volume)\"\n}")
      // The second allocation has other host ids than the first, and finds its table.
      for statement in ["create table t as select 'größe' as word; select word from t", "select word from t"] {
        try await run("postgresql", on: agent, variable: "password=example")
        let (allocation, port) = try await running("postgresql", on: agent)
        try await until("PostgreSQL answers", orSay: { await output(of: allocation, "postgresql", on: agent) }) {
          let answer = try await scratch.run(
            "/usr/bin/psql", ["-h", "127.0.0.1", "-p", port, "-U", "postgres", "-Atqc", statement],
            environment: ["PGPASSWORD": "example"])
          return answer.output == "größe\n"
        }
        try await agent.stop("postgresql")
      }
      #expect(try FileStatus.of(volume + "/main/PG_VERSION").uid == FileStatus.of(volume).uid)
    }
  }

  @Test func javaHandlesNonASCIIFileNamesUnderAnAgentWithoutALocale() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .development, launcher: ["/usr/bin/env", "-u", "LANG"])
      try await agent.start()
      try await run("java", on: agent)
      let allocation = try await agent.allocation(of: "java", "it has exited") {
        !$0.task.messages("Terminated").isEmpty
      }
      #expect(await output(of: allocation, "java", on: agent) == "données/größe-日本語.txt\n")
      try await agent.stop("java")
    }
  }
}
