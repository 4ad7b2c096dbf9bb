import Codec
import HTTP
import Linux
import Synchronization
import TestKit
import Testing

/// Plants a marked secret in each field that interpolates, makes the task fail, and searches all that others can read.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct SecretLeakTests {
  /// A task that fails because of one field. `@@` stands for the secret, and `;` for a line break.
  private struct Mistake {
    let name: String
    var driver = "exec"
    var config = #"command = "sleep"; args = ["600"]"#
    var blocks = ""
    var group = ""
  }

  private final class Receiver: Sendable {
    let text = Mutex("")
  }

  /// Errors may split the secret at its slash, or change its case.
  private static let halves = ["Qx7markWz41", "Jv9markKy62"]

  private static let fromTemplate = #"""
    template {
      destination = "secrets/env"
      env         = true
      data        = "PASSWORD={{ with nomadVar \"nomad/jobs\" }}{{ .password }}{{ end }}"
    }
    """#
  private static let fromBlock = #"secret "s" {; provider = "nomad"; path = "nomad/jobs"; }"#

  private static func service(_ fields: String) -> String {
    #"service {; name = "s"; address = "127.0.0.1"; port = "p"; check {; interval = "1s"; timeout = "30s"; \#(fields); }; }"#
  }

  private static func template(_ fields: String) -> String { #"template {; destination = "local/a"; \#(fields); }"# }

  /// The fields that see the variables of templates.
  private static let mistakes: [Mistake] = [
    Mistake(name: "command", config: #"command = "redis-server --requirepass @@""#),
    Mistake(name: "raw-command", driver: "raw_exec", config: #"command = "redis-server --requirepass @@""#),
    Mistake(name: "work-dir", config: #"command = "true"; work_dir = "/@@""#),
    Mistake(name: "user", blocks: #"user = "@@""#),
    Mistake(name: "image", driver: "docker", config: #"image = "127.0.0.1:1/@@"; network_mode = "host""#),
    Mistake(name: "archive", driver: "docker", config: #"image = "oci-archive:local/@@"; network_mode = "host""#),
    Mistake(
      name: "mount", blocks: #"volume_mount {; volume = "v"; destination = "/dev/null/@@"; }"#,
      group: #"volume "v" {; type = "host"; source = "data"; }"#),
    Mistake(name: "service-name", blocks: #"service {; provider = "nomad"; name = "@@"; }"#),
    Mistake(name: "check-path", blocks: service(#"type = "http"; path = "/@@""#)),
    Mistake(name: "check-command", blocks: service(#"type = "script"; command = "@@""#)),
    Mistake(name: "check-args", blocks: service(#"type = "script"; command = "ls"; args = ["@@"]"#)),
    Mistake(
      name: "change-script",
      blocks: template(
        #"data = "a"; change_mode = "script"; "#
          + #"change_script {; command = "@@"; run_on_first_render = true; fail_on_error = true; }"#)),
    Mistake(name: "template-file", blocks: template(#"data = "{{ file \"secrets/env\" | parseInt }}""#)),
    Mistake(
      name: "template-wait",
      blocks: template(#"data = "{{ with nomadVar `nomad/jobs` }}{{ nomadVar (printf `x/%s` .password) }}{{ end }}""#)),
    Mistake(name: "key-wait", blocks: template(#"data = "{{ key (printf `x/%s` (key `app/password`)) }}""#)),
    Mistake(name: "file-wait", blocks: template(#"data = "{{ key (printf `x/%s` (file `secrets/env`)) }}""#)),
    Mistake(name: "template-key", blocks: template(#"data = "{{ key \"app/password\" | parseInt }}""#)),
  ]

  /// The fields that are interpolated before templates are rendered, and so see only `secret` blocks.
  private static let earlyMistakes: [Mistake] = [
    Mistake(name: "env", config: #"command = "${PROGRAM}""#, blocks: #"env { PROGRAM = "@@" }"#),
    Mistake(name: "artifact-source", blocks: #"artifact { source = "http://127.0.0.1:1/@@" }"#),
    Mistake(
      name: "artifact-option", blocks: #"artifact {; source = "http://127.0.0.1:1/a"; options { checksum = "@@" }; }"#),
    Mistake(name: "template-source", blocks: template(#"source = "local/@@""#)),
    Mistake(name: "template-destination", blocks: #"template {; data = "a"; destination = "/../@@"; }"#),
    Mistake(name: "template-env", blocks: template(#"data = "{{ env \"secret.s.password\" | parseInt }}""#)),
  ]

  private static func job(_ mistake: Mistake, source: String, reference: String) -> String {
    """
    job "\(mistake.name)" {
      group "g" {
        restart {; attempts = 0; mode = "fail"; }
        reschedule {; attempts = 0; unlimited = false; }
        update { max_parallel = 0 }
        ephemeral_disk { size = 110 }
        network {; port "p" {}; }
        \(mistake.group)
        task "t" {
          driver = "\(mistake.driver)"
          config {; \(mistake.config); }
          resources {; cpu = 10; memory = 32; }
          \(source)
          \(mistake.blocks)
        }
      }
    }
    """.replacing(";", with: "\n").replacing("@@", with: reference)
  }

  private func start(_ scratch: Scratch, notifying receiver: Receiver) async throws -> Operator {
    let webhook = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { request in
      receiver.text.withLock { $0 += String(decoding: request.body, as: UTF8.self) }
      return HTTPResponse()
    }
    scratch.atEnd { await webhook.stop(drain: .zero) }
    let address = try #require(try webhook.start().first)

    _ = try await scratch.run("/bin/mkdir", [scratch.folder + "/volume"])
    let agent = try Agent(
      scratch, .both, settings: "acl { enabled = true }\nplugin \"raw_exec\" {\nconfig { enabled = true }\n}",
      clientSettings: "host_volume \"data\" { path = \"\(scratch.folder)/volume\" }",
      serverSettings: "notify \"ops\" {\nurl = \"http://\(address)\"\nalert_after = \"0s\"\ngroup_wait = \"0s\"\n}")
    try await agent.start()

    let admin = try await Operator.bootstrapping(agent)
    for path in ["nomad/jobs", "consul/kv/app"] {
      try await admin.succeeds("var", "put", path, "password=" + Self.halves.joined(separator: "/"))
    }
    return admin
  }

  /// All that the API says of a job and its allocation.
  private func answers(about job: String, to viewer: Operator) async throws -> String {
    let allocations = try await viewer.request(.get, "/v1/job/\(job)/allocations").json.arrayValue ?? []
    var paths = ["", "/health", "/why", "/runs", "/evaluations", "/services"].map { "/v1/job/\(job)\($0)" }
    for id in allocations.map({ Allocation($0).id }) {
      paths += [
        "/v1/allocation/\(id)", "/v1/allocation/\(id)/checks", "/v1/client/fs/logs/\(id)?task=t&type=stderr&plain=true",
      ]
    }

    var text = ""
    for path in paths { text += try await viewer.request(.get, path).description + "\n" }
    return text
  }

  private func expectNoSecret(in text: String, _ place: String) {
    let lines = text.lowercased().split { $0 == "\n" || $0 == "," }
    let leaks = lines.filter { line in Self.halves.contains { line.contains($0.lowercased()) } }
    #expect(leaks.isEmpty, "in \(place)")
  }

  @Test func noFailureRevealsASecret() async throws {
    try await Scratch.with { scratch in
      let receiver = Receiver()
      let admin = try await start(scratch, notifying: receiver)
      let viewer = try await admin.granting("read-job", "list-jobs", "read-logs")
      try await viewer.expect("serai var get nomad/jobs", code: 1, says: "Permission denied")

      // A template that reads no secret keeps its values in errors.
      let harmless = Mistake(
        name: "harmless", config: #"command = "${PROGRAM}""#,
        blocks: Self.template(#"env = true; data = "PROGRAM=missing-{{ env \"NOMAD_NAMESPACE\" }}""#))
      let jobs =
        (Self.mistakes + [harmless]).map { Self.job($0, source: Self.fromTemplate, reference: "${PASSWORD}") }
        + Self.earlyMistakes.map { Self.job($0, source: Self.fromBlock, reference: "${secret.s.password}") }
      for job in jobs { try await admin.succeeds("job", "run", "-detach", try scratch.write("job.hcl", job)) }

      for name in (Self.mistakes + Self.earlyMistakes + [harmless]).map(\.name) {
        // The mark shows that the failure has quoted the field.
        let mark = name == harmless.name ? "missing-default" : "[redacted]"
        try await until("job \(name) reports \(mark)", every: .milliseconds(250)) {
          let text = try await answers(about: name, to: viewer)
          expectNoSecret(in: text, "the answers about job \(name)")
          return text.contains(mark)
        }

        // A task that waits is not a failure yet.
        if name.hasSuffix("-wait") { continue }
        try await until("the webhook knows of job \(name)") { receiver.text.withLock { $0.contains("/\(name)@") } }
      }

      for path in ["/v1/metrics?format=prometheus", "/v1/jobs/statuses", "/v1/nodes", "/v1/services"] {
        expectNoSecret(in: try await admin.request(.get, path).description, path)
      }
      expectNoSecret(in: receiver.text.withLock { $0 }, "the notifications")
      expectNoSecret(in: admin.agent.logText, "the agent's log")
      expectNoSecret(in: try Files.readText(admin.agent.dataFolder + "/client/supervisor.log"), "the supervisor's log")

      // The event stream, snapshots and every other answer of the servers come from their log.
      try await admin.expect("grep -rqa redis-server \(admin.agent.dataFolder)/server")
      try await admin.expect(
        "grep -rlia -e \(Self.halves[0]) -e \(Self.halves[1]) \(admin.agent.dataFolder)/server", code: 1)
      try await admin.succeeds(
        "job", "stop", "check-path", "check-command", "check-args", "template-wait", "key-wait", "file-wait")
    }
  }
}
