import ACL
import Codec
import Model
import State
import Testing
import Transport

@testable import Server

/// Walks the table of RPC methods, with ACLs on.
@Suite(.timeLimit(.minutes(10))) struct RPCRightsTests {
  private func token(_ cluster: TestServer, lifetime: Nanoseconds = .zero) async throws -> ACLToken {
    var token = ACLToken()
    (token.type, token.expirationTTL) = ("management", lifetime)
    return try await cluster.server.acl.createToken(token, checksLifetime: false)
  }

  @Test func aServerOfAnotherRegionIsNoMemberAndCopiesOnlyWithAManagementToken() async throws {
    let cluster = try await TestServer { $0.acl.isEnabled = true }
    let far = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "west", name: "far")),
      handler: { _ in [] })
    let connection = try await far.connect(to: cluster.address, region: "global")
    var request = ReplicationRequest()
    request.token = "\(try await token(cluster, lifetime: Nanoseconds(1)).secretID)"
    cluster.clock.advance(Nanoseconds(1))
    for (name, method) in RPCMethod.all where method.caller == .server || name == RegionRPC.replicate {
      let error = await #expect(throws: RPCError.self, "\(name)") {
        switch method.handler {
        case .call: _ = try await connection.call(method: name, body: Binary.encode(request), timeout: .seconds(30))
        case .stream: _ = try await connection.openStream(method: name).read()
        }
      }
      #expect(error?.code == .permissionDenied, "\(name)")
    }
    request.token = "\(try await token(cluster).secretID)"
    let answer = try await connection.call(
      method: RegionRPC.replicate, body: Binary.encode(request), timeout: .seconds(30))
    #expect(try Binary.decode(ReplicationAnswer.self, from: answer).missing.namespaces.map(\.name) == ["default"])
    await far.close()
    try await cluster.remove()
  }

  @Test func noMethodServesACallerWithoutTheNodesSecret() async throws {
    let cluster = try await TestServer { $0.acl.isEnabled = true }
    let (node, other) = (try await FakeNode(cluster, "one"), try await FakeNode(cluster, "two"))
    let secrets = [
      "none": Identifier.none, "another node's": other.secret, "a token": try await token(cluster).secretID,
      "an expired token": try await token(cluster, lifetime: Nanoseconds(1)).secretID,
    ]
    #expect(RPCMethod.all.filter { $0.value.caller == .joiningNode }.map(\.key) == [ClientRPC.register])
    for (name, method) in RPCMethod.all where method.caller != .joiningNode {
      // A node's own secret opens no method of servers.
      for (whose, secret) in secrets.merging(
        method.caller != .node ? ["its own": node.secret] : [:], uniquingKeysWith: { $1 })
      {
        let body = Binary.encode(NodeCredentials(nodeID: node.id, secretID: secret))
        let error = await #expect(throws: RPCError.self, "\(name), \(whose)") {
          switch method.handler {
          case .call: _ = try await other.connection.call(method: name, body: body, timeout: .seconds(30))
          case .stream: _ = try await other.connection.openStream(method: name, body: body).read()
          }
        }
        #expect(error?.code == .permissionDenied, "\(name), \(whose)")
      }
    }
    await #expect(throws: RPCError.self) { try await node.register(secret: other.secret) }
    for each in [node, other] { await each.close() }
    try await cluster.remove()
  }

  @Test func aNodeReadsServicesOnlyWhereItRunsSomething() async throws {
    let cluster = try await TestServer { $0.acl.isEnabled = true }
    let node = try await FakeNode(cluster, "one")
    var request = NodeServicesRequest()
    (request.nodeID, request.secretID, request.namespace) = (node.id, node.secret, "default")
    await #expect(throws: RPCError.self) { try await node.call(ClientRPC.services, request, NodeServicesResponse.self) }
    _ = try await cluster.run(makeJob("web"))
    #expect(try await node.call(ClientRPC.services, request, NodeServicesResponse.self).index > 0)
    await node.close()
    try await cluster.remove()
  }

  @Test func aWorkloadHasTheAttachedPoliciesUntilItsAllocationEnds() async throws {
    let cluster = try await TestServer { $0.acl.isEnabled = true }
    let node = try await FakeNode(cluster, "one")
    _ = try await cluster.run(makeJob("web"))
    let attachments = [
      "namespace": ["default", "", "", ""], "job": ["default", "web", "", ""], "task": ["default", "web", "g", "t"],
      "other-namespace": ["prod", "web", "", ""], "other-job": ["default", "we", "", ""],
      "other-group": ["default", "web", "h", ""], "other-task": ["default", "web", "g", "u"],
      "unattached": ["", "", "", ""],
    ]
    for (name, parts) in attachments {
      var (policy, job) = (ACLPolicy(), JobACL())
      (job.namespace, job.jobID, job.group, job.task) = (parts[0], parts[1], parts[2], parts[3])
      (policy.name, policy.rules, policy.jobACL) = (name, #"node { policy = "read" }"#, job)
      _ = try await cluster.server.acl.setPolicy(policy)
    }
    var workload = Workload()
    (workload.namespace, workload.jobID, workload.group, workload.task) = ("default", "web", "g", "t")
    workload.allocationID = try #require(cluster.allocations("web").first).id
    let rights = try cluster.server.acl.caller(for: workload).rights
    #expect(rights.policyNames == ["job", "namespace", "task"] && rights.allows(.nodeRead))
    try await node.report([workload.allocationID], .complete, on: cluster)
    #expect(throws: ServerError.self) { try cluster.server.acl.caller(for: workload) }
    await node.close()
    try await cluster.remove()
  }
}
