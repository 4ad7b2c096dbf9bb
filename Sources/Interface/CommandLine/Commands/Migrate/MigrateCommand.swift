internal import Codec
internal import HTTP
internal import Model

private let tokenVariable: String = "SERAI_MIGRATE_TOKEN"

let migrate = Command(
  path: ["migrate"], summary: "Copy jobs and their configuration from a running Nomad",
  details: """
    Copies namespaces, node pools, ACL policies and roles, variables and jobs to
    the cluster that -address names. Nomad is only read, so its jobs keep running
    and copied jobs start here too, unless -stopped is given. What exists here is
    kept, so the command can be repeated. -namespace limits it to one namespace.

    The exit status is 2 if something was not copied, or if -dry-run finds a job
    that would not run.
    """,
  flags: [
    .value("from", "addr", "The address of a Nomad agent. Required."),
    .value("from-token", "secret", "A management token of that cluster. Overrides \(tokenVariable)."),
    .value("from-region", "region", "Its region. Default: that of the agent."),
    .value("from-ca-cert", "path", "The CA of its certificate.", completion: .files),
    .value("from-client-cert", "path", "A client certificate for it.", completion: .files),
    .value("from-client-key", "path", "The key of -from-client-cert.", completion: .files),
    .value("from-tls-server-name", "name", "The name expected in its certificate."),
    .bool("dry-run", "Change nothing, and say for each job whether it would run here."),
    .repeated("job", "id", "Copy only this job, with all that is not a job. May be repeated."),
    .bool("stopped", "Register the jobs as stopped; `job start` runs one."),
    .bool("overwrite", "Replace what exists here and differs."),
    .bool("json", "Print the results as JSON."),
  ]
) { invocation in
  let (source, target) = (try sourceClient(invocation), invocation.client)
  // NOMAD_ADDR often still names the old cluster.
  let health = try target.exchange(.get, "/v1/agent/health")
  guard health.headers["X-Serai-Version"] != nil else {
    throw CommandFailure(
      "\(target.settings.address) is not a Serai agent that can take a migration: name one with -address or NOMAD_ADDR")
  }
  let inventory: MigrationInventory
  do {
    inventory = try MigrationInventory(
      reading: source, namespace: invocation.parsed.value("namespace"), jobs: invocation.parsed.all("job"))
  } catch let error as APIError where error.status == .forbidden {
    throw CommandFailure(
      "Error reading \(error.path) from \(source.settings.address): \(error.text); give its management token with "
        + "-from-token or \(tokenVariable)")
  } catch {
    throw CommandFailure("Error reading from \(source.settings.address): \(error)")
  }
  for warning in inventory.warnings { invocation.terminal.printError("Warning: \(warning)") }
  var migration = Migration(
    target: target, isDryRun: invocation.has("dry-run"), overwrites: invocation.has("overwrite"),
    stopsJobs: invocation.has("stopped")
  ) { result in if !invocation.has("json") { invocation.terminal.print(result.text) } }
  try migration.copy(inventory)
  invocation.terminal.print(
    Printed(lines: invocation.has("json") ? JSON.text(migration.results, pretty: true) : "\n" + migration.summary))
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
