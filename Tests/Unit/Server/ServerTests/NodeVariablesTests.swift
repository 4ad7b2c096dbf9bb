import Codec
import Model
import State
import Testing
import Transport

@testable import Server

/// Which variables the templates of a node's tasks learn, and when.
@Suite(.timeLimit(.minutes(10))) struct NodeVariablesTests {
  private func server() async throws -> TestServer {
    try await TestServer {
      $0.variableCipher = VariableCipher(seal: { plaintext, _ in plaintext }, open: { sealed, _ in sealed })
    }
  }

  @discardableResult
  private func set(_ server: TestServer, _ path: String, _ value: String) async throws -> Variable {
    var variable = Variable()
    variable.items = ["key": value]
    return try await server.server.variables.setVariable(variable, VariableKey("default", path), expecting: nil)
  }

  private func ask(
    _ node: FakeNode, _ path: String, in namespace: String = "default", isPrefix: Bool = false, since index: UInt64 = 0,
    secret: Identifier? = nil
  ) async throws -> NodeVariablesResponse {
    var request = NodeVariablesRequest()
    (request.nodeID, request.secretID) = (node.id, secret ?? node.secret)
    (request.namespace, request.path, request.isPrefix) = (namespace, path, isPrefix)
    (request.index, request.wait) = (index, .seconds(5))
    return try await node.call(ClientRPC.variables, request, NodeVariablesResponse.self)
  }

  @Test func aListOfAllNamespacesHasThoseThatTheNodeWorksFor() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one")
    for name in ["other", "hidden"] {
      var (namespace, variable) = (Namespace(), Variable())
      (namespace.name, variable.items) = (name, ["key": "value"])
      _ = try await server.server.namespaces.upsertNamespace(namespace)
      _ = try await server.server.variables.setVariable(variable, VariableKey(name, "app/\(name)"), expecting: nil)
    }
    try await set(server, "app/db", "secret")
    try await set(server, "else", "secret")
    try await server.run(makeJob("web"))
    let first = try await ask(node, "app", in: "*", isPrefix: true)
    #expect(first.list.map(\.path) == ["app/db"])
    try await server.run(makeJob("web") { $0.namespace = "other" })
    let second = try await ask(node, "app", in: "*", isPrefix: true, since: first.index)
    #expect(second.list.map(\.path) == ["app/db", "app/other"] && second.index > first.index)
    await node.close()
    try await server.remove()
  }

  @Test func aNodeReadsVariablesOfNamespacesThatItWorksFor() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one")
    try await set(server, "app/db", "secret")
    #expect(try await ask(node, "app/db").variable == nil)
    #expect(try await ask(node, "", isPrefix: true).list.isEmpty)
    try await server.run(makeJob("web"))
    #expect(try await ask(node, "app/db").variable?.items == ["key": "secret"])
    #expect(try await ask(node, "app/db", in: "other").variable == nil)
    let error = await #expect(throws: RPCError.self) {
      try await ask(node, "app/db", secret: Identifier(high: 1, low: 2))
    }
    #expect(error?.code == .permissionDenied)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
    try await server.settle()
    #expect(try await ask(node, "app/db").variable != nil, "what is being stopped still runs")
    try await node.runAll(server)
    #expect(try await ask(node, "app/db").variable == nil)
    await node.close()
    try await server.remove()
  }

  @Test func anAnswerWaitsForWhatIsNew() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web"))
    let none = try await ask(node, "app/db")
    #expect(none.variable == nil)
    async let made = ask(node, "app/db", since: none.index)
    let variable = try await set(server, "app/db", "first")
    let first = try await made
    #expect(first.variable?.items == ["key": "first"] && first.index == variable.modifyIndex)
    async let gone = ask(node, "app/db", since: first.index)
    _ = try await server.server.variables.deleteVariable(VariableKey("default", "app/db"), expecting: nil)
    let last = try await gone
    #expect(last.variable == nil && last.index > first.index)
    await node.close()
    try await server.remove()
  }

  @Test func aListHasThePathsThatBeginSo() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web"))
    for path in ["b", "app/db", "app", "ap", "app/web"] { try await set(server, path, "x") }
    #expect(try await ask(node, "app", isPrefix: true).list.map(\.path) == ["app", "app/db", "app/web"])
    #expect(try await ask(node, "", isPrefix: true).list.count == 5)
    await node.close()
    try await server.remove()
  }
}
