internal import Codec
internal import Model

private let ruleFlags: [Flag] =
  [
    .value("description", "text", "What the rule is for."),
    .value("auth-method", "name", "The auth method whose logins the rule applies to."),
    .value("selector", "expression", "Which identities match, such as '\"ops\" in list.groups'. Default: all."),
    .value("bind-type", "type", "role, policy or management.", completion: .oneOf(["role", "policy", "management"])),
    .value("bind-name", "name", "The role or policy to grant. It may contain ${value.<name>}."),
  ] + readFlags

let bindingRuleCreate = Command(
  path: ["acl", "binding-rule", "create"], summary: "Create a binding rule",
  details: "-auth-method and -bind-type are required, and -bind-name for a role or policy.", flags: ruleFlags
) { invocation in
  for flag in ["auth-method", "bind-type"] where invocation.parsed.value(flag) == nil {
    throw UsageError("-\(flag) is required")
  }
  return try showRule(
    try invocation.client.put("/v1/acl/binding-rule", body: withFlags(BindingRule(), invocation)), invocation)
}

let bindingRuleUpdate = Command(
  path: ["acl", "binding-rule", "update"], arguments: "<id>", summary: "Update a binding rule",
  flags: ruleFlags + [.bool("no-merge", "Clear the description and the selector unless flags give them.")]
) { invocation in
  let path: String = try rulePath(invocation)
  guard ruleFlags.dropLast(readFlags.count).contains(where: { invocation.parsed.value($0.name) != nil }) else {
    throw UsageError("name at least one setting to update")
  }
  var rule: BindingRule = try invocation.client.get(path)
  if invocation.has("no-merge") { (rule.description, rule.selector) = ("", "") }
  return try showRule(try invocation.client.put(path, body: withFlags(rule, invocation)), invocation)
}

let bindingRuleList = Command(path: ["acl", "binding-rule", "list"], summary: "List binding rules", flags: readFlags) {
  invocation in
  guard let answer = try invocation.fetch([BindingRuleListStub].self, "/v1/acl/binding-rules") else { return 0 }
  let rows: [[String]] = answer.map {
    ["\($0.id)", $0.description, $0.authMethod]
  }
  invocation.terminal.print(
    rows.isEmpty ? "No ACL binding rules found" : Table.columns(["ID", "Description", "Auth Method"], rows))
  return 0
}

let bindingRuleInfo = Command(
  path: ["acl", "binding-rule", "info"], arguments: "<id>", summary: "Show a binding rule", flags: readFlags
) { invocation in try showRule(try invocation.client.get(try rulePath(invocation)), invocation) }

let bindingRuleDelete = Command(
  path: ["acl", "binding-rule", "delete"], arguments: "<id>", summary: "Delete a binding rule"
) { invocation in
  try invocation.client.remove(try rulePath(invocation))
  invocation.terminal.print("ACL binding rule \(try invocation.onlyArgument()) successfully deleted")
  return 0
}

private func rulePath(_ invocation: Invocation) throws -> String {
  "/v1/acl/binding-rule/\(try invocation.onlyArgument().pathEncoded)"
}

private func withFlags(_ old: BindingRule, _ invocation: Invocation) throws -> BindingRule {
  let parsed: ParsedArguments = invocation.parsed
  var rule: BindingRule = old
  rule.description = parsed.value("description") ?? old.description
  rule.authMethod = parsed.value("auth-method") ?? old.authMethod
  rule.selector = parsed.value("selector") ?? old.selector
  rule.bindType = parsed.value("bind-type") ?? old.bindType
  rule.bindName = parsed.value("bind-name") ?? (rule.bindType == "management" ? "" : old.bindName)

  // A name with a claim in it is known only at a login.
  if let name = parsed.value("bind-name"), !name.contains("${") {
    if rule.bindType == "policy" { try invocation.requirePolicy(name) }
    if rule.bindType == "role" {
      try invocation.requireExisting(
        "role", name, at: "/v1/acl/role/name/\(name.pathEncoded)", listing: "acl role list")
    }
  }
  return rule
}

private func showRule(_ answer: JSONValue, _ invocation: Invocation) throws -> Int32 {
  if try invocation.printedRaw(value: answer) { return 0 }
  let rule: BindingRule = try JSON.decode(BindingRule.self, from: JSON.encode(answer))
  invocation.terminal.print(
    Table.keyValues([
      ("ID", "\(rule.id)"), ("Description", rule.description), ("Auth Method", rule.authMethod),
      ("Selector", JSON.text(rule.selector)), ("Bind Type", rule.bindType), ("Bind Name", rule.bindName),
      ("Create Time", TimeText.absolute(nanoseconds: rule.createTime.nanoseconds)),
      ("Modify Time", TimeText.absolute(nanoseconds: rule.modifyTime.nanoseconds)),
      ("Create Index", "\(rule.createIndex)"), ("Modify Index", "\(rule.modifyIndex)"),
    ]))
  return 0
}
