internal import Agent
internal import CommandLine
internal import Glibc

// The one program: `serai agent` runs an agent, everything else is a client of an agent's HTTP API.

private let agent = ExternalCommand(
  path: ["agent"], summary: "Run an agent: a server, a client, or both",
  details: """
    Reads the files and directories of -config in order and runs until SIGINT or
    SIGTERM. Flags override the files. SIGHUP reloads the settings that can change
    at run time. SIGUSR1 prints the metrics to standard error.
    """,
  flags: AgentFlags.all.map {
    ExternalCommand.Flag(name: $0.name, placeholder: $0.placeholder, isRepeated: $0.isRepeated, help: $0.help)
  }
) { AgentCommand.run(flags: $0) }

private let configValidate = ExternalCommand(
  path: ["config", "validate"], summary: "Validate an agent's configuration files without starting it",
  details: """
    Merges the files and directories in order, as the agent's -config does.

    Exit status: 0 if an agent would start with them, 1 otherwise.
    """,
  arguments: "<file or folder>...", flags: []
) { AgentCommand.validate($0[""] ?? []) }

private let clientState: ExternalCommand = ExternalCommand(
  path: ["operator", "client-state"], summary: "Print the allocations that a stopped client has stored as JSON",
  details: """
    Reads the data directory of a stopped client. Run it as the directory's owner.
    The output is meant for debugging and may change between versions.
    """,
  arguments: "<data directory>", flags: []
) { ClientStateCommand.run($0[""] ?? []) }

private let doctor = ExternalCommand(
  path: ["doctor"], summary: "Check this host, and print a fix for each finding",
  details: """
    Checks the kernel, cgroups, user namespaces, overlays, netfilter, forwarding,
    ports, the ephemeral port range, the clock, disks, libraries, Java, GPUs and
    certificates. If an agent is running, it also lists what ended allocations
    have left on the host. Run it as root.

    Exit status: 1 if a finding is a fault, 0 otherwise.
    """,
  flags: [
    .init(
      name: "config", placeholder: "path", isRepeated: true,
      help: "The agent's configuration file or directory. Default: that of the running agent, else /etc/serai.d."),
    .init(name: "json", help: "Print the findings as JSON."),
  ],
  askingAgent: { DoctorCommand(flags: $0, get: $1).run() })

/// The process' environment by name; of a name that is set twice the first counts, as for getenv(3).
private func environment() -> [String: String] {
  var found: [String: String] = [:]
  var entry: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> = environ
  while let text = entry.pointee {
    let assignment = String(cString: text)
    if let equals = assignment.unicodeScalars.firstIndex(of: "=") {
      let name = String(assignment.unicodeScalars[..<equals])
      if found[name] == nil { found[name] = String(assignment.unicodeScalars[equals...].dropFirst()) }
    }
    entry += 1
  }
  return found
}

/// What follows the program's name.
private func arguments() -> [String] {
  let found = Swift.CommandLine.arguments
  if !found.isEmpty { return Array(found.dropFirst()) }
  // The standard library looks for them below the environment, which a preloaded library (libfaketime) may have moved.
  guard let file = fopen("/proc/self/cmdline", "re") else { return [] }
  defer { fclose(file) }
  var (all, text, size): ([String], UnsafeMutablePointer<CChar>?, Int) = ([], nil, 0)
  while getdelim(&text, &size, 0, file) > 0, let text { all.append(String(cString: text)) }
  free(text)
  return Array(all.dropFirst())
}

if let status = AgentCommand.runChild(arguments: arguments()) { exit(status) }

exit(
  CommandLineTool.run(
    arguments: arguments(), environment: environment(), offline: AgentTools(),
    externalCommands: [agent, configValidate, clientState, doctor]))
