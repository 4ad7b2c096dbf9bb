internal import Codec

/// What the flags of `migrate` ask for.
struct MigrationOptions {
  let isDryRun: Bool
  let overwrites: Bool
  let stopsJobs: Bool
  let copiesTokens: Bool
  /// The only namespace to read; `*` for all.
  let scope: String
  /// The only jobs to read; empty for all.
  let jobs: [String]
  /// The version to take of the one job, instead of its stable one.
  let version: UInt64?
  /// The names here of the nodes that have another in Nomad.
  let nodeNames: [String: String]
  let now: Timestamp
  let commands: MigrationCommands

  init(_ invocation: Invocation) throws(UsageError) {
    let parsed: ParsedArguments = invocation.parsed
    (isDryRun, overwrites, stopsJobs) = (parsed.has("dry-run"), parsed.has("overwrite"), parsed.has("stopped"))
    copiesTokens = !parsed.has("no-tokens")
    (scope, jobs) = (parsed.value("namespace") ?? "*", parsed.all("job"))
    version = try parsed.unsigned("version")
    guard version == nil || jobs.count == 1 else { throw UsageError("-version needs exactly one -job") }
    nodeNames = try keyValues(parsed.all("node"), flag: "node")
    now = Timestamp(nanoseconds: invocation.clock())
    commands = MigrationCommands(parsed: parsed, target: invocation.settings)
  }
}
