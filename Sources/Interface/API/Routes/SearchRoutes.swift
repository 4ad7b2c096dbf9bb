internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let searchRoutes: [Route] = [
  Route([.put, .post], "/v1/search", .server, .visibleItems) { request, context in
    let body = try request.requiredBody(SearchRequest.self)
    return try search(request, body, context)
  }.measured("search.prefix_search", "search.list").reading(),
  Route([.put, .post], "/v1/search/fuzzy", .server, .visibleItems) { request, context in
    let body = try request.requiredBody(FuzzySearchRequest.self)
    return try fuzzySearch(request, body, context)
  }.measured("search.fuzzy_search", "search.list").reading(),
]

private let csiContexts: [String] = ["plugins", "volumes"]

/// Ids that begin with a prefix, at most twenty of each kind.
private func search(
  _ request: APIRequest, _ body: SearchRequest, _ context: APIContext
) throws(APIError) -> HTTPResponse {
  let state = try context.theServer().reader
  let limit = 20
  let contexts =
    [
      "jobs", "evals", "allocs", "host_volumes", "nodes", "deployment", "namespaces", "node_pools", "vars",
      "scaling_policy",
    ]
    + csiContexts
  let wanted = body.context.isEmpty || body.context == "all" ? contexts : [body.context]
  for name in wanted where !contexts.contains(name) && name != "quotas" {
    throw .badRequest("context must be one of \(contexts.joined(separator: ", ")), quotas or all, not \"\(name)\"")
  }
  var response = SearchResponse()
  for (name, request) in try SearchRights.permitted(wanted, isForAll: wanted.count > 1, request) {
    let found: [String] =
      switch name {
      case "jobs": jobIDs(body.prefix, request, state, limit: limit + 1)
      case "evals": ids(body.prefix, state.evaluations, limit: limit + 1) { request.includes($0.value.namespace) }
      case "allocs":
        ids(body.prefix, state.allocations, limit: limit + 1) { request.includes($0.value.jobKey.namespace) }
      case "host_volumes":
        ids(body.prefix, state.hostVolumes, limit: limit + 1) { request.includes($0.value.namespace) }
      case "nodes": ids(body.prefix, state.nodes, limit: limit + 1) { _ in true }
      case "deployment": ids(body.prefix, state.deployments, limit: limit + 1) { request.includes($0.value.namespace) }
      case "namespaces": namespaces(request, state).filter { $0.hasPrefix(body.prefix) }
      case "vars": variables(request, state) { $0.hasPrefix(body.prefix) }.map(\.path)
      case "scaling_policy": scalingPolicies(body.prefix, request, state)
      case "quotas": state.quotas.map(\.key.text).filter { $0.hasPrefix(body.prefix) }
      case "plugins": state.csiPlugins.map(\.key.text).filter { $0.hasPrefix(body.prefix) }
      case "volumes": csiVolumes(request, state).map(\.id).filter { $0.hasPrefix(body.prefix) }
      default: nodePools(request, state).filter { $0.hasPrefix(body.prefix) }
      }
    response.matches[name] = Array(found.prefix(limit))
    response.truncations[name] = found.count > limit
  }
  response.index = state.index
  response.knownLeader = context.knowsLeader
  return try request.json(response, headers: request.indexHeaders(state.index))
}

/// Returns the first ids with a prefix, in the order of their namespaces.
private func jobIDs(_ prefix: String, _ request: APIRequest, _ state: StateReader, limit: Int) -> [String] {
  let namespace = request.namespace
  let isForAll = namespace == "*"

  var found: [String] = []
  for (key, _) in state.jobs.from(isForAll ? JobKey("", "") : JobKey(namespace, prefix)) {
    let hasPrefix = key.id.utf8.starts(with: prefix.utf8)

    // The matches of one namespace follow each other.
    guard found.count < limit, isForAll || hasPrefix && key.namespace == namespace else { break }
    if hasPrefix, request.sees(key.namespace) { found.append(key.id) }
  }
  return found
}

