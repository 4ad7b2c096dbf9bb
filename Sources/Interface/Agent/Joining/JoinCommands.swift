internal import ClusterTrust
internal import Codec
internal import Glibc
internal import Linux
internal import Log
internal import Membership
internal import Net
internal import Server
internal import TLS

/// The commands `setup found`, `setup token` and `setup join`. Each takes its flags by name and returns the exit status.
public enum JoinCommands {
  private static let gossipKeyBytes: Int = 32
  private static let serverCounts: ClosedRange<Int> = 1...9

  /// Makes this machine the first server of a cluster, and prints the lines for the other machines.
  public static func found(_ flags: [String: [String]]) -> Int32 {
    printing {
      let machine = try ThisMachine(flags)
      try machine.requireClosedServer()
      let count = try serverCount(flags)
      if let expected = machine.kept?.configuration.server.bootstrapExpect, let count, count != expected {
        throw ConfigurationError(
          "\(machine.configurationPath) has bootstrap_expect = \(expected): leave -servers out, or change the file")
      }
      if machine.kept?.configuration.server.bootstrapExpect == 0, !machine.pool.hasPeers {
        throw ConfigurationError(
          "\(machine.configurationPath) has bootstrap_expect = 0, so no cluster would begin: set it to the number of servers"
        )
      }
      var file = MachineFile(dataDirectory: machine.dataDirectory, address: try address(flags, machine))
      file.server = JoinToken.Invitation()
      file.server?.bootstrapExpect = count ?? TokenIssuer.defaultServerCount

      try machine.prepareDataDirectory()
      // Its peers would be cut off. The agent closes the cluster together with them.
      if machine.pool.hasPeers, !machine.trust.isClosed {
        throw ConfigurationError(
          "this server belongs to a cluster that is still open: start all its servers, and then use `serai setup token`"
        )
      }
      let (settings, report) = try machine.configure(file)
      let ca = try makeKeys(machine, settings)

      let issuer = try TokenIssuer(settings, ca: ca, serverFolder: machine.serverFolder)
      let others = max(0, settings.configuration.server.bootstrapExpect - 1)
      let tokens = try (0..<others).map { _ in try issuer.serverToken() } + [try issuer.clientToken(pool: "default")]
      let next = "Then run one of these lines on each other machine. They are secrets."
      return ["\(report) \(machine.startAdvice)", next] + tokens.map(\.instruction)
    }
  }

  /// Makes the CA and the gossip key, where the server has none.
  private static func makeKeys(_ machine: ThisMachine, _ settings: Settings) throws -> ClusterCA {
    let existing = try machine.trust.ca()
    // A key would cut the server off from those that have joined it already.
    let isAlone = existing == nil || !machine.pool.hasPeers
    if isAlone, settings.configuration.server.encryptKey.isEmpty, try machine.pool.keys().isEmpty {
      try machine.pool.store(keys: [Blob(try SecureRandom.bytes(gossipKeyBytes))])
    }

    let ca = try existing ?? ClusterCA.generate()
    try machine.trust.store(ca)
    try machine.trust.setClosed(true)
    return ca
  }

  /// Prints the line that joins further machines.
  public static func token(_ flags: [String: [String]]) -> Int32 {
    printing {
      let isServer = flags["server"]?.last == "true"
      guard isServer != (flags["client"]?.last == "true") else {
        throw ConfigurationError("give either -server or -client")
      }
      if let flag = (isServer ? ["node-pool"] : ["region", "servers"]).first(where: { flags[$0] != nil }) {
        throw ConfigurationError("-\(flag) does not go with -\(isServer ? "server" : "client")")
      }
      let lifetime = try lifetime(flags)
      if isServer, lifetime == .zero { throw ConfigurationError("a server's token must expire: give -ttl a duration") }

      let machine = try ThisMachine(flags)
      try machine.requireClosedServer()
      guard let settings = machine.kept else {
        throw ConfigurationError(
          "\(machine.configurationPath) has no server that other machines can reach: run `serai setup found`, or name the "
            + "server's -config")
      }
      guard let ca = try machine.trust.ca() else {
        throw ConfigurationError(
          "found no CA in \(machine.serverFolder): run this as root on a server of the cluster, or begin a cluster with "
            + "`serai setup found`")
      }

      let issuer = try TokenIssuer(settings, ca: ca, serverFolder: machine.serverFolder, lifetime: lifetime)
      guard isServer else { return [try issuer.clientToken(pool: flags["node-pool"]?.last ?? "default").instruction] }
      switch (flags["region"]?.last, try serverCount(flags)) {
      case (nil, nil): return [try issuer.serverToken().instruction]
      case (let region?, let count?) where !region.isEmpty && region != settings.configuration.region:
        return try (0..<count).map { _ in try issuer.serverToken(newRegion: (region, count)).instruction }
      default:
        throw ConfigurationError(
          "-region and -servers together begin a new region. To add a server to a region, leave both out, and run this on "
            + "a server of that region")
      }
    }
  }

