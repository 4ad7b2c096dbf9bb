import Codec
import HTTP
import Linux
import Testing

/// `serai image load` and `serai image import-volume`.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct ImageLoadTests {
  private static let plugin: String =
    "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n gc {\n image_delay = \"1ms\"\n}\n}\n}\n"

  @Test func aLoadedImageNeedsNoRegistryAndStays() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch, layer: "head -c 17000000 /dev/zero > large")
      let agent = try Agent(scratch, .both, settings: Self.plugin)
      try await agent.start()
      // Nothing listens there.
      let name: String = "127.0.0.1:1/app"
      try await scratch.shell(
        """
        skopeo --insecure-policy copy -q oci-archive:\(image.archive) docker-archive:docker.tar:\(name):latest
        gzip -1 < \(image.archive) | \(try Programs.path("serai")) image load -address \(agent.address) -name \(name):oci
        mkdir -p old/sub; echo kept > old/f; ln old/f old/sub/g; chown 1000 old/f; touch -d @1000000 old/f
        """)
      // It is sent in two parts.
      #expect(try await agent.succeeds("image", "load", scratch.folder + "/docker.tar").contains("\(name):latest"))
      let junk = try await agent.serai("image", "load", try scratch.write("junk", "no archive"))
      #expect(junk.code == 1 && junk.errors.contains("load the image archive"), "\(junk)")

      for name in ["user.id", "user.overlay.opaque"] {
        try FileDescriptor.open(scratch.folder + "/old/f", [.readOnly]).setExtendedAttribute(name, to: [1, 0, 2])
      }
      try await agent.succeeds("image", "import-volume", "db", scratch.folder + "/old")
      let copy: FileDescriptor = try FileDescriptor.open(agent.dataFolder + "/client/volumes/db/f", [.readOnly])
      let attributes: [[UInt8]?] = [
        try copy.extendedAttribute("user.id"), try copy.extendedAttribute("user.overlay.opaque"),
      ]
      #expect(attributes == [[1, 0, 2], nil])
      for (volume, source, advice) in [
        ("db", "/old", "not empty"), ("../up", "/old", "volume name"), ("new", "/none", "name the directory"),
        ("new", "", "contains the node's volumes"),
      ] {
        let outcome = try await agent.serai("image", "import-volume", volume, scratch.folder + source)
        #expect(outcome.code == 1 && outcome.errors.contains(advice), "\(outcome)")
      }

      try await agent.restart()
      try await agent.succeeds("image", "prune")
      let job: String = image.job(
        "use", "stat -c '%h %u %Y' /db/sub/g", config: "mounts = [{ source = \"db\", target = \"/db\" }]")
      try await agent.submit("use", job.replacing("oci-archive:\(image.archive)", with: name))
      let allocation = try await agent.allocation(of: "use", being: "complete")
      #expect(try await agent.log(allocation, "use") == "2 1000 1000000\n")
      #expect(try await agent.succeeds("image", "list").contains("\(name):oci"))
      try await until("the image is removed") {
        try await agent.succeeds("image", "prune", "-all").contains("Removed")
      }
    }
  }

  @Test func loadingAndImportingNeedTheRightsOverNodesAndTheCluster() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server", settings: "acl { enabled = true }")
      try await server.start()
      let admin = try await Operator.bootstrapping(server)
      let client = try Agent(
        scratch, .clientOf([server]), label: "worker", settings: "acl { enabled = true }\n" + Self.plugin)
      try await client.start()
      try await until("the node is registered") { try await admin.succeeds("node", "status").contains("ready") }
      let node: String = try #require(
        try await admin.request(.get, "/v1/nodes").json.arrayValue?.first?["ID"]?.stringValue)
      try await scratch.shell("mkdir old")
      let order: String = "{\"Name\": \"db\", \"Source\": \"\(scratch.folder)/old\"}"
      for scopes in [["node"], ["operator"], ["node", "operator"]] {
        let name: String = scopes.joined()
        let rules: String = scopes.map { "\($0) { policy = \"write\" }\n" }.joined()
        try await admin.succeeds("acl", "policy", "apply", name, try scratch.write("policy.hcl", rules))
        let made = try await admin.request(
          .post, "/v1/acl/token", body: "{\"Type\": \"client\", \"Policies\": [\"\(name)\"]}")
        let user = Operator(agent: server, token: try made.json["SecretID"]?.stringValue ?? "")
        for path in ["load?upload=1&more=true&", "import-volume?"] {
          let answer = try await user.request(.put, "/v1/client/images/\(path)node_id=\(node)", body: order)
          #expect(answer.status == (scopes.count == 2 ? .ok : .forbidden), "\(scopes) \(path)")
        }
      }
      let gap = try await admin.request(.put, "/v1/client/images/load?upload=1&offset=1&node_id=\(node)", body: "x")
      #expect(gap.status == .badRequest)
    }
  }
}
