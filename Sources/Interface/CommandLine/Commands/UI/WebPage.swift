internal import Codec
internal import HTTP
internal import Model

/// A page of the web UI.
struct WebPage {
  /// Below `/ui/`, percent-encoded.
  let path: String
  var query: [String: String] = [:]

  static let overview = WebPage(path: "")

  static func job(_ id: String, namespace: String) -> WebPage {
    WebPage(path: "jobs/\(id.pathEncoded)@\(namespace.pathEncoded)")
  }

  /// The page's address at the agent that the command asks.
  func url(_ invocation: Invocation, query more: [String: String] = [:]) throws -> String {
    var items: [String: String] = query.merging(more) { $1 }
    items["region"] = invocation.settings.region
    if !path.contains("@") { items["namespace"] = invocation.settings.namespace }
    let encoded: String = HTTPQuery(items.sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) })
      .encoded
    return try HTTPAddress(parsing: invocation.settings.address).base + "/ui/" + path
      + (encoded.isEmpty ? "" : "?" + encoded)
  }

  /// Opens the page for `-ui`. The command has done its work, so a failure is only reported.
  func open(_ invocation: Invocation) {
    do {
      try Browser.open(try url(invocation), environment: invocation.environment)
    } catch {
      invocation.terminal.printError("\(error)")
    }
  }

  /// Prints the link on standard error, if the agent serves a UI and neither it nor the user has turned hints off.
  func printHint(_ invocation: Invocation) {
    let wish: String? = invocation.environment["NOMAD_CLI_SHOW_HINTS"]?.lowercased()
    if ["0", "f", "false"].contains(wish) { return }
    // An agent without a UI does not answer with these settings.
    guard let settings: JSONValue = try? invocation.client.get("/ui/settings.json"),
      settings["ShowCLIHints"] == true || ["1", "t", "true"].contains(wish), let url = try? url(invocation)
    else { return }
    invocation.terminal.write("==> View this job in the Web UI: \(Printed(url).text)\n", to: 2)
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
    try self.init(kind: kind, identifier, invocation.client)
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
    case (_, let identifier?): try self.init(kind: noun + "s", identifier, invocation.client)
    case (_, nil): self.init(path: lists[noun] ?? "")
    }
  }

  private static let searchedKinds: [String] = ["jobs", "allocs", "nodes", "evals"]

  private init(kind: String, _ prefix: String, _ client: APIClient) throws {
    switch kind {
    case "allocs": self.init(path: "allocations/\(try client.allocation(prefix: prefix).id)")
    case "nodes": self.init(path: "clients/\(try client.node(prefixOrName: prefix).id)")
    case "evals": self.init(path: "evaluations", query: ["currentEval": "\(try client.evaluation(prefix: prefix).id)"])
    case "deployments":
      let deployment: Deployment = try client.deployment(prefix: prefix)
      self.init(path: Self.job(deployment.jobID, namespace: deployment.namespace).path + "/deployments")
    default:
      let job = try client.jobIdentity(prefix: prefix)
      self = .job(job.id, namespace: job.namespace)
    }
  }
}
