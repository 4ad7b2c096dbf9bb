internal import Agent
internal import CommandLine

/// The commands that make a cluster of several machines. They read an agent's configuration and write into its data directory.
enum SetupCommands {
  static var all: [ExternalCommand] { [found, token, join] }

  private static let machineFlags: [ExternalCommand.Flag] = [
    .init(
      name: "config", placeholder: "path", help: "The agent's configuration file or directory. Default: /etc/serai.d."),
    .init(
      name: "data-dir", placeholder: "path",
      help: "The agent's data directory. Default: that of the configuration, else /var/lib/serai."),
  ]

  private static let advertise: ExternalCommand.Flag = .init(
    name: "advertise", placeholder: "address",
    help: "The IP address at which other machines reach this server, if the default is wrong.")

  private static let found: ExternalCommand = ExternalCommand(
    path: ["setup", "found"], summary: "Make this machine the first server of a cluster",
    details: """
      Makes the cluster's keys, and prints one line for each further server and one
      for all clients. Run it as root, and then start the agent.

      It writes a configuration for a server with a client, unless you have written
      one. The jobs of a machine that has run on its own stay.
      """,
    flags: machineFlags + [
      advertise, .init(name: "servers", placeholder: "count", help: "How many servers the cluster has. Default: 3."),
    ]
  ) { JoinCommands.found($0) }

  private static let token: ExternalCommand = ExternalCommand(
    path: ["setup", "token"], summary: "Print the line that joins another machine to this cluster",
    details: """
      Run it as root on a server. A server's token works once, and only while this
      server runs. A client's token admits any number of clients of one node pool,
      until it expires or `setup revoke` ends it.
      """,
    flags: machineFlags + [
      .init(name: "server", help: "A token for one server."),
      .init(name: "client", help: "A token for clients."),
      .init(name: "node-pool", placeholder: "name", help: "The clients' node pool. Default: default."),
      .init(
        name: "ttl", placeholder: "duration", help: "How long it is valid; 0 for ever, for clients only. Default: 24h."),
      .init(name: "region", placeholder: "name", help: "Begin a new region of this name, with -servers."),
      .init(name: "servers", placeholder: "count", help: "How many servers the new region has. Each gets a line."),
    ]
  ) { JoinCommands.token($0) }

  private static let join: ExternalCommand = ExternalCommand(
    path: ["setup", "join"], summary: "Join this machine to a cluster with a token",
    details: """
      The token says whether the machine becomes a server or a client. "-" reads it
      from standard input. Run it as root, and then start or restart the agent.

      It writes a configuration, unless you have written one. A client that belongs
      to another cluster moves: its tasks stop, and its volumes stay.
      """,
    arguments: "<token>", flags: machineFlags + [advertise]
  ) { JoinCommands.join($0) }
}
