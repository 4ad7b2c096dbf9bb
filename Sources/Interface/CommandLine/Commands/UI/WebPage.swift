internal import Codec
internal import HTTP
internal import Log
internal import Model

/// A page of the web UI.
struct WebPage {
  /// Below `/ui/`, percent-encoded.
  let path: String
  var query: [String: String] = [:]
  /// The arguments of `serai ui` that lead here; none for a list.
  var arguments: [String] = []

  static let overview = WebPage(path: "")

  static func job(_ id: String, namespace: String) -> WebPage {
    WebPage(
      path: "jobs/\(id.pathEncoded)@\(namespace.pathEncoded)",
      arguments: ["-namespace", namespace] + (id.hasPrefix("-") ? ["--", id] : [id]))
  }

  /// Whether a browser lacks what the command reaches the agent with.
  /// - Parameter settings: the UI's, if they have been read.
  static func needsProxy(_ invocation: Invocation, settings: JSONValue? = nil) throws -> Bool {
    let agent: HTTPAddress = try HTTPAddress(parsing: invocation.settings.address)
    if agent.unixSocketPath != nil { return true }

    // The operator's socket has no TLS, whatever the agent's TCP port speaks.
    let isOnSocket: Bool = invocation.client.operatorSocket(for: agent) != nil
    let isHTTPS: Bool = invocation.settings.address.lowercased().hasPrefix("https:")
    guard isOnSocket || isHTTPS && invocation.settings.clientCertificate != nil else { return false }
    if let settings { return isOnSocket ? settings["HasTLS"] == true : settings["VerifiesClients"] != false }
    // Nomad does not say.
    let bytes: [UInt8] = try invocation.client.raw("/ui/settings.json", also: .notFound)
    return try needsProxy(invocation, settings: (try? JSON.decode(JSONValue.self, from: bytes)) ?? .null)
  }

  /// The page's path and query.
  func target(_ invocation: Invocation, query more: [String: String] = [:]) -> String {
    var items: [String: String] = query.merging(more) { $1 }
    items["region"] = invocation.settings.region
    if !path.contains("@") { items["namespace"] = invocation.settings.namespace }
    let encoded: String = HTTPQuery(items.sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) })
      .encoded
    return "/ui/" + path + (encoded.isEmpty ? "" : "?" + encoded)
  }

  /// The page's address at the agent that the command asks.
  func url(_ invocation: Invocation, query: [String: String] = [:]) throws -> String {
    try HTTPAddress(parsing: invocation.client.address).base + target(invocation, query: query)
  }

  /// The command that opens the page. It repeats the flags that name the agent, but no token.
  private func command(_ invocation: Invocation) -> String {
    let flags: [String] = generalFlags.flatMap { flag -> [String] in
      guard flag.name != "token", !arguments.contains("-" + flag.name), let value = invocation.parsed.value(flag.name)
      else { return [] }
      return flag.kind != .bool ? ["-" + flag.name, value] : value == "true" ? ["-" + flag.name] : []
    }
    return URLCredentials.redacted(
      in: ([Help.program, "ui"] + flags + arguments).map(shellWord).joined(separator: " "))
  }

  /// Opens the page for `-ui`. The command has done its work, so a failure is only reported.
  func open(_ invocation: Invocation) {
    do {
      guard try Self.needsProxy(invocation) else {
        return try Browser.open(try url(invocation), environment: invocation.environment)
      }
      // A proxy would keep a script waiting.
      guard invocation.terminal.isInteractive else {
        throw CommandFailure(
          "A browser cannot connect to this agent by itself. For the web UI, run: \(command(invocation))")
      }
      try UIProxy.start(self, invocation)
    } catch {
      invocation.terminal.printError("\(error)")
    }
  }

  /// Prints the way here on standard error, if the agent serves a UI and neither it nor the user has turned hints off.
  func printHint(_ invocation: Invocation) {
    let wish: String? = invocation.environment["NOMAD_CLI_SHOW_HINTS"]?.lowercased()
    if ["0", "f", "false"].contains(wish) { return }
    // An agent without a UI does not answer with these settings.
    guard let settings: JSONValue = try? invocation.client.get("/ui/settings.json"),
      settings["ShowCLIHints"] == true || ["1", "t", "true"].contains(wish),
      let way = try? Self.needsProxy(invocation, settings: settings) ? command(invocation) : url(invocation)
    else { return }
    invocation.terminal.write("==> View this job in the Web UI: \(Printed(way).text)\n", to: 2)
  }
}

extension WebPage {
  /// The page of the one job, allocation, node or evaluation that an ID or prefix identifies.
  init(identifier: String, _ invocation: Invocation) throws {
    var request = SearchRequest()
    (request.prefix, request.context) = (identifier, "all")
    let response: SearchResponse = try invocation.client.put("/v1/search", body: request)
    let kinds: [String] = response.matches["jobs"]?.contains(identifier) == true ? ["jobs"] : Self.searchedKinds
    let found: [String] = kinds.filter { !(response.matches[$0] ?? []).isEmpty }
    guard let kind = found.first else { throw CommandFailure("No matches found for id \"\(identifier)\"") }
    guard found.count == 1 else {
      throw CommandFailure("\"\(identifier)\" matches \(found.joined(separator: " and ")): give more of the ID")
    }
    try self.init(kind: kind, identifier, invocation)
  }

  /// The page that shows what a command with `-ui` has shown; nil for commands that open their page themselves.
  init?(showing invocation: Invocation) throws {
    let argument: String? = invocation.arguments.first
    let noun: String = invocation.command.path[0]
    let lists: [String: String] = [
      "status": "jobs", "job": "jobs", "node": "clients", "eval": "evaluations", "server": "servers",
      "var": "variables",
    ]
    switch (invocation.command.path, argument) {
    case (["job", "run"], _), (["job", "dispatch"], _): return nil
    case (["status"], let identifier?): try self.init(identifier: identifier, invocation)
    case (["var", "list"], let prefix?): self.init(path: "variables/path/\(prefix.pathEncoded)")
    case (["var", "get"], let path?), (["var", "put"], let path?):
      if path.hasPrefix("@") || path == "-" {
        self.init(path: "variables")
      } else {
        self.init(path: "variables/var/\(path.pathEncoded)@\((invocation.settings.namespace ?? "default").pathEncoded)")
      }
    case (_, let identifier?): try self.init(kind: noun + "s", identifier, invocation)
    case (_, nil): self.init(path: lists[noun] ?? "")
    }
  }

  private static let searchedKinds: [String] = ["jobs", "allocs", "nodes", "evals"]

  private init(kind: String, _ prefix: String, _ invocation: Invocation) throws {
    switch kind {
    case "allocs":
      let id: String = "\(try invocation.allocation(prefix, .reading).id)"
      self.init(path: "allocations/\(id)", arguments: [id])
    case "nodes":
      let id: String = "\(try invocation.node(prefix, .reading).id)"
      self.init(path: "clients/\(id)", arguments: [id])
    case "evals":
      let id: String = "\(try invocation.evaluation(prefix, .reading).id)"
      self.init(path: "evaluations", query: ["currentEval": id], arguments: [id])
    case "deployments":
      let deployment: Deployment = try invocation.deployment(prefix, .reading)
      let job: WebPage = .job(deployment.jobID, namespace: deployment.namespace)
      self.init(path: job.path + "/deployments", arguments: job.arguments)
    default:
      let job = try invocation.job(prefix, .reading)
      self = .job(job.id, namespace: job.namespace)
    }
  }
}