  /// Makes this machine a server or a client of the token's cluster.
  /// - Parameter argument: the token, or "-" for standard input.
  public static func join(_ argument: String, _ flags: [String: [String]]) -> Int32 {
    printing {
      let text = argument == "-" ? try standardInput() : argument
      guard let token = JoinToken(text), token.role != .pass else {
        throw ConfigurationError(
          "this is not a whole join token, or it is mistyped: copy the line that `serai setup token` prints on a server"
        )
      }
      let fields = token.fields
      if let expiry = fields.expiry, expiry.nanoseconds < Clock.realtimeNanoseconds {
        throw ConfigurationError("the token expired at \(expiry): make another with `serai setup token` on a server")
      }

      let machine = try ThisMachine(flags)
      try requireMatch(of: machine, with: token)
      if token.role == .client, try ServerEnrolment.isRevoked(token) {
        throw ConfigurationError("the token was revoked: make another with `serai setup token -client` on a server")
      }
      var file = MachineFile(
        dataDirectory: machine.dataDirectory, region: fields.region, enforcesACLs: fields.enforcesACLs)
      file.address = try address(flags, machine) ?? token.ownAddress
      try machine.prepareDataDirectory()
      if let invitation = fields.invitation {
        let enrolment = ServerEnrolment(token: token, invitation: invitation)
        file.server = invitation
        try enrol(machine, by: enrolment)
      } else {
        file.nodePool = fields.nodePool
      }

      let (settings, report) = try machine.configure(file)
      let folder = machine.clientFolder(settings)
      let memory = folder + "/cluster-id"
      var paragraphs = ["\(report) \(machine.startAdvice)"]
      if token.role == .client {
        try Files.makeDirectories(folder, permissions: 0o700)
        try Files.replace(JoinToken.path(inClientFolder: folder), with: Array(token.text.utf8), durable: true)
        // A client that remembers another cluster would refuse this one.
        try Files.remove(memory)
      } else if Files.exists(memory) {
        // Servers also join an empty cluster in order to restore a snapshot, and their tasks must outlast that.
        paragraphs.append(
          "If this machine has tasks or volumes of another cluster, it keeps them and takes no work until that cluster's "
            + "snapshot is restored. To move it instead, which stops those tasks, delete \(memory).")
      }
      return paragraphs
    }
  }

  /// The ID of a join token; nil if the text is no whole token.
  public static func id(ofToken text: String) -> String? {
    TLSLibrary.load()
    return JoinToken(text)?.fields.id.description
  }

  /// Throws if the operator's configuration would not join with this token, before the token is used up.
  private static func requireMatch(of machine: ThisMachine, with token: JoinToken) throws(ConfigurationError) {
    guard let configuration = machine.kept?.configuration else { return }
    func require(_ isRight: Bool, _ line: String) throws(ConfigurationError) {
      if isRight { return }
      throw ConfigurationError(
        "this token needs \(line) in \(machine.configurationPath): change that, or use another token")
    }

    let fields = token.fields
    try require(configuration.region == fields.region, "region = \"\(fields.region)\"")
    try require(
      configuration.server.enabled == (token.role == .server), "server { enabled = \(token.role == .server) }")
    if let expected = fields.invitation?.bootstrapExpect {
      try machine.requireClosedServer()
      try require(configuration.server.bootstrapExpect != 1 || expected == 1, "bootstrap_expect = \(expected)")
    } else {
      let pool = configuration.client.nodePool.isEmpty ? "default" : configuration.client.nodePool
      try require(pool == fields.nodePool, "node_pool = \"\(fields.nodePool)\"")
    }
  }

  private static func enrol(_ machine: ThisMachine, by enrolment: ServerEnrolment) throws {
    guard try machine.trust.ca() == nil else {
      throw ConfigurationError(
        "this server belongs to a cluster already. To join another, stop the agent and move \(machine.serverFolder) away, "
          + "which has that cluster's jobs and variables. Keep the rest of \(machine.dataDirectory): volumes are there")
    }
    let answer = try enrolment.run { DescriptorSink(descriptor: STDERR_FILENO).write(line: $0) }
    if !answer.gossipKeys.isEmpty { try machine.pool.store(keys: answer.gossipKeys) }
    try machine.pool.store(peer: enrolment.invitation.gossipAddress)
    try machine.trust.store(try ClusterCA(key: answer.caKey.bytes))
    try machine.trust.setClosed(true)
  }

  // MARK: flags and output

  private static func serverCount(_ flags: [String: [String]]) throws(ConfigurationError) -> Int? {
    guard let text = flags["servers"]?.last else { return nil }
    guard let count = Int(text), serverCounts.contains(count) else {
      throw ConfigurationError(
        "-servers takes a number from 1 to \(serverCounts.upperBound), usually 1, 3 or 5, not \"\(text)\"")
    }
    return count
  }

  private static func lifetime(_ flags: [String: [String]]) throws(ConfigurationError) -> Nanoseconds {
    guard let text = flags["ttl"]?.last else { return TokenIssuer.defaultLifetime }
    guard let lifetime = Nanoseconds(parsing: text), lifetime >= .zero else {
      throw ConfigurationError("-ttl takes a duration such as 1h, or 0, not \"\(text)\"")
    }
    return lifetime
  }

  private static func address(_ flags: [String: [String]], _ machine: ThisMachine) throws(ConfigurationError) -> String?
  {
    guard let text = flags["advertise"]?.last else { return nil }
    guard machine.kept == nil else {
      throw ConfigurationError("\(machine.configurationPath) is kept: leave -advertise out, and set `advertise` there")
    }
    guard let address = IPAddress(text), !address.isUnspecified else {
      throw ConfigurationError("-advertise takes this machine's IP address, without a port, not \"\(text)\"")
    }
    return address.description
  }

  private static func standardInput() throws -> String {
    String(decoding: try FileDescriptor.duplicate(of: STDIN_FILENO).readAll(limit: 64 << 10), as: UTF8.self)
  }

  /// Prints the paragraphs that `command` returns, or its error.
  private static func printing(_ command: () throws -> [String]) -> Int32 {
    do {
      TLSLibrary.load()
      DescriptorSink(descriptor: STDOUT_FILENO).write(line: try command().joined(separator: "\n\n"))
      return 0
    } catch {
      DescriptorSink(descriptor: STDERR_FILENO).write(line: "\(error)")
      return 1
    }
  }
}
