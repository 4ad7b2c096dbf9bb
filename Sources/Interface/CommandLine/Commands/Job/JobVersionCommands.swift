internal import Codec
internal import Model

let jobTagApply = Command(
  path: ["job", "tag", "apply"], arguments: "<job>", summary: "Tag a version of a job",
  details: "A tagged version is never garbage collected, and its tag can be used in place of its number.",
  flags: [
    .value("name", "name", "The name of the tag."), .value("description", "text", "A description of the version."),
    .value("version", "number", "The version to tag. Default: the current one."),
  ], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  guard let name = invocation.parsed.value("name"), !name.isEmpty else { throw UsageError("a -name is needed") }
  var request = JobTagRequest()
  request.name = name
  request.description = invocation.parsed.value("description") ?? ""
  if let version = try invocation.parsed.unsigned("version") {
    request.version = version
  } else {
    let current: Job = try client.get("/v1/job/\(identity.id.pathEncoded)", namespace: identity.namespace)
    request.version = current.version ?? 0
  }
  let _: JSONValue = try client.put(
    "/v1/job/\(identity.id.pathEncoded)/versions/\(name.pathEncoded)/tag", body: request,
    namespace: identity.namespace)
  invocation.terminal.print("Job version \(request.version ?? 0) tagged with name \"\(name)\"")
  return 0
}

let jobTagUnset = Command(
  path: ["job", "tag", "unset"], arguments: "<job>", summary: "Remove a tag from a version of a job",
  flags: [.value("name", "name", "The name of the tag.")], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  guard let name = invocation.parsed.value("name"), !name.isEmpty else { throw UsageError("a -name is needed") }
  let _: JSONValue = try client.delete(
    "/v1/job/\(identity.id.pathEncoded)/versions/\(name.pathEncoded)/tag", namespace: identity.namespace)
  invocation.terminal.print("Tag \"\(name)\" removed from job \"\(identity.id)\"")
  return 0
}

let jobRevert = Command(
  path: ["job", "revert"], arguments: "<job> <version or tag>", summary: "Revert a job to an earlier version",
  flags: [
    detachFlag,
    .value("check-version", "number", "Revert only if this is the current version."), verboseFlag,
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(2...2)
  let identity = try invocation.job(invocation.arguments[0], .changing)
  var request = JobRevertRequest()
  request.jobID = identity.id
  if let version = UInt64(invocation.arguments[1]) {
    request.jobVersion = version
  } else {
    request.taggedVersion = invocation.arguments[1]
  }
  request.enforcePriorVersion = try invocation.parsed.unsigned("check-version")
  let response: JobRegisterResponse = try invocation.client.put(
    "/v1/job/\(identity.id.pathEncoded)/revert", body: request, namespace: identity.namespace)
  for warning in response.warnings.split(separator: "\n") {
    invocation.terminal.printError("Warning: \(String(warning))")
  }
  return try follow(response.evalID, invocation, wantsWorkingJob: true)
}

let jobHistory = Command(
  path: ["job", "history"], arguments: "<job>", summary: "List the versions of a job, or its runs",
  flags: readFlags + [
    .bool("p", "Show the changes in each version."), .bool("full", "Print each version in full, as JSON."),
    .value("version", "number", "Show only this version."),
    .value("diff-version", "number", "Show the changes since this version."),
    .value("diff-tag", "name", "Show the changes since the version with this tag."),
    .bool("runs", "List how its tasks ended, with the logs of the latest failure; with -full, of every run."),
    verboseFlag,
  ],
  completes: .jobs
) { invocation in
  if invocation.has("runs") { return try printRunHistory(invocation) }
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  var query = ["diffs": "true"]
  if let version = try invocation.parsed.unsigned("diff-version") { query["diff_version"] = "\(version)" }
  if let tag = invocation.parsed.value("diff-tag") { query["diff_tag"] = tag }
  let bytes = try client.raw("/v1/job/\(identity.id.pathEncoded)/versions", query, namespace: identity.namespace)
  let only = try invocation.parsed.unsigned("version")
  let response = try JSON.decode(JobVersionsResponse.self, from: bytes)
  if let only, !response.versions.contains(where: { $0.version == only }) {
    throw CommandFailure("job \"\(identity.id)\" has no version \(only)")
  }
  if try invocation.printedRaw(JSON.encode(response.versions.filter { only == nil || $0.version == only })) {
    return 0
  }
  let showsDiff = invocation.has("p") || query.count > 1
  var blocks: [Printed] = []
  for (place, job) in response.versions.enumerated() where only == nil || job.version == only {
    var pairs = [
      (key: "Version", value: "\(job.version ?? 0)"), ("Stable", "\(job.stable ?? false)"),
      ("Submit Date", TimeText.absolute(nanoseconds: job.submitTime ?? 0)),
    ]
    if let tag = job.versionTag {
      pairs.append(("Tag Name", tag.name))
      if !tag.description.isEmpty { pairs.append(("Tag Description", tag.description)) }
    }
    var text = Table.keyValues(pairs)
    if showsDiff, place < response.diffs.count {
      text +=
        "\nDiff        =\n"
        + DiffText(terminal: invocation.terminal, verbose: invocation.has("verbose")).text(
          for: response.diffs[place], annotations: nil)
    }
    if invocation.has("full") {
      text +=
        "\nJob         =\n"
        + Printed(lines: JSON.text(try JSON.decode(JSONValue.self, from: JSON.encode(job)), pretty: true))
    }
    blocks.append(text)
  }
  invocation.terminal.print(blocks.joined(separator: "\n\n"))
  return 0
}
