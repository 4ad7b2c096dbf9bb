import Codec
import Linux
import Testing

/// `docker` tasks with a network of their own, pulled from a registry on the node's loopback interface.
@Suite(
  .enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .enabled(if: Registry.isAvailable, needsRegistry))
struct ContainerNetworkTests {
  /// A first job as tutorials of Nomad 0.12 have it: the port is the task's, and its `config` does not mention it.
  private static let hello: String = """
    job "hello" {
      datacenters = ["dc1"]
      group "example" {
        task "server" {
          driver = "docker"
          config {
            image = "127.0.0.1:5000/http-echo"
            args  = ["-listen", ":5678", "-text", "hello"]
          }
          resources {
            memory = 128
            network {
              mbits = 10
              port "http" {
                static = "5678"
              }
            }
          }
        }
      }
    }
    """

  private static func job(_ name: String, network: String, config: String, service: String = "") -> String {
    """
    job "\(name)" {
      group "\(name)" {
        network {
          \(network)
        }
        task "\(name)" {
          driver       = "docker"
          kill_timeout = "100ms"
          config {
            image = "127.0.0.1:5000/http-echo"
            args  = ["-listen", ":80", "-text", "\(name) ${NOMAD_PORT_http}"]
            \(config)
          }
          \(service)
        }
      }
    }
    """
  }

  /// Starts a registry without authentication in the host's namespace, with an image that serves its `-text`.
  private static func serveImage(on host: NetworkHost, _ scratch: Scratch) async throws {
    let image = try await TestImage.busybox(scratch, config: "--config.entrypoint=/http-echo", "--config.user=app")
    try await image.addLayer(
      #"""
      printf '%s\n' '#!/bin/sh' 'echo "$4" > /tmp/index.html' 'trap exit TERM' 'httpd -f -p "${2#:}" -h /tmp & wait' > http-echo
      chmod 755 http-echo
      """#)
    let configuration: String = try scratch.write(
      "registry.yml",
      "version: 0.1\nstorage: {filesystem: {rootdirectory: \(scratch.folder)/registry}}\nhttp: {addr: \"127.0.0.1:5000\"}\n"
    )
    try host.launch([Registry.program, "serve", configuration])
    _ = try await host.answer("http://127.0.0.1:5000/v2/")
    try await host.output(
      "skopeo --insecure-policy copy -q --dest-tls-verify=false oci:\(image.name) docker://127.0.0.1:5000/http-echo")
  }

  @Test func portsAreMappedIntoTheTasksOwnNetwork() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      try await Self.serveImage(on: host, scratch)
      let agent = try host.agent()
      try await agent.start()
      func answer(of name: String) async throws -> String {
        let port = try await agent.hostPort("http", of: try await agent.allocation(of: name, being: "running"))
        return try await host.answer("http://\(NetworkHost.address):\(port)/", from: .remote)
      }

      try await agent.submit("hello", Self.hello)
      let hello = try await agent.allocation(of: "hello", being: "running")
      #expect(try await host.answer("http://\(NetworkHost.address):5678/", from: .remote) == "hello\n")
      #expect(hello.task.messages("Driver").contains { $0.hasPrefix("Downloading image") }, "\(hello.task.messages)")

      let service: String =
        "service {\n name = \"own\"\n provider = \"nomad\"\n port = 80\n address_mode = \"driver\"\n}"
      let names: String = "ports = [\"http\"]\n hostname = \"box\"\n extra_hosts = [\"db:10.213.0.9\"]"
      let to: String = "port \"http\" {\n to = 80\n}"
      try await agent.submit("own", Self.job("own", network: to, config: names, service: service))
      try await agent.submit(
        "old", Self.job("old", network: "port \"http\" {}", config: "port_map {\n http = 80\n spare = 81\n}"))
      try await agent.submit("shared", Self.job("shared", network: "mode = \"bridge\"\n" + to, config: ""))
      for name in ["own", "old", "shared"] { #expect(try await answer(of: name) == "\(name) 80\n") }

      let old = try await agent.allocation(of: "old", being: "running")
      #expect(
        try await agent.succeeds("alloc", "exec", "-t=false", old.id, "sh", "-c", "echo $NOMAD_PORT_spare") == "81\n")
      #expect(try await host.fetch("http://127.0.0.1:5678/") == nil, "a container's port has one address")

      let own = try await agent.allocation(of: "own", being: "running")
      let seen: String = try await agent.succeeds(
        "alloc", "exec", "-t=false", own.id, "sh", "-c", "hostname; cat /etc/hostname; grep -c 10.213.0.9.db /etc/hosts"
      )
      #expect(seen == "box\nbox\n1\n")
      let address: String = try await eventually("the service has the task's address") {
        try await agent.get("/v1/service/own").arrayValue?.first?["Address"]?.stringValue
      }
      #expect(address != NetworkHost.address)
      #expect(try await host.answer("http://\(address)/") == "own 80\n")

      try await agent.kill()
      #expect(try await host.fetch("http://\(NetworkHost.address):5678/", from: .remote) == "hello\n")
      try await agent.start()
      try await agent.succeeds("alloc", "restart", own.id)
      _ = try await agent.allocation(of: "own", "it has restarted") {
        $0.task.restarts == 1 && $0.task.state == "running"
      }
      #expect(try await answer(of: "own") == "own 80\n")
      for name in ["hello", "own", "old", "shared"] { try await agent.stop(name) }
      try await until("no port is mapped") { try await !host.output("iptables-save").contains("5678") }
    }
  }
}
