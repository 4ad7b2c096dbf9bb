internal import Codec
internal import HTTP
internal import Model
internal import Net
internal import State

/// What a namespace's allocations have tried beyond its network policy. Nomad has no such route.
let egressRoutes: [Route] = [
  Route(
    [.get], "/v1/namespace/:name/egress", .server,
    .checked(.readJob) { request, _ in try request.require(.readJob, on: request.parameter("name")) }
  ) { request, context in
    let (state, index) = try await request.read(context, tables: .namespaces, .allocations)
    guard let namespace = state.namespace(request.parameter("name"))?.value else {
      return request.missing("Namespace not found", index: index)
    }
    return try request.json(observations(in: namespace, state), headers: request.indexHeaders(index))
  }
]

private func observations(in namespace: Namespace, _ state: StateReader) -> [EgressObservation] {
  var found: [String: (count: Int, jobs: Set<String>)] = [:]
  for (key, _) in state.allocationsByJob.from(JobKey(namespace.name, "")).prefix(while: {
    $0.key.namespace == namespace.name
  }) {
    for allocation in state.allocations(ofJob: key) {
      var tried: [String: Int] = allocation.value.condition.egress
      if namespace.egressMode == .audit, !allocation.value.isServerTerminal, let group = allocation.value.group,
        group.tasks.contains(where: { group.networkMode(of: $0) == "host" })
      {
        tried[EgressObservation.unobserved] = 1
      }
      for (destination, count) in tried {
        found[destination, default: (0, [])].count += Int(Int32(clamping: count))
        found[destination]?.jobs.insert(allocation.value.job.value.parentKey?.id ?? key.id)
      }
    }
  }
  let rules: [EgressRule] = namespace.networkPolicy?.egress.compactMap { EgressRule($0) } ?? []
  return found.sorted { $0.key < $1.key }.map { destination, seen in
    var row: EgressObservation = EgressObservation()
    (row.destination, row.count, row.jobs) = (destination, seen.count, seen.jobs.sorted())
    if let tried = EgressRule(destination) { row.isAllowed = rules.contains { $0.covers(tried) } }
    return row
  }
}
