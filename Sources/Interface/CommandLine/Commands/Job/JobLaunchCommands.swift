internal import Codec
internal import Model

let jobDispatch = Command(
  path: ["job", "dispatch"], arguments: "<parameterized job> [input file]",
  summary: "Dispatch a parameterized job",
  details: """
    The payload is read from the input file, or from standard input for "-", and
    is limited to 16 KiB. The job's parameterized block says whether one is
    required.

    With -each, one job is dispatched for each row of a CSV file whose header
    names meta keys. Repeating the command runs no row twice; give another
    -idempotency-token to run them all again. -wait then shows the progress,
    lists the rows that have failed, and exits with 1 if there are any.
    """,
  flags: [
    .repeated("meta", "key=value", "Metadata for the dispatched job. May be repeated."),
    .value(
      "id-prefix-template", "text", "Text to insert between \"dispatch-\" and the time in the dispatched job's ID."),
    .value("idempotency-token", "text", "Prevent duplicates: a second dispatch with the same token has no effect."),
    .value("priority", "number", "Override the priority of the parameterized job."),
    .value(
      "each", "file", "Dispatch once for each row of this CSV file, or of standard input for \"-\".", completion: .files
    ),
    .bool("retry-failed", "With -each: dispatch only the rows that have failed."),
    waitFlag, detachFlag, verboseFlag, uiFlag,
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(1...2)
  let sweepFile: String? = invocation.parsed.value("each")
  if invocation.has("retry-failed"), sweepFile == nil { throw UsageError("-retry-failed needs -each") }
  if sweepFile == "-", invocation.arguments.dropFirst().first == "-" {
    throw UsageError("the rows and the payload cannot both come from standard input")
  }
  let client = invocation.client
  let identity = try invocation.job(invocation.arguments[0], .changing)
  var request = JobDispatchRequest()
  request.jobID = identity.id
  if invocation.arguments.count == 2 { request.payload = Blob(try LocalFile.read(invocation.arguments[1])) }
  request.meta = try keyValues(invocation.parsed.all("meta"), flag: "meta")
  request.idPrefixTemplate = invocation.parsed.value("id-prefix-template") ?? ""
  request.priority = try invocation.parsed.integer("priority") ?? 0
  if let sweepFile {
    let sweep: SweepCommand = try .init(file: sweepFile, common: request, namespace: identity.namespace, invocation)
    if invocation.has("ui") { WebPage.job(identity.id, namespace: identity.namespace).open(invocation) }
    return try sweep.run()
  }
  let query = invocation.parsed.value("idempotency-token").map { ["idempotency_token": $0] } ?? [:]
  let response: JobDispatchResponse = try client.put(
    "/v1/job/\(identity.id.pathEncoded)/dispatch", query, body: request, namespace: identity.namespace)
  if invocation.has("ui") { WebPage.job(response.dispatchedJobID, namespace: identity.namespace).open(invocation) }
  let waits: Bool = invocation.has("wait") && !invocation.has("detach")
  // A job that is periodic, too, is dispatched without an evaluation.
  if response.evalID.isNone, response.jobCreateIndex != response.index,
    let token = invocation.parsed.value("idempotency-token")
  {
    invocation.terminal.print(
      "Job \"\(response.dispatchedJobID)\" already dispatched with idempotency token \"\(token)\".")
    return waits ? try waitForEnd(of: response.dispatchedJobID, in: identity.namespace, since: 0, invocation) : 0
  }
  var pairs = [(key: "Dispatched Job ID", value: response.dispatchedJobID)]
  if !response.evalID.isNone { pairs.append(("Evaluation ID", invocation.shown(response.evalID))) }
  invocation.terminal.print(Table.keyValues(pairs))
  if invocation.has("detach") || (response.evalID.isNone && !waits) { return 0 }
  invocation.terminal.print("")
  let status: Int32 = try follow(response.evalID, invocation)
  return waits ? try waitForEnd(of: response.dispatchedJobID, in: identity.namespace, since: 0, invocation) : status
}

let jobPeriodicForce = Command(
  path: ["job", "periodic", "force"], arguments: "<job>", summary: "Launch a periodic job now",
  details: "The job is launched even if overlap is prohibited and an earlier launch is still running.",
  flags: [detachFlag, verboseFlag], completes: .jobs
) { invocation in
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  let response: PeriodicForceResponse = try invocation.client.put(
    "/v1/job/\(identity.id.pathEncoded)/periodic/force", body: JSONObject(), namespace: identity.namespace)
  invocation.terminal.print("Force periodic successful")
  return try follow(response.evalID, invocation)
}

/// What `-meta key=value` and its like gave.
func keyValues(_ texts: [String], flag: String) throws(UsageError) -> [String: String] {
  var pairs: [String: String] = [:]
  for text in texts {
    guard let (key, value) = text.cut(atFirst: "="), !key.isEmpty else {
      throw UsageError("-\(flag) takes key=value, not \"\(text)\"")
    }
    pairs[key] = value
  }
  return pairs
}
