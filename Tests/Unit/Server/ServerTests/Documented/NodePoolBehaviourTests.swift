import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

/// Node pools as their page describes them: what operators, clients and jobs may do with them.
@Suite(.timeLimit(.minutes(10))) struct NodePoolBehaviourTests {
  enum Act: Sendable {
    case make(String), remove(String), register(pool: String), join(String)
  }

  struct Row: Behaviour {
    let sentence: String
    let act: Act
    /// What the refusal says; nil where it is done.
    let refusal: String?
    init(_ sentence: String, _ act: Act, _ refusal: String? = nil) {
      (self.sentence, self.act, self.refusal) = (sentence, act, refusal)
    }
  }

  static let rows = [
    Row("an operator makes a pool", .make("dev-2_A")),
    Row("its name has 128 characters at most", .make(String(repeating: "a", count: 129)), "1 to 128"),
    Row("its name has no dots", .make("dev.pool"), "invalid name"),
    Row("the pool default can't be changed", .make("default"), "built in"),
    Row("the pool all can't be changed", .make("all"), "built in"),
    Row("a pool that nothing uses can be removed", .remove("unused")),
    Row("one with nodes can't", .remove("nodes"), "has nodes"),
    Row("one with jobs can't", .remove("jobs"), "has non-terminal jobs"),
    Row("the pool default can't be removed", .remove("default"), "built in"),
    Row("the pool all can't be removed", .remove("all"), "built in"),
    Row("a job is registered in a pool that is there", .register(pool: "unused")),
    Row("a job may be in the pool all", .register(pool: "all")),
    Row("a job in a pool that is not there is refused", .register(pool: "nowhere"), "does not exist"),
    Row("a client joins a pool that is there", .join("unused")),
    Row("a client makes the pool that it names", .join("new")),
    Row("a client can't be in the pool all", .join("all"), "all"),
  ]

  @Test(arguments: rows) func aPool(_ row: Row) async throws {
    let server = try await TestServer()
    for name in ["unused", "nodes", "jobs"] { _ = try await server.server.namespaces.upsertNodePool(pool(name)) }
    let member = try await FakeNode(server, "member") { $0.nodePool = "nodes" }
    try await server.register(Jobfile(id: "user", job: "node_pool = \"jobs\""))
    var refusal: String?
    do {
      try await perform(row.act, server)
    } catch {
      refusal = "\(error)"
    }
    if let expected = row.refusal {
      #expect(refusal?.contains(expected) == true, "\(refusal ?? "it was done")")
    } else {
      #expect(refusal == nil)
    }
    await member.close()
    try await server.remove()
  }

  private func pool(_ name: String) -> NodePool {
    var pool = NodePool()
    pool.name = name
    return pool
  }

  private func perform(_ act: Act, _ server: TestServer) async throws {
    switch act {
    case .make(let name):
      _ = try await server.server.namespaces.upsertNodePool(pool(name))
      #expect(server.reader.nodePool(name) != nil)
    case .remove(let name):
      _ = try await server.server.namespaces.deleteNodePool(name)
      #expect(server.reader.nodePool(name) == nil)
    case .register(let pool):
      try await server.register(Jobfile(job: "node_pool = \"\(pool)\""))
      #expect(server.job("a")?.spec.value.nodePool == pool)
    case .join(let pool):
      let node = try await FakeNode(server, "joins") { $0.nodePool = pool }
      #expect(server.reader.nodePool(pool) != nil && server.reader.node(node.id)?.value.nodePool == pool)
      await node.close()
    }
  }
}
