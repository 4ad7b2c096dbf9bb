import Codec
import Glibc
import HTTP
import Linux
import Testing

/// `var lock`: a command runs while its variable's lock is held, and nobody else's beside it.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(5)), .sharesAgent) struct VariableLockTests {
  @Test func commandsOfOneLockRunOneAfterTheOther() async throws {
    try await Agent.withShared { scratch, agent in
      try await agent.succeeds("var", "init", "-quiet", in: scratch.folder)
      try await agent.succeeds("var", "put", "@spec.nv.hcl", "key2=other", in: scratch.folder)
      try #require(try await agent.succeeds("var", "get", "-item", "key2", "path/to/variable") == "other")

      let (log, enough) = ("\(scratch.folder)/log", "\(scratch.folder)/enough")
      async let first = agent.serai(
        "var", "lock", "path/to/variable",
        "echo begin >> \(log); while test -e \(log) && ! test -e \(enough); do sleep 0.1; done; "
          + "sleep 2; echo end >> \(log); exit 7")
      try await until("the first holds the lock") { HostProcess.text(log) == "begin\n" }
      let seen = try await agent.get("/v1/var/path/to/variable")
      try #require(seen["Lock"]?["TTL"] == "15s" && seen["Lock"]?["ID"] != "", "\(JSON.text(seen))")
      let refused = try await agent.serai("var", "put", "-force", "path/to/variable", "a=b")
      try #require(refused.code == 1 && refused.errors.contains("is locked"), "\(refused)")
      try scratch.write("enough", "")
      let second = try await agent.serai(
        "var", "lock", "-max-retry", "0", "path/to/variable", "echo begin >> \(log); echo end >> \(log)")
      try #require(second.code == 0, "\(second)")
      try #require(try await first.code == 7, "the command's own status")
      try #require(HostProcess.text(log) == "begin\nend\nbegin\nend\n")
      let free = try await agent.get("/v1/var/path/to/variable")
      try #require(free["Lock"] == nil && free["Items"]?["key2"] == "other", "\(JSON.text(free))")
    }
  }

  @Test func aRevertUndoesTheLastWriteUntilAPurge() async throws {
    try await Agent.withShared { _, agent in
      func items() async throws -> JSONValue? { try await agent.get("/v1/var/app")["Items"] }

      try await agent.succeeds("var", "put", "app", "a=1", "b=2")
      try await agent.succeeds("var", "put", "-merge", "app", "b=3")
      #expect(try await items() == ["a": "1", "b": "3"])

      let partial = try await agent.serai("var", "put", "app", "b=4")
      #expect(partial.code == 0 && partial.errors.contains("removed \"a\""), "\(partial)")
      // More writes of the same items than the servers keep versions.
      for _ in 1...4 { try await agent.succeeds("var", "put", "-merge", "app", "b=4") }
      try await agent.succeeds("var", "revert", "app")
      #expect(try await items() == ["a": "1", "b": "3"])

      try await agent.succeeds("var", "purge", "app")
      try await agent.succeeds("var", "put", "app", "c=5")
      let refused = try await agent.serai("var", "revert", "app")
      #expect(refused.code == 1 && refused.errors.contains("no earlier version"), "\(refused)")
      #expect(try await items() == ["c": "5"])
    }
  }

  @Test func whoComesTooOftenGivesUp() async throws {
    try await Agent.withShared { _, agent in
      let answer = try await agent.request(
        .put, "/v1/var/leader?lock-acquire", body: #"{"Lock": {"TTL": 3600000000000, "LockDelay": "1s"}}"#)
      #expect(try answer.json["Lock"]?["TTL"] == "1h0m0s" && answer.json["Lock"]?["LockDelay"] == "1s", "\(answer)")
      let id = try #require(try answer.json["Lock"]?["ID"]?.stringValue)
      let late = try await agent.serai("var", "lock", "-max-retry", "2", "leader", "true")
      try #require(late.code == 1 && late.errors.contains("gave up after 2 attempts"), "\(late)")
      let wrong = try await agent.request(.put, "/v1/var/leader?lock-renew", body: #"{"Lock": {"ID": "x"}}"#)
      try #require(wrong.status == .badRequest, "\(wrong)")
      let renewed = try await agent.request(.put, "/v1/var/leader?lock-renew", body: "{\"Lock\": {\"ID\": \"\(id)\"}}")
      try #require(renewed.status == .ok, "\(renewed)")
      let released = try await agent.request(
        .put, "/v1/var/leader?lock-release", body: "{\"Lock\": {\"ID\": \"\(id)\"}}")
      try #require(released.status == .ok, "\(released)")
      try await agent.succeeds("var", "lock", "-max-retry", "1", "leader", "true")
    }
  }

  @Test(arguments: [SIGKILL, SIGHUP]) func aCommandAndItsOrphansEndWithTheHolder(_ signal: Int32) async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let file = "\(scratch.folder)/pids"
      // The shell's parent is the guard, whose parent is the holder.
      let script = "orphan=$(setsid sleep 600 >/dev/null & echo $!); holder=$(cut -d' ' -f4 /proc/$PPID/stat); "
      async let holder = agent.serai("var", "lock", "leader", script + "echo $holder $$ $orphan > \(file); sleep 600")
      try await until("the command runs") { HostProcess.text(file).hasSuffix("\n") }
      let pids = HostProcess.text(file).dropLast().split(separator: " ").compactMap { Int32($0) }
      try #require(pids.count == 3 && pids.allSatisfy { $0 > 1 && kill($0, 0) == 0 })

      kill(pids[0], signal)
      _ = try? await holder
      try await until("the command and its orphan are gone") { pids.dropFirst().allSatisfy { kill($0, 0) != 0 } }
    }
  }

  @Test func aCommandAndItsChildrenEndWhenRenewalsHang() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.succeeds("var", "lock", "-shell=false", "other", "true")
      let file = "\(scratch.folder)/pid"
      async let holder = agent.serai("var", "lock", "-ttl", "10s", "leader", "sleep 600 & echo $! > \(file); wait")
      try await until("the command runs") { HostProcess.text(file).hasSuffix("\n") }
      let pid = HostProcess.text(file).dropLast()
      try agent.signal(SIGSTOP)
      let ended = try? await holder
      try agent.signal(SIGCONT)
      try #require(ended?.errors.contains("was lost") == true)
      #expect(HostProcess.text("/proc/\(pid)/cmdline").isEmpty)
    }
  }
}