private func ids<Value: Sendable>(
  _ prefix: String, _ table: OrderedTable<Identifier, Value>, limit: Int = .max, _ isIncluded: (Value) -> Bool
) -> [String] {
  let range: IdentifierPrefix? = prefix.isEmpty ? nil : IdentifierPrefix(prefix)
  guard range != nil || prefix.isEmpty else { return [] }
  var found: [String] = []
  for (id, record) in table.from(range?.lower ?? .none) {
    guard id <= range?.upper ?? id, found.count < limit else { break }
    if isIncluded(record) { found.append(id.description) }
  }
  return found
}

/// What variables there are; what is in them is nothing for a search.
private func variables(_ request: APIRequest, _ state: StateReader, where matches: (String) -> Bool) -> [VariableKey] {
  state.variables.compactMap { key, _ in
    guard matches(key.path), request.includes(key.namespace) else { return nil }
    return request.allows(.variableList, on: key.namespace, path: key.path) ? key : nil
  }
}

private func csiVolumes(_ request: APIRequest, _ state: StateReader) -> [CSIVolumeKey] {
  state.csiVolumes.map(\.key).filter { request.includes($0.namespace) }
}

private func namespaces(_ request: APIRequest, _ state: StateReader) -> [String] {
  state.namespaces.map { $0.0.text }.filter { request.caller.rights.knows(.namespace, $0) }
}

private func nodePools(_ request: APIRequest, _ state: StateReader) -> [String] {
  state.nodePools.map { $0.0.text }.filter { request.allows(.nodePoolRead, on: $0) }
}

private func scalingPolicies(_ prefix: String, _ request: APIRequest, _ state: StateReader) -> [String] {
  ids(prefix, state.scaledJobs) { request.includes($0.namespace) }
}

/// Shorter texts are in nearly every name.
private let minimumFuzzyLength = 2

/// What belongs to the fuzzy search for jobs.
private let partsOfJobs = ["groups", "services", "tasks", "commands", "classes"]

/// Objects whose name contains a text, whatever the case, at most twenty of each kind, the closest first; of those that
/// have no name, ids that begin with it.
private func fuzzySearch(
  _ request: APIRequest, _ body: FuzzySearchRequest, _ context: APIContext
) throws(APIError) -> HTTPResponse {
  let state = try context.theServer().reader
  let limit = 20
  guard body.text.count >= minimumFuzzyLength else {
    throw .badRequest("fuzzy search query must be at least \(minimumFuzzyLength) characters, not \"\(body.text)\"")
  }
  let contexts: [String] =
    ["jobs"] + partsOfJobs
    + ["nodes", "allocs", "host_volumes", "evals", "deployment", "namespaces", "node_pools", "vars", "scaling_policy"]
    + csiContexts
  let isForAll = body.context.isEmpty || body.context == "all"
  guard isForAll || contexts.contains(body.context) else {
    throw .badRequest("context must be one of \(contexts.joined(separator: ", ")) or all, not \"\(body.context)\"")
  }
  let wanted: [String] = isForAll ? contexts : body.context == "jobs" ? ["jobs"] + partsOfJobs : [body.context]
  var response = FuzzySearchResponse()
  for (name, request) in try SearchRights.permitted(wanted, isForAll: isForAll, request) {
    let found = fuzzyMatches(request, name, body.text, state)
    if found.isEmpty, name != body.context { continue }
    response.matches[name] = Array(found.prefix(limit))
    response.truncations[name] = found.count > limit
  }
  response.index = state.index
  response.knownLeader = context.knowsLeader
  return try request.json(response, headers: request.indexHeaders(state.index))
}

