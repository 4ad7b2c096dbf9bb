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
      [("Name", found.name), ("Description", found.description)] + found.limits
        + found.meta.sorted { $0.key < $1.key }.map { ("Meta \($0.key)", $0.value) }))
  if !found.quota.isEmpty, let quota: QuotaSpec = try invocation.client.optional("/v1/quota/\(found.quota.pathEncoded)")
  {
    QuotaReport(quota, invocation.client).print(on: invocation)
  }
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
    flag gives are left unchanged. Restrictions that a file leaves out stay too.
    """,
  flags: [
    .bool("json", "Read the file as JSON in the API's format."),
    .value("description", "text", "The description, if the argument is a name."),
    .value("quota", "name", "The quota, if the argument is a name; empty for none."),
  ], completes: .namespaces
) { invocation in
  let argument = try invocation.onlyArgument()
  var namespace: Namespace
  // A folder of that name says nothing about the namespace.
  let isFile: Bool = try argument == "-" || LocalFile.exists(argument) && !LocalFile.isFolder(argument)
  if isFile {
    for flag in ["description", "quota"] where invocation.parsed.value(flag)?.isEmpty == false {
      throw UsageError("-\(flag) is for a namespace that is named; write it into \(argument)")
    }
    let bytes: [UInt8] = try LocalFile.read(argument)
    let file = try NamespaceSpecification.parse(
      bytes, name: argument == "-" ? "standard input" : argument,
      format: invocation.has("json") ? "json" : nil)

    let applied = file.applied(to: try invocation.client.optional("/v1/namespace/\(file.written.name.pathEncoded)"))
    namespace = applied.namespace
    if !applied.keptOptions.isEmpty {
      invocation.terminal.printError(
        "Kept what the file leaves out: \(applied.keptOptions.joined(separator: ", ")). To remove one, write it empty; "
          + "a network_policy needs default = \"allow\"")
    }
  } else {
    namespace = try invocation.client.optional("/v1/namespace/\(argument.pathEncoded)") ?? Namespace()
    namespace.name = argument
    if let description = invocation.parsed.value("description") { namespace.description = description }
    if let quota = invocation.parsed.value("quota") { namespace.quota = quota }
  }
  // The servers keep these unless they are named.
  var body: JSONObject = try JSON.decode(JSONObject.self, from: JSON.encode(namespace))
  for key in Namespace.ownFields where isFile { body[key] = body[key] ?? JSONValue.null }
  let answer: [UInt8] = try invocation.client.send("/v1/namespace/\(namespace.name.pathEncoded)", body: body)
  for warning in (try? JSON.decode([String: [String]].self, from: answer))?["Warnings"] ?? [] {
    invocation.terminal.printError("Warning: \(warning)")
  }
  invocation.terminal.print("Successfully applied namespace \"\(namespace.name)\"!")
  return 0
}

let namespaceDelete = Command(
  path: ["namespace", "delete"], arguments: "<namespace>", summary: "Delete an empty namespace",
  details: """
    Its dead jobs are purged with it, and so are their logs and run records.
    """, completes: .namespaces
) { invocation in
  let name = try invocation.onlyArgument()
  try invocation.client.remove("/v1/namespace/\(name.pathEncoded)")
  invocation.terminal.print("Successfully deleted namespace \"\(name)\"!")
  return 0
}

let namespaceEgress: Command = Command(
  path: ["namespace", "egress"], arguments: "<namespace>",
  summary: "Print the network policy that the observed traffic needs",
  details: """
    Prints the namespace's policy, with an entry for each destination that its
    allocations have tried and the policy did not name. Read it before you apply
    it: it allows whatever the tasks have tried.
    """, flags: readFlags, completes: .namespaces
) { invocation in
  let path: String = "/v1/namespace/\(try invocation.onlyArgument().pathEncoded)"
  guard let observed = try invocation.decode([EgressObservation].self, invocation.client.raw(path + "/egress")) else {
    return 0
  }
  let namespace: Namespace = try invocation.client.get(path)
  guard namespace.egressMode != .allow || !observed.isEmpty else {
    throw CommandFailure(
      "nothing is observed in namespace \"\(namespace.name)\": give it `network_policy { default = \"audit\" }`")
  }
  var lines: [String] = namespace.networkPolicy?.egress.map { "    \"\($0)\"," } ?? []
  for row in observed where !row.isAllowed {
    let jobs: String = row.jobs.prefix(5).map(\.debugDescription).joined(separator: ", ")
    let entry: String = row.destination.hasPrefix("(") ? "# further destinations," : "\"\(row.destination)\", #"
    lines.append(
      row.destination == EgressObservation.unobserved
        ? "    # Not observed, and stopped by \"deny\": \(counted(row.jobs.count, "job")) on the host's network: \(jobs)"
        : "    \(entry) \(counted(row.count, "time")) by \(jobs)")
  }
  for line in ["network_policy {", "  default = \"deny\"", "  egress = ["] + lines + ["  ]", "}"] {
    invocation.terminal.print("\(line)")
  }
  return 0
}

extension Namespace {
  /// Those that are set, for `namespace status`.
  fileprivate var limits: [(String, String)] {
    let pools: NamespaceNodePoolConfiguration? = nodePoolConfiguration
    let all: [(String, [String]?)] = [
      ("Quota", [quota]), ("Isolation", [isolation]), ("Service Names", serviceNames),
      ("Enabled Drivers", capabilities?.enabledTaskDrivers), ("Disabled Drivers", capabilities?.disabledTaskDrivers),
      ("Enabled Network Modes", capabilities?.enabledNetworkModes),
      ("Disabled Network Modes", capabilities?.disabledNetworkModes),
      ("Default Node Pool", pools.map { [$0.defaultPool] }),
      ("Allowed Node Pools", pools?.allowed.map { $0.isEmpty ? ["<none>"] : $0 }), ("Denied Node Pools", pools?.denied),
      ("Network Policy", networkPolicy.map { [$0.default] }), ("Egress", networkPolicy?.egress),
      ("Traffic Limits", trafficLimits?.settings.map { "\($0.name) = \($0.value)" }),
      ("Max Priority", maxPriority == 0 ? nil : ["\(maxPriority)"]),
      ("Preempt Other Namespaces", preemptOtherNamespaces ? ["true"] : nil),
    ]
    return all.map { ($0, $1?.joined(separator: ", ") ?? "") }.filter { !$1.isEmpty }
  }
}
