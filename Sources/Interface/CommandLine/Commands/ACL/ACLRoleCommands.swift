internal import Codec
internal import Model

private let roleFlags: [Flag] =
  [
    .value("name", "name", "The role's name."), .value("description", "text", "What the role is for."),
    .repeated("policy", "name", "A policy of the role. May be repeated."),
  ] + readFlags

let aclRoleCreate = Command(path: ["acl", "role", "create"], summary: "Create a role", flags: roleFlags) { invocation in
  return try write(ACLRole(), to: "/v1/acl/role", invocation)
}

let aclRoleUpdate = Command(
  path: ["acl", "role", "update"], arguments: "<role id>", summary: "Change a role",
  details: "What no flag gives stays as it is, and -policy adds to the role's policies.",
  flags: roleFlags + [.bool("no-merge", "Replace the role with what the flags give.")]
) { invocation in
  let path: String = "/v1/acl/role/\(try invocation.onlyArgument().pathEncoded)"
  guard ["name", "description", "policy"].contains(where: { invocation.parsed.value($0) != nil }) else {
    throw UsageError("nothing to change: give -name, -description or -policy")
  }
  var role: ACLRole = try invocation.client.get(path)
  if invocation.has("no-merge") { (role.name, role.description, role.policies) = ("", "", []) }
  return try write(role, to: path, invocation)
}

let aclRoleDelete = Command(path: ["acl", "role", "delete"], arguments: "<role id>", summary: "Delete a role") {
  invocation in
  let id: String = try invocation.onlyArgument()
  try invocation.client.remove("/v1/acl/role/\(id.pathEncoded)")
  invocation.terminal.print("ACL role \(id) successfully deleted")
  return 0
}

let aclRoleInfo = Command(
  path: ["acl", "role", "info"], arguments: "<role id>", summary: "Show a role",
  flags: [.bool("by-name", "The argument is the role's name.")] + readFlags
) { invocation in
  let path: String =
    "/v1/acl/role/" + (invocation.has("by-name") ? "name/" : "") + (try invocation.onlyArgument().pathEncoded)
  return try printRole(try invocation.client.get(path), invocation)
}

let aclRoleList = Command(path: ["acl", "role", "list"], summary: "List roles", flags: readFlags) { invocation in
  guard let answer = try invocation.fetch([ACLRole].self, "/v1/acl/roles") else { return 0 }
  let rows: [[String]] = answer.map {
    [$0.id.description, $0.name, $0.description, policyNames(of: $0)]
  }
  invocation.terminal.print(
    rows.isEmpty ? "No ACL roles found" : Table.columns(["ID", "Name", "Description", "Policies"], rows))
  return 0
}

/// Sends `base` with what the flags give.
private func write(_ base: ACLRole, to path: String, _ invocation: Invocation) throws -> Int32 {
  var role: ACLRole = base
  role.name = invocation.parsed.value("name") ?? role.name
  role.description = invocation.parsed.value("description") ?? role.description
  role.policies += invocation.parsed.all("policy").map(ACLPolicyLink.init)
  guard !role.name.isEmpty else { throw UsageError("the role needs a name: give -name") }
  guard !role.policies.isEmpty else { throw UsageError("the role needs at least one policy: give -policy") }
  return try printRole(try invocation.client.put(path, body: role), invocation)
}

private func printRole(_ role: ACLRole, _ invocation: Invocation) throws -> Int32 {
  if try invocation.printedRaw(JSON.encode(role)) { return 0 }
  invocation.terminal.print(
    Table.keyValues([
      ("ID", role.id.description), ("Name", role.name), ("Description", role.description),
      ("Policies", policyNames(of: role)), ("Create Index", "\(role.createIndex)"),
      ("Modify Index", "\(role.modifyIndex)"),
    ]))
  return 0
}

private func policyNames(of role: ACLRole) -> String { role.policies.map(\.name).sorted().joined(separator: ",") }
