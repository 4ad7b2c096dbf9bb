import Codec
import Glibc
import IsolationAttempts
import Linux
import Testing

/// A strict namespace, on a node that allows everything.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(20)))
struct StrictIsolationTests {
  /// `make test-long NAME=docker` unpacks it.
  private static let docker = Programs.packageFolder + "/.build/docker"

  private func start(_ host: NetworkHost, client: String = "") async throws -> Agent {
    let agent = try host.agent(
      settings: "plugin \"docker\" {\nconfig {\nallow_privileged = true\nvolumes {\nenabled = true\n}\n}\n}",
      clientSettings:
        "options = { \"user.denylist\" = \"Administrator\" }\nimages { insecure_registries = [\"\(host.testAddress)\"] }\n"
        + client)
    try await agent.start()
    try await agent.succeeds(
      "namespace", "apply", try host.scratch.write("strict.hcl", "name = \"default\"\nisolation = \"strict\"\n"))
    return agent
  }

  @Test func whatLeadsToTheHostIsRefused() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(
        host, client: "host_volume \"all\" {\npath = \"\(scratch.folder)\"\n}")
      let image = try await BusyboxImage(scratch, registry: Registry(scratch, ip: host.testAddress))
      try await agent.submit("archive", BusyboxImage(scratch).job("archive", "true", network: nil))
      #expect(
        try await agent.allocation(of: "archive", being: "failed").task.messages.joined().contains("no host path"))
      let shown: [String] =
        [
          "privileged = true", "cap_add = [\"chown\"]", "ipc_mode = \"host\"", "userns_mode = \"host\"",
          "network_mode = \"host\"",
          "volumes = [\"/etc:/x\"]", "volumes = [\"../../..:/x\"]", "security_opt = [\"seccomp=unconfined\"]",
          "devices = [{ host_path = \"/dev/kmsg\" }]",
        ].map { image.job("j", "true", network: nil, config: $0) }
        + [shellJob("j", script: "true"), shellJob("j", script: "true", driver: "raw_exec", group: networkBlock())]
      for text in shown {
        #expect(
          try await agent.serai("job", "run", "-detach", try scratch.write("j.hcl", text)).errors.contains(
            "strict isolation"), "\(text)")
      }
      for (number, config) in ["network_mode = \"${A}\"", "uts_mode = \"${A}\"", "volumes = [\"${B}:/x\"]"].enumerated()
      {
        try await agent.submit(
          "j\(number)",
          image.job("j\(number)", "true", network: nil, config: config, task: "env {\nA = \"host\"\nB = \"/etc\"\n}"))
        #expect(
          try await agent.allocation(of: "j\(number)", being: "failed").task.messages.joined().contains(
            "strict isolation"), "\(config)")
      }
      #expect(
        try await agent.failure(
          of: "static", group: networkBlock() + "volume \"v\" {\ntype = \"host\"\nsource = \"all\"\n}"
        ).contains("static host volume"))
      let filler = image.job(
        "filler", "dd if=/dev/zero of=/big bs=1M count=30", network: nil, config: "volumes = [\"local:/x\"]",
        task: "logs {\nmax_files = 1\nmax_file_size = 1\n}",
        group: "ephemeral_disk {\nsize = 10\n}")
      try await agent.submit("filler", filler)
      let failed = try await agent.allocation(of: "filler", being: "failed")
      #expect(try await agent.log(failed, "filler", "stderr").contains("No space left on device"))
    }
  }

  /// Prints the counts that the manual has; Docker's only where it is unpacked.
  @Test func theIsolationSuiteFindsOnlyWhatTheManualNames() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let targets = try Targets(in: scratch.folder + "/targets", name: scratch.name)
      try Files.replace("\(targets.base)/attempts", with: Probe.program(), permissions: 0o755)
      let entries =
        ["/bin", "/etc", "/lib", "/lib64", "/usr"].map { "\"\($0)\" = \"\($0)\"" }
        + ["laid", "volume", "attempts"].map { "\"\(targets.base)/\($0)\" = \"/\($0)\"" }
      let agent = try await start(host, client: "chroot_env {\n\(entries.joined(separator: "\n"))\n}")
      let image = try await BusyboxImage(
        scratch, layer: "cp -a \(targets.base)/laid \(targets.base)/volume \(targets.base)/attempts .",
        registry: Registry(scratch, ip: host.testAddress))
      let command = "exec env \(targets.environment(insideRoot: true).joined(separator: " ")) /attempts"
      let before = try targets.laidState()
      for user in ["65534", "0"] {
        func reached(_ place: String, _ log: String) throws -> Set<String> {
          let outcomes = Probe.outcomes(in: log)
          try #require(outcomes.count > Attempts.all.count, "\(place): \(log.suffix(600))")
          let tried = Attempts.all.filter { user != "0" || !$0.isNobodys }
          let names = tried.map(\.name).filter { outcomes[$0] == "ok" }
          print("isolation: \(place), user \(user): \(names.count) of \(tried.count) attempts succeed: \(names)")
          return Set(names)
        }
        try await agent.submit(
          "e" + user,
          shellJob("e" + user, type: "batch", script: command, group: networkBlock(), task: "user = \"\(user)\""))
        #expect(
          try reached("strict exec", await agent.log(agent.allocation(of: "e" + user, being: "complete"), "e" + user))
            == [])
        try await agent.submit(
          "c" + user, image.job("c" + user, command, network: nil, task: "user = \"\(user):\(user)\""))
        #expect(
          try reached(
            "strict container", await agent.log(agent.allocation(of: "c" + user, being: "complete"), "c" + user)
          ).subtracting(Self.openInContainers) == [])
        guard Files.exists(Self.docker) else { continue }
        let script = """
          mount -t tmpfs tmpfs /run; export PATH=$PATH:\(Self.docker)/usr/bin:\(Self.docker)/usr/sbin; echo {} > /run/daemon.json
          dockerd --data-root \(scratch.folder)/docker --config-file /run/daemon.json 2> /run/log &
          for i in $(seq 300); do docker info > /dev/null 2>&1 && break; sleep 0.2; done
          skopeo --insecure-policy copy --quiet --src-tls-verify=false docker://\(image.archive) docker-daemon:probe:1
          docker run --rm --pull never --user \(user):\(user) probe:1 sh -c '\(command)'; kill $!; wait
          """
        _ = try reached(
          "Docker",
          await host.output("unshare --pid --kill-child --mount-proc sh \(scratch.write("docker.sh", script)) 2>&1"))
      }
      #expect(try targets.laidState() == before && targets.processIsAlive)

      let habits: [String] = [
        "chown 1000 /dev/std*", "cat /dev/stdin > /dev/null", "touch /dev/null", "head -c 1 /dev/urandom > /dev/zero",
        "ln -s /tmp/log /dev/log", "echo works > /proc/1/fd/1",
      ]
      try await agent.submit("entry", image.job("entry", habits.joined(separator: " && "), network: nil))
      #expect(try await agent.log(agent.allocation(of: "entry", being: "complete"), "entry") == "works\n")
    }
  }

  /// The task is PID 1 itself, and its /dev and streams are its own. The namespace reference says what needs each.
  private static let openInContainers: [String] = """
    init-descriptors init-program init-memory trace-init init-working-directory init-root init-map-files
    input-mode new-file-in-dev
    """.split(whereSeparator: \.isWhitespace).map(String.init)
}
