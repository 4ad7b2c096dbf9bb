import Codec
import HTTP
import Linux
import Testing

/// `serai image`, from a server to a client.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry), .timeLimit(.minutes(10))) struct ImageCommandTests {
  @Test func imagesOfANamedNodeArePulledListedAndPruned() async throws {
    try await Scratch.with { scratch in
      let (registry, mirror) = (try await Registry(scratch), try await Registry(scratch))
      let image = try await TestImage.busybox(scratch)
      try await mirror.push(image, as: "mirrored:v1")
      let secret = try await registry.push(image, as: "private/app:v1")
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let client = try Agent(
        scratch, .clientOf([server]), label: "worker",
        clientSettings: "images {\n mirrors = { \"\(registry.address)\" = [\"http://\(mirror.address)\"] }\n}")
      try await client.start()
      try await until("the node is registered") { try await server.succeeds("node", "status").contains("ready") }

      #expect(try await server.succeeds("image", "list", "-node-id", "worker") == "No images\n")
      #expect(try await client.get("/v1/client/images") == .array([]))
      let pulled = try await server.succeeds("image", "pull", "-node-id", "worker", "\(registry.address)/mirrored:v1")
      #expect(pulled.contains("Downloading image \(registry.address)/mirrored:v1: 1 layer"), "\(pulled)")
      #expect(pulled.contains("Pulled "))

      let denied = try await client.serai("image", "pull", secret)
      #expect(denied.code == 1 && denied.errors.contains("needs credentials"), "\(denied)")
      let malformed = try await client.serai("image", "pull", "\(registry.address)/Upper")
      #expect(malformed.code == 1 && malformed.errors.contains("is not an image name"), "\(malformed)")
      try await scratch.shell(
        """
        echo '\(Registry.password)' | \(try Programs.path("serai")) image pull -address \(server.address) -node-id worker \
          -username \(Registry.user) -password-stdin \(secret)
        """)

      try await client.restart()
      let listed = try await client.succeeds("image", "list")
      #expect(listed.contains(secret) && listed.contains("/mirrored:v1"), "\(listed)")
      #expect(try await client.succeeds("image", "prune").contains("Removed "))
      #expect(try await client.succeeds("image", "list") == "No images\n")
    }
  }

  @Test func aBadImagesBlockIsRefusedByName() async throws {
    try await Scratch.with { scratch in
      let path = try scratch.write(
        "agent.hcl",
        """
        data_dir = "\(scratch.folder)/data"
        client {
          enabled = true
          images {
            mirrors  = { "registry.invalid" = ["http://mirror.invalid"] }
            max_size = "large"
          }
        }
        """)
      let outcome = try await scratch.run(try Programs.path("serai"), ["config", "validate", path])
      let text = outcome.output + outcome.errors
      #expect(outcome.code == 1 && text.contains("client.images.max_size") && text.contains("plain HTTP"), "\(outcome)")
    }
  }
}
