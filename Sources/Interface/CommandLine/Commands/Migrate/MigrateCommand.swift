internal import Codec
internal import HTTP
internal import Model

private let tokenVariable: String = MigrationCommands.tokenVariable

let migrate = Command(
  path: ["migrate"], summary: "Copy jobs and their configuration from a running Nomad",
  details: """
    Copies the scheduler's settings, namespaces, node pools, ACLs with client
    tokens, variables, node metadata, volumes and jobs to the cluster that
    -address names, and ends with a list of what is left to do. Of a job in
    mid-deployment it takes the stable version.

    Nomad is only read, so its jobs keep running and copied jobs start here too,
    unless -stopped is given. What exists here is kept, so the command can be
    repeated. -namespace limits it to one namespace.

    The exit status is 2 if something was refused or is here and differs, or if
    -dry-run finds a job that would not run.
    """,
  flags: [
    .value("from", "addr", "The address of a Nomad agent. Required."),
    .value("from-token", "secret", "A management token of that cluster. Overrides \(tokenVariable)."),
    .value("from-region", "region", "Its region. Default: that of the agent."),
    .value("from-ca-cert", "path", "The CA of its certificate.", completion: .files),
    .value("from-client-cert", "path", "A client certificate for it.", completion: .files),
    .value("from-client-key", "path", "The key of -from-client-cert.", completion: .files),
    .value("from-tls-server-name", "name", "The name expected in its certificate."),
    .bool("dry-run", "Change nothing. Say for each job whether it would run here, and what would differ."),
    .repeated("job", "id", "Copy only this job, with all that is not a job. May be repeated."),
    .value("version", "number", "Copy this version of the one -job, in place of the job that is here."),
    .repeated("node", "old=new", "The node here that replaces one of Nomad's with another name. May be repeated."),
    .bool("no-tokens", "Do not copy ACL tokens."),
    .bool("stopped", "Register the jobs as stopped; `job start` runs one."),
    .bool("overwrite", "Replace what exists here and differs."),
    .bool("json", "Print the results as JSON."),
  ]
) { invocation in
  let (source, target) = (try sourceClient(invocation), invocation.client)
  let options: MigrationOptions = try MigrationOptions(invocation)
  // NOMAD_ADDR often still names the old cluster.
  let health = try target.exchange(.get, "/v1/agent/health")
  guard health.headers["X-Serai-Version"] != nil else {
    throw CommandFailure(
      "\(target.settings.address) is not a Serai agent that can take a migration: name one with -address or NOMAD_ADDR")
  }
  // A token that this cluster does not know, such as Nomad's, would have every object refused.
  do { _ = try target.get("/v1/acl/token/self") as JSONValue } catch let error as APIError {
    guard error.status != .forbidden || target.settings.token?.isEmpty != false else {
      throw CommandFailure(
        "\(target.settings.address) does not take the token (\(error.text)): give a management token of the new cluster "
          + "with -token or NOMAD_TOKEN")
    }
  }
  let inventory: MigrationInventory
  do {
    inventory = try MigrationInventory(reading: source, options)
  } catch let error as APIError where error.status == .forbidden {
    throw CommandFailure(
      "Error reading \(error.path) from \(source.settings.address): \(error.text); give its management token with "
        + "-from-token or \(tokenVariable)")
  } catch {
    throw CommandFailure("Error reading from \(source.settings.address): \(error)")
  }
  if inventory.isFiltered { invocation.terminal.printError("Warning: \(MigrationInventory.filtering)") }
  let migration = Migration(of: inventory, into: target, options) { result in
    if !invocation.has("json") { invocation.terminal.print(result.text) }
  }
  try migration.run()
  invocation.terminal.print(
    invocation.has("json")
      ? Printed(lines: JSON.text(migration.results, pretty: true))
      : migration.results.conclusion(isDryRun: options.isDryRun))
  return migration.results.contains(where: \.status.isProblem) ? 2 : 0
}

/// Nothing of the target's settings, least of all its token, goes to the source.
private func sourceClient(_ invocation: Invocation) throws(UsageError) -> APIClient {
  let parsed: ParsedArguments = invocation.parsed
  guard let address = parsed.value("from"), !address.isEmpty else {
    throw UsageError("name the Nomad cluster with -from, such as -from http://10.0.0.1:4646")
  }
  var settings = ConnectionSettings(parsed: ParsedArguments()) { _ in nil }
  settings.address = address
  settings.token = parsed.value("from-token") ?? invocation.environment[tokenVariable]
  settings.region = parsed.value("from-region")
  settings.caCertificate = parsed.value("from-ca-cert")
  settings.clientCertificate = parsed.value("from-client-cert")
  settings.clientKey = parsed.value("from-client-key")
  settings.tlsServerName = parsed.value("from-tls-server-name")
  return APIClient(settings: settings)
}
