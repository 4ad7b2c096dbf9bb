import Codec
import HCL
import JWT
import Jobspec
import Model
import State
import Testing
import Transport

@testable import Server

/// Which identities the servers sign, and what they say.
@Suite(.timeLimit(.minutes(10))) struct IdentitySigningTests {
  private func server(acl: Bool = false) async throws -> TestServer {
    try await TestServer {
      $0.variableCipher = VariableCipher(seal: { plaintext, _ in plaintext }, open: { sealed, _ in sealed })
      $0.acl.isEnabled = acl
      $0.identity.algorithm = .edDSA
      var identity = WorkloadIdentity()
      (identity.audience, identity.ttl) = (["vault.io"], .hours(1))
      identity.extraClaims = ["who": "${job.id}/${vault.role}/${node.datacenter}/${unknown}"]
      $0.identity.vaultIdentities = ["default": identity]
    }
  }

  private func job(_ task: String) throws -> Job {
    let parser = JobspecParser(host: FunctionHost(now: { 0 }, random: { [UInt8](repeating: 0, count: $0) }))
    let text =
      "job \"web\" {\ngroup \"g\" {\ntask \"t\" {\ndriver = \"exec\"\nconfig { command = \"x\" }\n\(task)\n}\n}\n}"
    return try parser.parse(SourceFile(name: "web.hcl", text: text))
  }

  private func sign(_ node: FakeNode, _ allocation: Identifier, _ name: String) async throws -> String {
    var request = NodeSignIdentityRequest()
    (request.nodeID, request.secretID, request.allocationID) = (node.id, node.secret, allocation)
    request.selector = IdentitySelector(task: "t", name: name)
    return try await node.call(ClientRPC.signIdentity, request, SignedIdentity.self).token
  }

  @Test func anIdentityFromTheFutureIsValidOnlyIfItNeverExpires() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one") { $0.attributes["vault.configured"] = "true" }
    try await server.run(try job("vault {}"))
    let allocation = try #require(server.allocations("web").first)

    server.clock.jump(.hours(24))
    let lasting: String = try await sign(node, allocation.id, "default")
    let expiring: String = try await sign(node, allocation.id, "vault_default")
    server.clock.jump(.hours(-24))

    let identities: IdentityEndpoints = server.server.identities
    #expect(try identities.verifySigned(lasting, audience: "nomadproject.io")["nomad_job_id"] == "web")
    #expect(throws: JWTError.self) { try identities.verifySigned(lasting, audience: "vault.io") }
    #expect(throws: JWTError.self) { try identities.verifySigned(expiring, audience: "vault.io") }
    await node.close()
    try await server.remove()
  }

  @Test func onlyDeclaredIdentitiesOfANodesOwnLiveAllocationsAreSigned() async throws {
    let server = try await server()
    let plain = try await FakeNode(server, "plain")
    let node = try await FakeNode(server, "one") { $0.attributes["vault.configured"] = "true" }
    try await server.run(try job("vault { role = \"$${job.id}\" }"))
    let allocation = try #require(server.allocations("web").first)
    #expect(allocation.nodeID == node.id)
    let token = try await sign(node, allocation.id, "vault_default")
    let claims = try server.server.identities.verifySigned(token, audience: "vault.io")
    #expect(claims["sub"] == "global:default:web:g:t:vault_default" && claims["vault_role"] == "${job.id}")
    #expect(claims["extra_claims"] == ["who": "web/${job.id}/dc1/${unknown}"])
    #expect(await #expect(throws: RPCError.self) { try await sign(node, allocation.id, "other") }?.code == .invalid)
    #expect(await #expect(throws: RPCError.self) { try await sign(plain, allocation.id, "default") }?.code == .conflict)
    _ = try await server.server.jobs.deregister(JobKey("default", "web"), purge: false)
    try await server.settle()
    _ = try await sign(node, allocation.id, "default")
    try await node.runAll(server)
    #expect(await #expect(throws: RPCError.self) { try await sign(node, allocation.id, "default") }?.code == .conflict)
    for node in [plain, node] { await node.close() }
    try await server.remove()
  }

  @Test func onlyATokenForTheClusterItselfHasNoExpiry() async throws {
    let server = try await server()
    let node = try await FakeNode(server, "one") { $0.attributes[WorkloadIdentity.nodeAttribute] = "true" }
    let blocks = """
      identity { env = true }
      identity {
        name = "held"
        aud  = ["cloud"]
        file = true
      }
      identity {
        name = "login"
        aud  = ["cloud"]
      }
      """
    try await server.run(try job(blocks))
    let allocation = try #require(server.allocations("web").first)

    // The client renews by the job's figure.
    #expect(allocation.group?.tasks.first?.allIdentities.map(\.ttl) == [.zero, .hours(1), .zero])
    for (name, lifetime) in [("default", Nanoseconds.zero), ("held", .hours(1)), ("login", .hours(1))] {
      #expect(IdentityClaims(IdentitySelector(task: "t", name: name), of: allocation)?.identity.ttl == lifetime)
    }
    #expect(try await !sign(node, allocation.id, "login").isEmpty)
    try await server.remove()
  }

  @Test func mistakesAreRefusedByName() async throws {
    let server = try await server()
    let cases = [
      ("vault { cluster = \"other\" }", "\"other\" is not enabled"),
      ("template {\ndata = \"{{ secret `a` }}\"\ndestination = \"x\"\n}", "secret needs a vault block"),
      ("secret \"s\" {\nprovider = \"vault\"\npath = \"a\"\n}", "needs a vault block"),
      ("secret \"s\" {\nprovider = \"aws\"\npath = \"a\"\n}", "no secret plugins"),
      ("secret \"s\" {\nprovider = \"nomad\"\npath = \"a\"\nconfig { engine = \"kv\" }\n}", "takes only namespace"),
      ("identity { name = \"../a\" }", "the name must be"),
      ("identity {\nname = \"a\"\nextra_claims = { who = \"root\" }\n}", "cannot choose its own claims"),
      ("identity {\nname = \"a\"\nfilepath = \"local/a\"\n}", "filepath needs file"),
      ("identity {\nname = \"a\"\nttl = \"1ms\"\n}", "at least 1s"),
      ("identity {\nname = \"a\"\naud = [\"cloud\"]\nenv = true\n}", "set ttl"),
    ]
    for (block, cause) in cases {
      let job = try job(block)
      let error = await #expect(throws: ServerError.self) { try await server.run(job) }
      #expect(error?.message.contains(cause) == true, "\(cause): \(error?.message ?? "")")
    }
    try await server.remove()
  }
}
