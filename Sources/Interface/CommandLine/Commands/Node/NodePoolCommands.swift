internal import Codec
internal import Model

let nodePoolList = Command(
  path: ["node", "pool", "list"], summary: "List node pools", flags: readFlags + [filterFlag] + pageFlags
) { invocation in
  let (bytes, nextPage) = try invocation.client.page("/v1/node/pools", try invocation.page)
  guard let pools = try invocation.decode([NodePool].self, bytes) else { return 0 }
  invocation.terminal.print(Table.columns(["Name", "Description"], pools.map { [$0.name, $0.description] }))
  invocation.printNextPage(nextPage)
  return 0
}

let nodePoolInfo = Command(
  path: ["node", "pool", "info"], arguments: "<pool>", summary: "Show a node pool", flags: readFlags,
  completes: .nodePools
) { invocation in
  let bytes = try invocation.client.raw("/v1/node/pool/\(try invocation.onlyArgument().pathEncoded)")
  guard let pool = try invocation.decode(NodePool.self, bytes) else { return 0 }
  let meta = pool.meta.sorted { $0.key < $1.key }.map { (key: "Meta \($0.key)", value: $0.value) }
  let scheduler = pool.schedulerConfiguration
  let algorithm = scheduler?.schedulerAlgorithm ?? ""
  let oversubscription = scheduler?.memoryOversubscriptionEnabled.map { ("Memory Oversubscription", "\($0)") }
  invocation.terminal.print(
    Table.keyValues(
      [("Name", pool.name), ("Description", pool.description)]
        + (pool.nodeIdentityTTL == .zero ? [] : [("Node Identity TTL", "\(pool.nodeIdentityTTL)")])
        + (algorithm.isEmpty ? [] : [("Scheduler Algorithm", algorithm)]) + (oversubscription.map { [$0] } ?? [])
        + meta))
  return 0
}

let nodePoolNodes = Command(
  path: ["node", "pool", "nodes"], arguments: "<pool>", summary: "List the nodes of a pool",
  flags: readFlags + [.bool("quiet", "Print only IDs."), filterFlag, verboseFlag] + pageFlags, completes: .nodePools
) { invocation in
  let (bytes, nextPage) = try invocation.client.page(
    "/v1/node/pool/\(try invocation.onlyArgument().pathEncoded)/nodes", try invocation.page)
  guard let nodes = try invocation.decode([NodeListStub].self, bytes) else { return 0 }
  if nodes.isEmpty, invocation.has("quiet") { return 0 }
  invocation.terminal.print(nodes.isEmpty ? "No nodes" : try nodeTable(nodes, invocation))
  invocation.printNextPage(nextPage)
  return 0
}

let nodePoolJobs = Command(
  path: ["node", "pool", "jobs"], arguments: "<pool>", summary: "List the jobs of a pool",
  flags: readFlags + [filterFlag] + pageFlags, completes: .nodePools
) { invocation in
  let (bytes, nextPage) = try invocation.client.page(
    "/v1/node/pool/\(try invocation.onlyArgument().pathEncoded)/jobs", try invocation.page)
  guard let jobs = try invocation.decode([JobListStub].self, bytes) else { return 0 }
  invocation.terminal.print(
    jobs.isEmpty ? "No jobs" : jobTable(jobs, showsNamespace: invocation.settings.namespace == "*"))
  invocation.printNextPage(nextPage)
  return 0
}

let nodePoolInit = Command(
  path: ["node", "pool", "init"], arguments: "[file]", summary: "Write an example node pool specification",
  flags: [
    .value("out", "format", "Output format: hcl or json. Default: hcl.", completion: .oneOf(["hcl", "json"])),
    .bool("quiet", "Print nothing."),
  ], usesAgent: false
) { invocation in
  try invocation.expectArguments(0...1)
  let format = invocation.parsed.value("out") ?? "hcl"
  guard ["hcl", "json"].contains(format) else { throw UsageError("-out is hcl or json, not \"\(format)\"") }
  let file = invocation.arguments.first ?? "pool.nomad.\(format)"
  try LocalFile.create(
    file, format == "hcl" ? NodePoolSpecification.exampleHCL : NodePoolSpecification.exampleJSON)
  if !invocation.has("quiet") { invocation.terminal.print("Example node pool specification written to \(file)") }
  return 0
}

let nodePoolApply = Command(
  path: ["node", "pool", "apply"], arguments: "<file or - or pool>", summary: "Create or update a node pool",
  details: """
    Reads the pool from a file (see `node pool init`), or from standard input for
    "-". If no such file exists, the argument is the pool's name, and settings
    that no flag gives are left unchanged.
    """,
  flags: [
    .bool("json", "Read the file as JSON in the API's format."),
    .value("description", "text", "The pool's description, if the argument is a name."),
    .repeated("meta", "key=value", "The pool's metadata, if the argument is a name. May be repeated."),
  ], completes: .files
) { invocation in
  let argument = try invocation.onlyArgument()
  let pool: NodePool
  // A folder of that name says nothing about the pool.
  if try argument == "-" || LocalFile.exists(argument) && !LocalFile.isFolder(argument) {
    guard invocation.parsed.value("description") == nil, invocation.parsed.all("meta").isEmpty else {
      throw UsageError("-description and -meta are for a pool that is named; write them into \(argument)")
    }
    pool = try NodePoolSpecification.parse(
      try LocalFile.read(argument), name: argument == "-" ? "standard input" : argument,
      format: invocation.has("json") ? "json" : nil)
  } else {
    guard !argument.contains("."), !argument.contains("/") else {
      throw CommandFailure("There is no file \(argument), and no node pool can be called that")
    }
    pool = try named(argument, invocation)
  }
  try invocation.client.send("/v1/node/pools", body: pool)
  invocation.terminal.print("Successfully applied node pool \"\(pool.name)\"!")
  return 0
}

private func named(_ name: String, _ invocation: Invocation) throws -> NodePool {
  var pool: NodePool = try invocation.client.optional("/v1/node/pool/\(name.pathEncoded)") ?? NodePool()
  pool.name = name
  if let description = invocation.parsed.value("description") { pool.description = description }
  for text in invocation.parsed.all("meta") {
    guard let (key, value) = text.cut(atFirst: "=") else { throw UsageError("-meta takes key=value, not \"\(text)\"") }
    pool.meta[key] = value
  }
  return pool
}

let nodePoolDelete = Command(
  path: ["node", "pool", "delete"], arguments: "<pool>", summary: "Delete an unused node pool",
  completes: .nodePools
) { invocation in
  let name = try invocation.onlyArgument()
  try invocation.client.remove("/v1/node/pool/\(name.pathEncoded)")
  invocation.terminal.print("Successfully deleted node pool \"\(name)\"!")
  return 0
}