private func fuzzyMatches(_ request: APIRequest, _ context: String, _ text: String, _ state: StateReader)
  -> [FuzzyMatch]
{
  let needle = Array(text.lowercased().utf8)
  var found: [(place: Int, length: Int, match: FuzzyMatch)] = []
  func add(_ id: String, _ scope: @autoclosure () -> [String]) {
    guard let place = place(of: needle, in: id) else { return }
    var match = FuzzyMatch()
    match.id = id
    match.scope = scope()
    found.append((place, id.count, match))
  }
  // A name is looked at first: it rules out more rows than the caller's rights do, and at less cost.
  func add(_ id: String, in namespace: String, _ scope: @autoclosure () -> [String]) {
    if place(of: needle, in: id) != nil, request.includes(namespace) { add(id, [namespace] + scope()) }
  }

  switch context {
  case "jobs": for (key, job) in state.jobs { add(job.spec.value.name ?? key.id, in: key.namespace, [key.id]) }
  case "host_volumes":
    for (id, volume) in state.hostVolumes { add(volume.value.name, in: volume.value.namespace, [id.description]) }
  case _ where partsOfJobs.contains(context):
    for (key, job) in state.jobs {
      forEachName(of: context, in: job.spec.value.taskGroups) { name, group, task in
        add(name, in: key.namespace, [key.id, group, task].compactMap { $0 })
      }
    }
  case "nodes": for (id, node) in state.nodes { add(node.value.name, [id.description]) }
  case "allocs":
    for (id, allocation) in state.allocations {
      add(allocation.value.name, in: allocation.value.job.value.namespace ?? "default", [id.description])
    }
  case "evals": for id in ids(text, state.evaluations, { request.includes($0.value.namespace) }) { add(id, []) }
  case "deployment": for id in ids(text, state.deployments, { request.includes($0.value.namespace) }) { add(id, []) }
  case "namespaces": for name in namespaces(request, state) { add(name, []) }
  case "vars":
    let matching = variables(request, state) { place(of: needle, in: $0) != nil }
    for key in matching { add(key.path, [key.namespace, key.path]) }
  case "scaling_policy": for id in scalingPolicies(text, request, state) { add(id, []) }
  case "plugins": for (id, _) in state.csiPlugins { add(id.text, []) }
  case "volumes": for key in csiVolumes(request, state) { add(key.id, [key.namespace, key.id]) }
  default: for name in nodePools(request, state) { add(name, []) }
  }
  return found.enumerated().sorted { left, right in
    (left.element.place, left.element.length, left.offset)
      < (right.element.place, right.element.length, right.offset)
  }.map(\.element.match)
}

/// Visits the names of one of `partsOfJobs`, each with the group and task that it is in.
///
/// Groups and tasks are read by index, because a copy of one retains dozens of fields.
private func forEachName(of part: String, in groups: [TaskGroup], _ visit: (String, String?, String?) -> Void) {
  for group in groups.indices {
    let groupName: String = groups[group].name
    if part == "groups" {
      visit(groupName, nil, nil)
      continue
    }
    if part == "services" { for service in groups[group].services { visit(service.name, groupName, nil) } }

    let tasks: [JobTask] = groups[group].tasks
    for task in tasks.indices {
      switch part {
      case "tasks": visit(tasks[task].name, groupName, nil)
      case "services": for service in tasks[task].services { visit(service.name, groupName, tasks[task].name) }
      default:
        let option: JSONValue? = tasks[task].config[part == "classes" ? "class" : "command"]
        visit(option?.stringValue ?? "", groupName, tasks[task].name)
      }
    }
  }
}

/// Returns the offset in bytes at which a name contains a text, whatever the name's case.
/// - Parameter needle: in lower case.
private func place(of needle: [UInt8], in name: String) -> Int? {
  // Only a name with other letters than ASCII's needs a copy in lower case.
  let searched = name.utf8Span.isKnownASCII ? name : name.lowercased()
  let bytes = searched.utf8Span.span
  func lowered(_ byte: UInt8) -> UInt8 { (0x41...0x5A).contains(byte) ? byte | 0x20 : byte }

  for start in 0..<max(bytes.count - needle.count + 1, 0) {
    var matched = 0
    while matched < needle.count, lowered(bytes[start + matched]) == needle[matched] { matched += 1 }
    if matched == needle.count { return start }
  }
  return nil
}
