import HTTP
import Linux
import Testing

/// A real Traefik in front of services of both providers.
@Suite(.enabled(if: isRoot, needsRoot), .enabled(if: Files.exists(traefik), "needs Traefik"), .timeLimit(.minutes(20)))
struct TraefikTests {
  @Test func itRoutesThroughItsNomadAndItsConsulProvider() async throws {
    try await Scratch.with { scratch in
      let catalog = try CatalogAgent(scratch)
      let agent = catalog.agent
      try await agent.start()
      let port = try FreePorts.next()
      // It reads each provider once and then only on news, so every change that it follows has woken a blocking query.
      let proxy = try scratch.launch(
        traefik,
        [
          "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", "--log.level=INFO",
          "--entrypoints.web.address=127.0.0.1:\(port)", "--providers.providersThrottleDuration=100ms",
          "--providers.nomad.endpoint.address=\(agent.address)", "--providers.nomad.exposedByDefault=false",
          "--providers.nomad.watch=true", "--providers.consulcatalog.endpoint.address=127.0.0.1:\(catalog.apiPort)",
          "--providers.consulcatalog.exposedByDefault=false", "--providers.consulcatalog.watch=true",
        ])
      func expect(_ name: String, _ expected: Set<String>) async throws {
        try await until(
          "\(name) answers \(expected)", every: .milliseconds(100), orSay: { HostProcess.text(proxy.log) }
        ) {
          var answers: Set<String> = []
          for _ in 0..<4 {
            let request = HTTPClientRequest(
              method: .get, url: "http://127.0.0.1:\(port)/", headers: ["Host": name + ".test"])
            guard let bytes = try? await scratch.http.request(request).bytes() else { return false }
            answers.insert(String(decoding: bytes, as: UTF8.self))
          }
          return answers == expected
        }
      }
      for name in ["nomad", "consul"] {
        let tags =
          "tags = [\"traefik.enable=true\", \"traefik.http.routers.\(name).rule=Host(`${NOMAD_JOB_NAME}.test`)\"]"
        try await agent.submit(name, discoveredJob(name, count: 2, service: "provider = \"\(name)\"\n\(tags)"))
      }
      for name in ["nomad", "consul"] { try await expect(name, ["\(name) 0\n", "\(name) 1\n"]) }

      let first = try await agent.allocation(of: "consul", "the first") { $0.name.hasSuffix("[0]") }
      try Files.remove("\(agent.dataFolder)/alloc/\(first.id)/consul/local/ok")
      try await expect("consul", ["consul 1\n"])
      for name in ["nomad", "consul"] { try await agent.stop(name) }
      for name in ["nomad", "consul"] { try await expect(name, ["404 page not found\n"]) }
    }
  }
}
