import Codec
import Linux
import Testing

/// docs/examples/mesh.nomad.hcl on `agent -dev-connect`, with images from a registry.
@Suite(
  .enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .enabled(if: Registry.isAvailable, needsRegistry),
  .enabled(if: Files.exists("/usr/sbin/nginx"), "needs the package nginx"), .timeLimit(.minutes(15)))
struct MeshExampleTests {
  private static let url = "localhost:9002"

  @Test func withoutConsul() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await runExample(on: host)
      let sidecars = try await agent.get("/v1/consul/catalog/service/http-echo-service-sidecar-proxy")
      #expect(sidecars.arrayValue?.count == 2)
      try await agent.stop("http-echo")
      try await host.expectNothingLeft(of: agent)
    }
  }

  @Test(.enabled(if: RealConsul.isAvailable, "needs the Consul that `make peers` unpacks"))
  func withConsul() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      try host.launch([RealConsul.program, "agent", "-dev", "-bind", "127.0.0.1", "-hcl", "disable_update_check=true"])
      _ = try await host.answer("http://127.0.0.1:8500/v1/agent/connect/ca/leaf/first")
      let agent = try await runExample(on: host)
      let registered = try await host.answer("http://127.0.0.1:8500/v1/catalog/services")
      #expect(registered.contains("http-echo-service-sidecar-proxy"))
      #expect(try await agent.get("/v1/mesh/roots")["Roots"] == [], "the servers have made no CA")
      try await agent.stop("http-echo")
    }
  }

  private func runExample(on host: NetworkHost) async throws -> Agent {
    let scratch = host.scratch
    let ip = host.testAddress
    let registry = try await Registry(scratch, ip: ip)
    let (nginx, echo) = (try await pushNginx(registry, scratch), try await pushEcho(registry, scratch))
    let agent = try host.agent(
      clientSettings: "images {\n insecure_registries = [\"\(ip)\"]\n}",
      launcher: ["/bin/sh", "-c", "exec \"$@\" -dev-connect", "sh"])
    try await agent.start()
    let example = try Files.readText("\(Programs.packageFolder)/docs/examples/mesh.nomad.hcl")
    let file = try scratch.write(
      "mesh.nomad.hcl", example.replacing("count = 2", with: "count = 2\nupdate { min_healthy_time = \"100ms\" }"))
    func run(_ greeting: String) async throws {
      try await agent.succeeds(
        "job", "run", "-detach", "-var", "nginx_image=\(nginx)", "-var", "echo_image=\(echo)", "-var",
        "greeting=\(greeting)", file)
    }
    func alternates(_ greeting: String) async throws {
      let turn = ["\(greeting), nomad 0", "\(greeting), nomad 1"]
      try await until("\(greeting) alternates", every: .milliseconds(200), orSay: { await agent.proxyLogs() }) {
        let outcome = try await host.shell("for n in 1 2 3 4 5 6; do curl -fsS -m 10 \(Self.url); done")
        let answers = outcome.output.split(separator: "\n").map(String.init)
        return answers == turn + turn + turn || answers.reversed() == turn + turn + turn
      }
    }
    try await run("Hello")
    try await alternates("Hello")

    let requests = try host.launch([
      "/bin/sh", "-c", "while [ ! -e \(file).done ]; do curl -fsS -m 30 \(Self.url) || echo FAILED; done; echo ended",
    ])
    func answers() -> Set<Substring> { Set(HostProcess.text(requests.log).split(separator: "\n")) }
    try await until("requests are being made") { answers().count >= 2 }
    try await run("Again")
    try await until("both new instances answer", within: 120, orSay: { await agent.proxyLogs() }) {
      answers().isSuperset(of: ["Again, nomad 0", "Again, nomad 1"])
    }
    try await until("the old instances have ended") {
      try await agent.allocations(of: "http-echo").count { $0.status == "complete" } == 2
    }
    _ = try scratch.write("mesh.nomad.hcl.done", "")
    try await until("the requests have ended") { answers().contains("ended") }
    #expect(answers() == ["Hello, nomad 0", "Hello, nomad 1", "Again, nomad 0", "Again, nomad 1", "ended"])
    try await alternates("Again")
    return agent
  }

  /// This host's nginx, which reads conf.d as that of the official image does.
  private func pushNginx(_ registry: Registry, _ scratch: Scratch) async throws -> String {
    let image = try await TestImage.busybox(scratch, config: "--config.cmd=/bin/nginx")
    try await image.addLayer(
      """
      cp /usr/sbin/nginx bin/
      cp -n --parents $(ldd bin/nginx | grep -o '/[^ ]*') .
      mkdir -p etc/nginx/conf.d run var/lib/nginx var/log/nginx
      echo 'daemon off; events {} http { access_log off; include conf.d/*.conf; }' >etc/nginx/nginx.conf
      """)
    return try await registry.push(image, as: "nginx:1.20")
  }

  /// Takes the arguments of hashicorp/http-echo. It listens only a while after its start, as many programs do.
  private func pushEcho(_ registry: Registry, _ scratch: Scratch) async throws -> String {
    let image = try await TestImage.busybox(scratch, config: "--config.entrypoint=/http-echo")
    try await image.addLayer(
      """
      printf '%s\\n' '#!/bin/sh' 'echo "$2" >/tmp/index.html' 'sleep 0.3' 'trap exit TERM' \
        'httpd -f -p 5678 -h /tmp & wait' >http-echo
      chmod 755 http-echo
      """)
    return try await registry.push(image, as: "http-echo:1")
  }
}
