import Codec
import HTTP
import Linux
import TestKit
import Testing

/// What is left of allocations that a client has no record of.
@Suite(.enabled(if: isRoot, needsRoot), .enabled(if: RealVault.isAvailable, "needs Vault from conda-forge: make peers"))
struct OrphanTests {
  @Test func filesAndTokensGoWithTheDatabase() async throws {
    try await Scratch.with { scratch in
      let vault = try await RealVault(scratch)
      let agent = vault.agent
      try await vault.role("all", ["token_period": "1h"])
      func run(_ job: String) async throws -> (directory: String, token: String) {
        try await agent.submit(job, shellJob(job, script: "sleep 86400", task: "vault { role = \"all\" }"))
        let token = try await RunningTask(job, on: agent).output("cat /secrets/vault_token")
        return ("\(agent.dataFolder)/alloc/\(try await agent.allocation(of: job, being: "running").id)", token)
      }
      let orphan = try await run("orphan")
      let oldNode = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      try await agent.kill()
      for ending in ["", "-wal", "-shm"] { try Files.remove("\(agent.dataFolder)/client/state.db\(ending)") }
      let foreign = "\(agent.dataFolder)/alloc/00000000-0000-4000-8000-000000000001/alloc/data"
      try Files.makeDirectories(foreign)
      try await agent.start()
      try await until("the directory is gone") { !Files.exists(orphan.directory) }
      #expect(try await !vault.isValid(orphan.token))

      try await agent.succeeds("job", "stop", "-detach", "-purge", "orphan")

      // The server has restarted too, so it would wait for the old node, and for anything that it places there.
      #expect(try await agent.request(.put, "/v1/node/\(oldNode)/purge").status == .ok)
      let kept = try await run("kept")
      _ = try await agent.request(.get, "/v1/client/gc")
      #expect(try await vault.isValid(kept.token))
      #expect(Files.exists(kept.directory) && Files.exists(foreign))
      try await agent.stop("kept")
    }
  }
}
