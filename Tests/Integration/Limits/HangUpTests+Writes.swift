import Async
import Codec
import Glibc
import HTTP
import Linux
import Net
import TestKit
import Testing

@testable import API

/// Every writing route loses its caller in the middle of the body. Those that then wait for a node, a plugin, a process or
/// another system also get a valid request, and lose their caller while they work.
extension HangUpTests {
  /// A request that needs more than the route table says.
  private struct Call: Sendable {
    let method: HTTPMethod
    let path: String
    var body: [UInt8] = []
    /// Whether it waits for something that never comes.
    var blocks = false
  }

  /// Large enough that a few bodies which were never given back use up the budget for bodies.
  private static let announcedBytes = API.queuedBodyBytes / 16

  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func theAgentsKeepNothingOfWritersThatHaveGone() async throws
  {
    // It accepts no connection, so it stands for any system that does not answer.
    let listener = try #require(SocketAddress(host: "127.0.0.1", port: 0)).listen().release()
    defer { close(listener) }
    let silent = "127.0.0.1:\(try SocketAddress(boundTo: listener).port)"

    try await NumericTarget.with(
      environment: ProcessUse.environment, serverSettings: "notify \"silent\" { url = \"http://\(silent)\" }"
    ) { target in
      let calls =
        try await jobCalls(target) + imageCalls(target, silent: silent) + hostVolumeCalls(target) + csiCalls(target)
        + clusterCalls(target, silent: silent)
      for call in calls { try await requireAccepted(call, by: target) }

      let agents = [target.agent, try await startForwarder(to: target)]
      let callers = unfinishedBodyCallers(target, agents) + calls.map { caller(of: $0, target, agents) }
      try await expectNothingKept(of: callers, by: agents, target)

      // No lock or budget has stayed with a caller.
      for call in calls { try await requireAccepted(call, by: target) }
      for agent in agents {
        let answer = try await target.ask(
          .put, "/v1/client/images/load", bytes: [UInt8](repeating: 1, count: Self.announcedBytes),
          at: (agent.address, agent.scratch.http))
        #expect(answer.status == .badRequest, "\(answer)")
      }
    }
  }

  private func unfinishedBodyCallers(_ target: NumericTarget, _ agents: [Agent]) -> [HangUp] {
    API.routes.compactMap { route in
      guard let method = route.methods.first(where: { $0 != .get }) else { return nil }

      return { delay, variant in
        let socket = try Self.send(
          method, target.path(of: route), body: Array("{".utf8), length: min(route.bodyLimit, Self.announcedBytes),
          token: target.token, to: agents[variant % agents.count])
        await Self.hangUp(socket, after: delay, variant: variant)
      }
    }
  }

  private func caller(of call: Call, _ target: NumericTarget, _ agents: [Agent]) -> HangUp {
    { delay, variant in
      let socket = try Self.send(
        call.method, call.path, body: call.body, token: target.token, to: agents[variant % agents.count])
      await Self.hangUp(socket, after: delay, variant: variant)
    }
  }

  /// A request that is refused at once would test nothing.
  private func requireAccepted(_ call: Call, by target: NumericTarget) async throws {
    var answer: Agent.Answer?

    // The work of an earlier call may still be in its way.
    try await until("\(call.path) is accepted", every: .milliseconds(200), orSay: { answer?.description ?? "" }) {
      answer = try await withTimeout(.seconds(call.blocks ? 1 : 60)) {
        let request = HTTPClientRequest(
          method: call.method, url: target.agent.address + call.path, headers: ["X-Nomad-Token": target.token],
          body: call.body.isEmpty ? nil : call.body)
        let response = try await target.agent.scratch.http.request(request)
        return Agent.Answer(status: response.status, headers: response.headers, bytes: try await response.bytes())
      }
      return call.blocks ? answer == nil : answer?.status.isSuccess == true
    }
  }

  // MARK: - The calls

  private func put(_ path: String, _ body: JSONValue? = nil, blocks: Bool = false) -> Call {
    Call(method: .put, path: "/v1/" + path, body: body.map { JSON.encode($0) } ?? [], blocks: blocks)
  }

  /// Makes something that a call needs.
  @discardableResult
  private func create(_ path: String, _ body: JSONValue, on target: NumericTarget) async throws -> JSONValue {
    let answer = try await target.ask(.put, "/v1/" + path, body)
    try #require(answer.status == .ok, "\(path): \(answer)")
    return try answer.json
  }

