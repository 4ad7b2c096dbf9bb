import Codec
import Model
import State
import Testing

@testable import Server

/// What namespaces allow.
@Suite(.timeLimit(.minutes(10))) struct NamespaceTests {
  @Test(arguments: [
    (["java"], [], "task drivers \"exec\""), ([], ["exec"], "task drivers \"exec\""), (["exec"], ["exec"], "\"exec\""),
  ])
  func aDriverThatTheNamespaceDoesNotAllowIsRefused(
    _ enabled: [String], _ disabled: [String], _ words: String
  ) async throws {
    let server = try await TestServer()
    var namespace = Namespace()
    namespace.name = "team"
    var capabilities = NamespaceCapabilities()
    capabilities.enabledTaskDrivers = enabled
    capabilities.disabledTaskDrivers = disabled
    namespace.capabilities = capabilities
    _ = try await server.server.namespaces.upsertNamespace(namespace)
    let job = makeJob("web") { $0.namespace = "team" }
    let error = await #expect(throws: ServerError.self) { try await server.run(job) }
    #expect(error?.message.contains(words) == true && error?.message.contains("\"team\"") == true)
    try await server.remove()
  }

  @Test func disablingDockerDisablesPodmanUnlessItIsEnabledByName() {
    var namespace = Namespace()
    namespace.capabilities = NamespaceCapabilities()
    namespace.capabilities?.disabledTaskDrivers = ["docker"]
    let job = makeJob("web") { $0.taskGroups[0].tasks[0].driver = "podman" }
    #expect(namespace.problems(of: job).count == 1)
    namespace.capabilities?.enabledTaskDrivers = ["podman"]
    #expect(namespace.problems(of: job).isEmpty)
  }

  @Test func aNewNamespaceOfTheSameNameFindsNoJobOfTheDeletedOne() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    var namespace = Namespace()
    namespace.name = "team"
    _ = try await server.server.namespaces.upsertNamespace(namespace)

    let (own, other) = (JobKey("team", "web"), JobKey("default", "web"))
    for key in [own, other] {
      try await server.run(makeJob(key.id) { $0.namespace = key.namespace })
      try await node.runAll(server, healthy: true)
      _ = try await server.server.jobs.deregister(key, purge: false)
      try await server.settle()
      try await node.runAll(server)
      #expect(server.reader.job(key)?.status == .dead && server.reader.allocations(ofJob: key).count == 1)
    }

    _ = try await server.server.namespaces.deleteNamespace("team")
    _ = try await server.server.namespaces.upsertNamespace(namespace)
    try await server.settle()
    #expect(server.reader.job(own) == nil && server.reader.allocations(ofJob: own).isEmpty)
    #expect(server.reader.job(other) != nil && server.reader.allocations(ofJob: other).count == 1)
    await node.close()
    try await server.remove()
  }

  @Test func whatIsAllowedIsTaken() async throws {
    let server = try await TestServer()
    var namespace = Namespace()
    namespace.name = "team"
    var capabilities = NamespaceCapabilities()
    capabilities.enabledTaskDrivers = ["exec"]
    capabilities.disabledNetworkModes = ["bridge"]
    namespace.capabilities = capabilities
    _ = try await server.server.namespaces.upsertNamespace(namespace)
    _ = try await server.run(makeJob("web") { $0.namespace = "team" })
    #expect(server.reader.job(JobKey("team", "web")) != nil)
    try await server.remove()
  }
}
