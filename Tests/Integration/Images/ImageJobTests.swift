import Codec
import Linux
import Testing

private let canBuildServices: Bool =
  NetworkHost.isAvailable
  && ["/usr/bin/buildah", "/usr/sbin/nginx", "/usr/bin/redis-server", "/usr/lib/postgresql"].allSatisfy(Files.exists)

/// Jobs that pull their images from a registry.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry), .timeLimit(.minutes(15))) struct ImageJobTests {
  private func job(_ name: String, _ config: String, group: String = "", task: String = "") -> String {
    """
    job "\(name)" {
      group "\(name)" {
        \(group)
        update {
          min_healthy_time = "1ms"
        }
        reschedule {
          attempts  = 0
          unlimited = false
        }
        task "\(name)" {
          driver = "docker"
          config {
            \(config)
          }
          \(task)
        }
      }
    }

    """
  }

  /// Builds the images unless `.build` has those of the current scripts, and pushes them.
  private func pushServices(to registry: Registry, _ scratch: Scratch) async throws {
    try await scratch.shell(
      """
      cd \(Programs.packageFolder)
      layout=.build/service-images-$(cat Tests/Support/ServiceImages/* | cksum | cut -d' ' -f1)
      [ -d "$layout" ] || Tests/Support/ServiceImages/build.sh "$layout"
      for image in nginx redis postgres; do
        skopeo --insecure-policy copy -q --dest-tls-verify=false --dest-creds '\(Registry.user):\(Registry.password)' \
          "oci:$layout:$image" docker://\(registry.address)/$image:1
      done
      """)
  }

  @Test(.enabled(if: canBuildServices, "needs buildah, nginx, redis-server, postgresql and iptables"))
  func nginxRedisAndPostgreSQLServeOnTheirMappedPorts() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let ip = host.testAddress
      let registry = try await Registry(scratch, ip: ip)
      try await pushServices(to: registry, scratch)
      let agent = try host.agent(clientSettings: "images {\n insecure_registries = [\"\(ip)\"]\n}")
      try await agent.start()
      let address = NetworkHost.address
      let services: [(name: String, port: Int, client: String, answer: String, uid: Int)] = [
        ("nginx", 80, "curl -s http://\(address):10080/", "Welcome to nginx\n", 101),
        ("redis", 6379, "printf 'set a b\\nsave\\nget a\\n' | redis-cli -h \(address) -p 16379", "OK\nOK\nb\n", 999),
        ("postgres", 5432, "psql postgres://postgres:secret@\(address):15432/shop -Atc 'select 6 * 7'", "42\n", 999),
      ]
      for service in services {
        try await agent.submit(
          service.name,
          job(
            service.name, "image = \"\(registry.address)/\(service.name):1\"\nports = [\"main\"]",
            group: "network {\n port \"main\" {\n static = \(10000 + service.port)\n to = \(service.port)\n}\n}",
            task: "env {\n POSTGRES_PASSWORD = \"secret\"\n POSTGRES_DB = \"shop\"\n}"))
      }
      for service in services {
        let allocation = try await agent.allocation(of: service.name, being: "running")
        try await until(
          "\(service.name) answers", within: 120, every: .milliseconds(200),
          orSay: { (try? await agent.log(allocation, service.name, "stderr")) ?? "" }
        ) { try await host.shell(service.client, on: .remote).output == service.answer }
        let users = try await agent.succeeds(
          "alloc", "exec", allocation.id, "sh", "-c", "grep -hs ^Uid /proc/[0-9]*/status; true")
        #expect(users.contains("Uid:\t\(service.uid)\t"), "\(service.name): \(users)")
        if service.name == "nginx" {
          try await until("nginx logs the request") { try await agent.log(allocation, "nginx").contains("GET / ") }
        }
        // Each ends on its image's stop signal.
        try await agent.stop(service.name)
        let ended = try await agent.allocation(of: service.name, being: "complete")
        #expect(ended.task.messages("Terminated") == ["Exit Code: 0"], "\(service.name): \(ended.task.messages)")
      }
      #expect(try FileDescriptor.open(agent.dataFolder + "/client/images/layers", .directory).entries().count == 11)
    }
  }

  @Test func aPrivateImageIsPulledGuardedHeldAndCollected() async throws {
    try await Scratch.with { scratch in
      let registry = try await Registry(scratch)
      let image = try await TestImage.busybox(scratch, config: "--config.cmd=sleep", "--config.cmd=600")
      let name = try await registry.push(image, as: "private/app:v1")
      let granted = "\(scratch.folder)/granted"
      try scratch.write(
        "docker-credential-test",
        """
        #!/bin/sh
        [ "$1 $(cat)" = "get \(registry.address)" ] && [ -e \(granted) ] || { echo credentials not found in native keychain; exit 1; }
        echo '{"Username":"\(Registry.user)","Secret":"\(Registry.password)"}'
        """)
      try await scratch.shell("chmod +x docker-credential-test")
      let plugin =
        "plugin \"docker\" {\n config {\n auth {\n helper = \"test\"\n}\n gc {\n image_delay = \"1s\"\n}\n}\n}"
      let agent = try Agent(
        scratch, .both, settings: plugin, environment: ["PATH": "\(scratch.folder):/usr/sbin:/usr/bin"])
      try await agent.start()
      let config = "image = \"\(name)\"\nnetwork_mode = \"host\"\n"
      let quick = "kill_timeout = \"10ms\""

      let auth = "auth {\n username = \"\(Registry.user)\"\n password = \"\(Registry.password)\"\n}"
      let printed = try await agent.succeeds(
        "job", "run", try scratch.write("owner.hcl", job("owner", config + auth, group: "count = 3", task: quick)))
      #expect(printed.split(separator: "Downloading image \(name): 1 layer,").count == 2, "\(printed)")
      let log = HostProcess.text(registry.logPath).split(separator: "\n")
      #expect(log.count { $0.contains("GET /v2/private/app/blobs/") && $0.contains("serai") } == 2)

      let refused = try await agent.serai("job", "run", try scratch.write("stranger.hcl", job("stranger", config)))
      #expect(refused.code == 1 && refused.output.contains("needs credentials"), "\(refused)")
      try scratch.write("granted", "")
      try await agent.submit("helped", job("helped", config, task: quick))
      _ = try await agent.allocation(of: "helped", being: "running")

      try await agent.restart()
      #expect(try await !agent.succeeds("image", "prune").contains("Removed"))
      #expect(try await agent.get("/v1/client/images").arrayValue?.first?["UsedBy"]?.arrayValue?.count == 4)
      for name in ["owner", "helped"] { try await agent.stop(name) }
      try await until("the unused image is removed") { try await agent.get("/v1/client/images") == .array([]) }
    }
  }
}
