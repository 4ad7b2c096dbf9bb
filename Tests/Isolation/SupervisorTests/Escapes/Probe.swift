import Isolation
import IsolationAttempts
import Linux
import Supervisor
import Testing

/// Runs the probe in a task and returns what came of each attempt.
struct ProbeRun {
  let fixture: Fixture
  let client: SupervisorClient

  /// - Parameter names: the attempts to make; none: all.
  func outcomes(
    _ id: String, _ targets: Targets, only names: [String] = [], change: (inout Sandbox) -> Void
  ) async throws -> [String: String] {
    let laid = targets.base + "/laid"
    let volume = targets.base + "/volume"
    var spec = try fixture.spec(id, Command("/local/probe", arguments: names)) {
      $0.root?.entries.append(ChrootEntry(laid, "/laid"))
      $0.mounts = [.bind(volume, at: "/volume")]
      change(&$0)
    }
    let program = try installProbe(for: id)
    let hasRoot = spec.sandbox.root != nil
    spec.sandbox.command.environment += targets.environment(insideRoot: hasRoot)
    if !hasRoot { spec.sandbox.command.name = program }
    _ = try await client.start(spec)
    let exit = try await client.exit(of: spec.id, seconds: 240)
    let log = fixture.log(id)
    try #require(exit.exitCode == 0, "\(id): \(exit), \(fixture.log(id, "stderr")), \(log.suffix(200))")
    try await client.acknowledge(spec.id)
    return Probe.outcomes(in: log)
  }

  /// The same by a command that is run inside a task that does nothing itself.
  func outcomesOfSession(_ id: String, _ targets: Targets, change: (inout Sandbox) -> Void) async throws
    -> [String: String]
  {
    let volume = targets.base + "/volume"
    let laid = targets.base + "/laid"
    let spec = try fixture.spec(id, Command("sleep", arguments: ["1000"])) {
      $0.root?.entries.append(ChrootEntry(laid, "/laid"))
      $0.mounts = [.bind(volume, at: "/volume")]
      $0.command.environment += targets.environment(insideRoot: true)
      change(&$0)
    }
    _ = try installProbe(for: id)
    _ = try await client.start(spec)
    let path = fixture.base + "/session.out"
    let output = try FileDescriptor.open(path, [.readWrite, .create, .truncate], permissions: 0o600)
    let null = try FileDescriptor.open("/dev/null", [.readWrite])
    let exit = try await client.execute(
      Command("/local/probe"), in: spec.id, streams: [null.number, output.number, output.number])
    let text = try Files.readText(path)
    try #require(exit.exitCode == 0, "session \(id): \(exit), \(text.suffix(200))")
    try await client.kill(spec.id)
    _ = try await client.exit(of: spec.id)
    try await client.acknowledge(spec.id)
    return Probe.outcomes(in: text)
  }

  private func installProbe(for id: String) throws -> String {
    let program = "\(fixture.base)/\(id)/local/probe"
    try Files.replace(program, with: Probe.program(), permissions: 0o755)
    return program
  }
}

extension Sandbox {
  /// Takes every wall away but a mount namespace, in which the attempts can do no harm.
  mutating func takeWallsAway(user: String? = nil) {
    var bare = Sandbox.unconfined(command)
    bare.namespaces = [.mount]
    bare.user = user
    if user != nil { bare.capabilities = [] }
    self = bare
  }

  /// Leaves one wall standing.
  mutating func leaveOnly(_ wall: Wall) {
    let root = root
    let mounts = mounts
    let namespaces = namespaces
    takeWallsAway()
    switch wall {
    case .filter:
      seccomp = .standard
      noNewPrivileges = true
    case .identity:
      user = "nobody"
      capabilities = Capability.defaultNames
    case .root:
      self.root = root
      self.mounts = mounts
      self.namespaces = namespaces
    case .devices:
      limits.devices = DeviceRule.standard
    case .userNamespace:
      self.root = root
      self.mounts = mounts
      self.namespaces = namespaces
      userNamespace = UserNamespaceChecks.range
      user = "root"
    }
  }
}
