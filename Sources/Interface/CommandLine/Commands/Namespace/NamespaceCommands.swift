internal import Codec
internal import Model

let namespaceList = Command(
  path: ["namespace", "list"], summary: "List namespaces", flags: readFlags
) { invocation in
  guard let found = try invocation.fetch([Namespace].self, "/v1/namespaces") else { return 0 }
  invocation.terminal.print(Table.columns(["Name", "Description"], found.map { [$0.name, $0.description] }))
  return 0
}

let namespaceStatus = Command(
  path: ["namespace", "status"], arguments: "<namespace>", summary: "Show a namespace", flags: readFlags,
  completes: .namespaces
) { invocation in
  let bytes = try invocation.client.raw("/v1/namespace/\(try invocation.onlyArgument().pathEncoded)")
  guard let found = try invocation.decode(Namespace.self, bytes) else { return 0 }
  invocation.terminal.print(
    Table.keyValues(
      [("Name", found.name), ("Description", found.description)]
        + found.meta.sorted { $0.key < $1.key }.map { ("Meta \($0.key)", $0.value) }))
  return 0
}

let namespaceInspect = Command(
  path: ["namespace", "inspect"], arguments: "<namespace>", summary: "Print a namespace as JSON",
  flags: readFlags, completes: .namespaces
) { invocation in
  let bytes = try invocation.client.raw("/v1/namespace/\(try invocation.onlyArgument().pathEncoded)")
  if try invocation.printedRaw(bytes) { return 0 }
  invocation.terminal.print(Printed(lines: JSON.text(try JSON.decode(JSONValue.self, from: bytes), pretty: true)))
  return 0
}

let namespaceApply = Command(
  path: ["namespace", "apply"], arguments: "<file or - or namespace>", summary: "Create or update a namespace",
  details: """
    Reads the namespace from an HCL file, or from standard input for "-". If no
    such file exists, the argument is the namespace's name, and settings that no
    flag gives are left unchanged.
    """,
  flags: [
    .bool("json", "Read the file as JSON in the API's format."),
    .value("description", "text", "The description, if the argument is a name."),
    .value("quota", "name", "Not supported: Serai has no quotas. Only an empty name is accepted."),
  ], completes: .namespaces
) { invocation in
  let argument = try invocation.onlyArgument()
  if let quota = invocation.parsed.value("quota"), !quota.isEmpty {
    throw UsageError("-quota is not possible: there are no quotas here, so nothing would be limited")
  }
  var namespace: Namespace
  // A folder of that name says nothing about the namespace.
  if try argument == "-" || LocalFile.exists(argument) && !LocalFile.isFolder(argument) {
    guard invocation.parsed.value("description") == nil else {
      throw UsageError("-description is for a namespace that is named; write it into \(argument)")
    }
    namespace = try NamespaceSpecification.parse(
      try LocalFile.read(argument), name: argument == "-" ? "standard input" : argument,
      format: invocation.has("json") ? "json" : nil)
  } else {
    namespace = try invocation.client.optional("/v1/namespace/\(argument.pathEncoded)") ?? Namespace()
    namespace.name = argument
    if let description = invocation.parsed.value("description") { namespace.description = description }
  }
  try invocation.client.send("/v1/namespace/\(namespace.name.pathEncoded)", body: namespace)
  invocation.terminal.print("Successfully applied namespace \"\(namespace.name)\"!")
  return 0
}

let namespaceDelete = Command(
  path: ["namespace", "delete"], arguments: "<namespace>", summary: "Delete an empty namespace", completes: .namespaces
) { invocation in
  let name = try invocation.onlyArgument()
  try invocation.client.remove("/v1/namespace/\(name.pathEncoded)")
  invocation.terminal.print("Successfully deleted namespace \"\(name)\"!")
  return 0
}
