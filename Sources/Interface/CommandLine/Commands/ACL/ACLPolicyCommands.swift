internal import Codec
internal import Model

let aclPolicyApply = Command(
  path: ["acl", "policy", "apply"], arguments: "<name> <file or ->", summary: "Create or replace a policy",
  details: """
    Reads the rules, in HCL or JSON, from a file or from standard input for "-".
    With -namespace, and optionally -job, -group and -task, the policy is attached
    to those workloads. NOMAD_NAMESPACE attaches nothing.
    """,
  flags: [
    .value("description", "text", "What the policy is for."),
    .value("job", "id", "Attach the policy to this job. Needs -namespace."),
    .value("group", "name", "Attach it to this group only. Needs -job."),
    .value("task", "name", "Attach it to this task only. Needs -group."),
  ], completes: .files
) { invocation in
  try invocation.expectArguments(2...2)
  let (name, path): (String, String) = (invocation.arguments[0], invocation.arguments[1])
  let flags: [String] = ["namespace", "job", "group", "task"]
  let values: [String] = flags.map { invocation.parsed.value($0) ?? "" }
  for place in 1..<flags.count where !values[place].isEmpty && values[place - 1].isEmpty {
    throw UsageError("-\(flags[place - 1]) is required if -\(flags[place]) is set")
  }
  var policy = ACLPolicy()
  (policy.name, policy.description) = (name, invocation.parsed.value("description") ?? "")
  policy.rules = try LocalFile.text(path)
  var job = JobACL()
  (job.namespace, job.jobID, job.group, job.task) = (values[0], values[1], values[2], values[3])
  if !job.namespace.isEmpty { policy.jobACL = job }
  try invocation.client.send("/v1/acl/policy/\(name.pathEncoded)", body: policy)
  invocation.terminal.print("Successfully wrote \"\(name)\" ACL policy!")
  return 0
}

let aclPolicyDelete = Command(path: ["acl", "policy", "delete"], arguments: "<name>", summary: "Delete a policy") {
  invocation in
  let name: String = try invocation.onlyArgument()
  try invocation.requirePolicy(name)
  try invocation.client.remove("/v1/acl/policy/\(name.pathEncoded)")
  invocation.terminal.print("Successfully deleted \(name) policy!")
  return 0
}

let aclPolicyInfo = Command(
  path: ["acl", "policy", "info"], arguments: "<name>", summary: "Show a policy and its rules", flags: readFlags
) { invocation in
  let bytes: [UInt8] = try invocation.client.raw("/v1/acl/policy/\(try invocation.onlyArgument().pathEncoded)")
  guard let policy = try invocation.decode(ACLPolicy.self, bytes) else { return 0 }
  let terminal: Terminal = invocation.terminal
  terminal.print(
    Table.keyValues([
      ("Name", policy.name), ("Description", policy.description), ("CreateIndex", "\(policy.createIndex)"),
      ("ModifyIndex", "\(policy.modifyIndex)"),
    ]))
  if let job = policy.jobACL {
    terminal.print("\n" + terminal.bold("Associated Workload"))
    terminal.print(
      Table.keyValues([("Namespace", job.namespace), ("JobID", job.jobID), ("Group", job.group), ("Task", job.task)]))
  }
  terminal.print("\n" + terminal.bold("Rules") + "\n\n" + Printed(lines: policy.rules))
  return 0
}

let aclPolicyList = Command(path: ["acl", "policy", "list"], summary: "List policies", flags: readFlags) { invocation in
  guard let answer = try invocation.fetch([ACLPolicyListStub].self, "/v1/acl/policies") else { return 0 }
  let rows: [[String]] = answer.map { [$0.name, $0.description] }
  invocation.terminal.print(rows.isEmpty ? "No policies found" : Table.columns(["Name", "Description"], rows))
  return 0
}

let aclPolicySelf = Command(
  path: ["acl", "policy", "self"], summary: "List the policies of your token or workload identity", flags: readFlags
) { invocation in
  guard let answer = try invocation.fetch([ACLPolicyListStub].self, "/v1/acl/policy/self") else { return 0 }
  let rows: [[String]] = answer.map {
    [$0.name, $0.jobACL?.jobID ?? "", $0.jobACL?.group ?? "", $0.jobACL?.task ?? ""]
  }
  if !rows.isEmpty {
    invocation.terminal.print(Table.columns(["Name", "Job ID", "Group Name", "Task Name"], rows))
  } else if let token: ACLToken = try invocation.client.optional("/v1/acl/token/self"), token.isManagement {
    invocation.terminal.print("This is a management token. No individual policies are assigned.")
  } else {
    invocation.terminal.print("No policies found for this identity.")
  }
  return 0
}
