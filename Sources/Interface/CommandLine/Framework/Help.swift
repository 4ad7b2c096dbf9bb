/// Help texts made from the declarations.
enum Help {
  /// The name the program is called by in its own texts.
  static let program = "serai"

  /// Everything about one command.
  static func text(for command: Command) -> String {
    var text = "Usage: \(program) \(command.path.joined(separator: " ")) [options]"
    if !command.arguments.isEmpty { text += " \(command.arguments)" }
    text += "\n"
    for alias in command.aliases { text += "Alias: \(program) \(alias.joined(separator: " "))\n" }
    text += "\n" + indented(command.summary, by: 2) + "\n"
    if !command.details.isEmpty { text += "\n" + indented(command.details, by: 2) + "\n" }
    if command.usesAgent {
      text += "\nGeneral Options:\n" + listed(generalFlags)
    } else {
      text += "\nGeneral Options:\n" + listed(displayFlags)
    }
    if !command.flags.isEmpty {
      let name = command.path.last.map { $0.prefix(1).uppercased() + $0.dropFirst() } ?? ""
      text += "\n\(name) Options:\n" + listed(command.flags)
    }
    return text
  }

  /// The commands of a group ("job"), or of the whole tool for an empty path.
  static func text(forGroup group: [String], commands: [Command]) -> String {
    let words = ([program] + group).joined(separator: " ")
    var text = "Usage: \(words) [-version] [-help] <command> [args]\n\n"
    if !group.isEmpty { text = "Usage: \(words) <subcommand> [options] [args]\n\n" }
    var rows: [(String, String)] = []
    var seen: Set<String> = []
    for command in commands where command.path.starts(with: group) && command.path.count > group.count {
      let name = command.path[group.count]
      if command.path.count == group.count + 1 {
        rows.append((name, command.summary))
      } else if !commands.contains(where: { $0.path == group + [name] }), seen.insert(name).inserted {
        rows.append(
          (name, groupSummaries[(group + [name]).joined(separator: " ")] ?? ""))
      }
    }
    if group.isEmpty {
      for command in commands {
        // Those with a hyphen are spellings that Nomad has deprecated.
        for alias in command.aliases where alias.count == 1 && !alias[0].contains("-") {
          rows.append((alias[0], "Alias of \"\(command.path.joined(separator: " "))\""))
        }
      }
    }
    rows.sort { $0.0 < $1.0 }
    let width = rows.map(\.0.count).max() ?? 0
    text += group.isEmpty ? "Commands:\n" : "Subcommands:\n"
    for row in rows { text += "    \(row.0)\(String(repeating: " ", count: width - row.0.count))    \(row.1)\n" }
    return text
  }

  /// What a word that only begins commands is about.
  static let groupSummaries: [String: String] = [
    "acl": "Manage access control",
    "acl policy": "Manage ACL policies",
    "acl role": "Manage ACL roles",
    "acl token": "Manage ACL tokens",
    "alloc": "Inspect and manage allocations",
    "acl auth-method": "Manage the ways to log in",
    "acl binding-rule": "Manage the rights that logins get",
    "config": "Validate agent configuration files",
    "deployment": "Inspect and manage deployments",
    "eval": "Inspect and manage evaluations",
    "image": "Manage the container images of a node",
    "job": "Run, inspect and manage jobs",
    "monitor": "Read an agent's log",
    "namespace": "Manage namespaces",
    "node": "Inspect and manage nodes",
    "node pool": "Manage node pools",
    "operator scheduler": "Show and update the scheduler configuration",
    "operator": "Cluster administration tools",
    "server": "Inspect and manage servers",
    "service": "Inspect and manage service registrations",
    "intention": "Decide which services may call each other through the mesh",
    "setup": "Set up a secure cluster and its integrations",
    "system": "Run cluster maintenance",
    "task": "Run one command in the cluster",
    "job periodic": "Launch periodic jobs outside their schedule",
    "job tag": "Manage tags of job versions",
    "node device": "Take a node's devices out of service, and return them",
    "node identity": "Show and renew a node's identity",
    "node intro": "Admit new nodes",
    "node meta": "Read and update a node's metadata",
    "operator autopilot": "Configure autopilot and show server health",
    "operator snapshot": "Save, inspect and restore snapshots",
    "operator raft": "Inspect and manage the Raft peers and log",
    "operator notify": "Test the webhooks that get notifications",
    "operator gossip": "Manage gossip encryption",
    "operator gossip keyring": "Manage the keys that encrypt gossip",
    "operator root": "Manage variable encryption",
    "operator root keyring": "Manage the keys that encrypt variables",
    "plugin": "Inspect storage plugins",
    "queue": "Inspect the jobs that wait",
    "quota": "Manage quotas",
    "scaling": "Inspect scaling policies and the autoscaler",
    "scaling policy": "Inspect scaling policies",
    "system reconcile": "Reconcile derived state",
    "tls": "Create, inspect and renew TLS certificates",
    "tls ca": "Create, inspect and replace a certificate authority",
    "tls cert": "Create and inspect agent and CLI certificates",
    "var": "Manage variables and secrets",
    "volume claim": "Manage the claims on host volumes",
    "volume": "Manage storage volumes",
    "volume snapshot": "Manage snapshots of CSI volumes",
  ]

  private static func listed(_ flags: [Flag]) -> String {
    flags.sorted { $0.name < $1.name }.map { flag in
      let value =
        switch flag.kind {
        case .bool: ""
        case .value(let placeholder), .repeated(let placeholder): "=<\(placeholder)>"
        }
      return "\n  -\(flag.name)\(value)\n" + indented(wrapped(flag.help, width: 74), by: 4) + "\n"
    }.joined()
  }

  static func indented(_ text: String, by columns: Int) -> String {
    let space = String(repeating: " ", count: columns)
    return text.split(separator: "\n", omittingEmptySubsequences: false)
      .map { $0.isEmpty ? "" : space + $0 }.joined(separator: "\n")
  }

  static func wrapped(_ text: String, width: Int) -> String {
    var lines: [String] = [""]
    for word in text.split(separator: " ") {
      let last = lines[lines.count - 1]
      if last.isEmpty {
        lines[lines.count - 1] = String(word)
      } else if last.count + 1 + word.count <= width {
        lines[lines.count - 1] += " " + word
      } else {
        lines.append(String(word))
      }
    }
    return lines.joined(separator: "\n")
  }
}