  private func jobCalls(_ target: NumericTarget) -> [Call] {
    let allocation = "client/allocation/\(target.ids["allocation"] ?? "")"
    let named: JSONValue = ["Jobs": [["ID": "target"]]]

    return [
      Call(method: .post, path: "/v1/jobs/statuses?index=\(1 << 40)", body: JSON.encode(named), blocks: true),
      put("jobs/parse", ["JobHCL": .string(shellJob("parsed", script: "true"))]),
      put("jobs", ["Job": target.job]),
      put("job/target/plan", ["Job": target.job, "Diff": true]),
      put("\(allocation)/signal", ["Task": "main", "Signal": "SIGCONT"]),
      put("\(allocation)/restart", ["TaskName": "main"]),
    ]
  }

  private func imageCalls(_ target: NumericTarget, silent: String) async throws -> [Call] {
    let image = try await TestImage(target.agent.scratch)
    try await image.addLayer("touch file")
    let archive = try Files.read(try await image.archive("docker-archive"))
    let node = "node_id=\(target.ids["node"] ?? "")"

    return [
      put("client/images/pull?\(node)", ["Image": .string("\(silent)/app:1")], blocks: true),
      Call(method: .put, path: "/v1/client/images/load?\(node)", body: archive),
      put("client/images/prune?all=true&\(node)"),
    ]
  }

  private static let capability: JSONValue = ["AccessMode": "single-node-writer", "AttachmentMode": "file-system"]

  private func hostVolumeCalls(_ target: NumericTarget) async throws -> [Call] {
    let node = target.ids["node"] ?? ""
    func volume(_ name: String, id: String = "") -> JSONValue {
      let fields: JSONValue = [
        "ID": .string(id), "Name": .string(name), "PluginID": "mkdir", "NodeID": .string(node),
        "RequestedCapabilities": [Self.capability],
      ]
      return ["Volume": fields]
    }
    func createVolume(_ name: String) async throws -> String {
      try #require(try await create("volume/host/create", volume(name), on: target)["Volume"]?["ID"]?.stringValue)
    }

    let updated = try await createVolume("updated")
    let exported = try await createVolume("exported")
    let imported = try await createVolume("imported")
    return [
      put("volume/host/create", volume("updated", id: updated)),
      Call(method: .get, path: "/v1/client/volume/\(exported)/export?node_id=\(node)"),
      put("client/volume/\(imported)/import?upload=1&node_id=\(node)", blocks: true),
    ]
  }

  private func csiCalls(_ target: NumericTarget) async throws -> [Call] {
    let storage = try await CSICluster(target.agent.scratch, server: target.agent, clients: [target.agent])
    let text = storage.pluginJob("plugin", on: target.agent.label)
    try await create("jobs", ["Job": try await create("jobs/parse", ["JobHCL": .string(text)], on: target)], on: target)

    let volume: JSONValue = [
      "ID": "data", "Name": "data", "PluginID": "loop", "RequestedCapabilities": [Self.capability],
    ]
    return [
      put("volume/csi/data/create", ["Volumes": [volume]]),
      put("volumes/snapshot", ["Snapshots": [["SourceVolumeID": "data", "PluginID": "loop", "Name": "copy"]]]),
      Call(method: .get, path: "/v1/volumes/external?plugin_id=loop"),
      Call(method: .get, path: "/v1/volumes/snapshot?plugin_id=loop"),
      Call(method: .delete, path: "/v1/volumes/snapshot?plugin_id=loop&snapshot_id=other"),
    ]
  }

  private func clusterCalls(_ target: NumericTarget, silent: String) async throws -> [Call] {
    let config: JSONValue = [
      "OIDCDiscoveryURL": .string("http://\(silent)"), "OIDCClientID": "serai", "OIDCClientSecret": "secret",
      "AllowedRedirectURIs": ["http://127.0.0.1/callback"],
    ]
    try await create(
      "acl/auth-method",
      ["Name": "silent", "Type": "OIDC", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": config], on: target)
    let login: JSONValue = ["AuthMethodName": "silent", "RedirectURI": "http://127.0.0.1/callback", "ClientNonce": "1"]

    return [
      put("acl/oidc/auth-url", login, blocks: true),
      put("operator/notify/test", blocks: true),
      put("agent/join?address=\(silent)", blocks: true),
      put("client/metadata?node_id=\(target.ids["node"] ?? "")", ["Meta": ["key": "value"]]),
      put("operator/rebalance", [:]),
      put("system/gc"),
    ]
  }
}
