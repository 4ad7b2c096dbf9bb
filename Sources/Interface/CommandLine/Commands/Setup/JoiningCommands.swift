// The commands that make a cluster of several machines. They read an agent's configuration and write into its data directory.

private let agentFileFlags: [Flag] = [
  .value("config", "path", "The agent's configuration file or directory. Default: /etc/serai.d.", completion: .files),
  .value(
    "data-dir", "path", "The agent's data directory. Default: that of the configuration, else /var/lib/serai.",
    completion: .files),
]

private let advertiseFlag: Flag = .value(
  "advertise", "address", "The IP address at which other machines reach this one, if the default is wrong.")

let setupFound: Command = Command(
  path: ["setup", "found"], summary: "Make this machine the first server of a cluster",
  details: """
    Makes the cluster's keys, and prints one line for each further server and one
    for all clients. Run it as root, and then start the agent.

    It writes a configuration for a server with a client, unless you have written
    one. The jobs of a machine that has run on its own stay.
    """,
  flags: agentFileFlags + [advertiseFlag, .value("servers", "count", "How many servers the cluster has. Default: 3.")],
  usesAgent: false
) { $0.offline.foundCluster(flags: $0.parsed.values) }

let setupToken: Command = Command(
  path: ["setup", "token"], summary: "Print the line that joins another machine to this cluster",
  details: """
    Run it as root on a server. A server's token works once, and only while this
    server runs. A client's token admits any number of clients of one node pool,
    until it expires or `setup revoke` ends it.
    """,
  flags: agentFileFlags + [
    .bool("server", "A token for one server."),
    .bool("client", "A token for clients."),
    .value("node-pool", "name", "The clients' node pool. Default: default."),
    .value("ttl", "duration", "How long it is valid; 0 for ever, for clients only. Default: 24h."),
    .value("region", "name", "Begin a new region of this name, with -servers."),
    .value("servers", "count", "How many servers the new region has. Each gets a line."),
  ], usesAgent: false
) { $0.offline.printJoinTokens(flags: $0.parsed.values) }

let setupJoin: Command = Command(
  path: ["setup", "join"], arguments: "<token>", summary: "Join this machine to a cluster with a token",
  details: """
    The token says whether the machine becomes a server or a client. "-" reads it
    from standard input, where other users cannot see it. Run it as root, and then
    start or restart the agent.

    It writes a configuration, unless you have written one. A client that belongs
    to another cluster moves: its tasks stop, and its volumes stay.
    """,
  flags: agentFileFlags + [advertiseFlag], usesAgent: false
) { $0.offline.joinCluster(token: try $0.onlyArgument(), flags: $0.parsed.values) }
