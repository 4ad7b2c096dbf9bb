import ClusterTrust
import Glibc
import Linux
import Synchronization
import TestKit
import Testing
import Transport

/// A machine of a `TunnelNetwork` with the default ports and access, on which commands run as root does.
final class JoiningMachine: Sendable {
  let name: String
  let address: String
  let configurationFolder: String
  let dataFolder: String
  private let scratch: Scratch
  private let enter: [String]
  /// What the test needs because its machines share a host. It is not in the folder that the commands see.
  private let ownSettings: String
  private let process: Mutex<(pid: Int32, log: String)?> = Mutex(nil)

  init(_ scratch: Scratch, _ network: TunnelNetwork, _ number: Int) throws {
    self.scratch = scratch
    name = "m\(number)"
    address = network.address(of: number)
    configurationFolder = "\(scratch.folder)/\(name).d"
    dataFolder = "\(scratch.folder)/\(name)"
    enter = ["--net=/run/netns/\(network.namespace(of: number))", "--"]

    let cgroup = "\(scratch.name)-\(name)"
    scratch.atEnd { try await AgentCgroups(name: cgroup).remove() }
    ownSettings = try scratch.write(
      "\(name)-own.hcl",
      """
      name = "\(name)"
      server {
        identity_algorithm = "EdDSA"
      }
      client {
        cgroup_parent = "\(cgroup)"
        options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
      }

      """)
  }

  /// The log of the last start.
  var log: String { process.withLock { $0?.log }.flatMap { try? Files.readText($0) } ?? "" }

  /// The client's join token or pass.
  func storedToken() throws -> JoinToken? { JoinToken(try Files.readText(dataFolder + "/client/join-token")) }

  /// Writes a configuration as an operator would.
  func configure(_ text: String) throws {
    try Files.makeDirectories(configurationFolder)
    try scratch.write("\(name).d/agent.hcl", "data_dir = \"\(dataFolder)\"\n\(text)\n")
  }

  /// Starts the agent, or restarts it.
  func start(program: String? = nil) async throws {
    try await stop()
    let command = [
      try program ?? Programs.path("serai"), "agent", "-config", configurationFolder, "-config", ownSettings,
    ]
    let started = try scratch.launch("/usr/bin/nsenter", enter + command)
    process.withLock { $0 = started }
    try await waitForLog("agent is ready")
  }

  func stop() async throws {
    guard let pid = process.withLock({ $0?.pid }) else { return }
    kill(pid, SIGTERM)
    // The scratch reaps it in the end.
    try await until("\(name) has ended") { HostProcess.text("/proc/\(pid)/stat").contains(") Z ") }
  }

  func waitForLog(_ text: String) async throws {
    try await until("\(name) logs \"\(text)\"", orSay: { self.log }) { log.contains(text) }
  }

  func serai(_ arguments: [String]) async throws -> Outcome {
    try await scratch.run("/usr/bin/nsenter", enter + [try Programs.path("serai")] + arguments)
  }

  @discardableResult
  func succeeds(_ arguments: String...) async throws -> String {
    let outcome = try await serai(arguments)
    guard outcome.code == 0 else { throw Failure("\(name): serai \(arguments.joined(separator: " ")): \(outcome)") }
    return outcome.output
  }

  /// Runs `serai setup` on this machine's folders.
  func setup(_ command: String, _ arguments: String...) async throws -> Outcome {
    try await serai(["setup", command, "-config", configurationFolder, "-data-dir", dataFolder] + arguments)
  }

  /// Runs `setup join` as the printed line does, and starts the agent.
  func join(_ token: String) async throws {
    let line = #"echo "$0" | "$1" setup join -config "$2" -data-dir "$3" -"#
    let outcome = try await scratch.run(
      "/usr/bin/nsenter",
      enter + ["/bin/sh", "-c", line, token, try Programs.path("serai"), configurationFolder, dataFolder])
    try #require(outcome.code == 0, "\(outcome)")
    try await start()
  }

  /// Waits until this server lists exactly these nodes as ready.
  func waitForNodes(_ machines: [JoiningMachine]) async throws {
    let wanted = Set(machines.map(\.name))
    try await until("\(wanted) are ready", orSay: { ([self] + machines).map(\.log).joined(separator: "\n") }) {
      let list = try await serai([
        "node", "status", "-t", #"{{range .}}{{if eq .Status "ready"}}{{.Name}} {{end}}{{end}}"#,
      ])
      return Set(list.output.split(whereSeparator: \.isWhitespace).map(String.init)) == wanted
    }
  }

  func waitForVoters(_ count: Int) async throws {
    try await until("\(count) servers vote", orSay: { self.log }) {
      let list = try await serai(["operator", "raft", "list-peers"])
      return list.output.split(separator: "\n").count { $0.contains(" true ") } == count
    }
  }
}

extension RPCConfiguration {
  /// A server that the agents of the test's own network namespace admit as the operator's.
  static var localServer: RPCConfiguration {
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "test.global"))
    configuration.trustsLocalPeer = { _ in true }
    return configuration
  }
}

extension Outcome {
  /// The tokens of the lines that `setup found` or `setup token` has printed.
  var joinTokens: [String] {
    output.matches(of: #/echo (\S+) \| sudo serai setup join -/#).map { String($0.1) }
  }
}
