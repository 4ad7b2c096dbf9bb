internal import Codec
internal import Model

let volumeClaimList: Command = Command(
  path: ["volume", "claim", "list"], summary: "List the claims on host volumes",
  flags: readFlags + [
    .value("job", "id", "Only the claims of this job."), .value("group", "name", "Only the claims of this group."),
    .value("volume-name", "name", "Only the claims on volumes of this name."), verboseFlag,
  ]
) { invocation in
  var query: [String: String] = [:]
  for (flag, item) in [("job", "job_id"), ("group", "task_group"), ("volume-name", "volume_name")] {
    query[item] = invocation.parsed.value(flag)
  }
  guard let answer = try invocation.fetch([HostVolumeClaim].self, "/v1/volumes/claims", query) else { return 0 }
  let rows: [[String]] = answer.map { claim in
    let allocation: String = "\(claim.taskGroupName)[\(claim.allocIndex)]"
    let volume: String =
      claim.volumeID.isNone ? "on node \(invocation.shown(claim.nodeID))" : invocation.shown(claim.volumeID)
    return [invocation.shown(claim.id), claim.namespace, claim.jobID, volume, claim.volumeName, allocation]
  }
  let header: [String] = ["ID", "Namespace", "Job ID", "Volume ID", "Volume Name", "Allocation"]
  invocation.terminal.print(rows.isEmpty ? "No claims found" : Table.columns(header, rows))
  return 0
}

let volumeClaimDelete: Command = Command(
  path: ["volume", "claim", "delete"], arguments: "<claim>", summary: "Delete a claim on a host volume",
  details: "The allocation may then be placed on another volume of the same name, without its data.",
  flags: [.bool("y", "Do not ask for confirmation.")]
) { invocation in
  let prefix: String = try invocation.onlyArgument()
  let found: [HostVolumeClaim] = try invocation.client.get("/v1/volumes/claims", ["prefix": prefix])
  let claim = try invocation.resolve(prefix, .changing, kind: "claim", among: found) {
    Naming(id: "\($0.id)", detail: $0.jobID)
  }
  let question: String = "Job \"\(claim.jobID)\" may then be placed on another volume, without its data. Go on? [y/N] "
  guard invocation.has("y") || confirm(question, invocation.terminal) else {
    throw CommandFailure("The claim was not deleted: confirm, or give -y")
  }
  let _: JSONValue = try invocation.client.delete("/v1/volumes/claim/\(claim.id)", namespace: claim.namespace)
  invocation.terminal.print("Task group host volume claim \(claim.id) successfully deleted")
  return 0
}
