internal import HTTP
internal import Server
internal import Synchronization
internal import Telemetry

/// Counts and times the requests of one route. Its series are made at the first one.
final class RouteMetrics: Sendable {
  private typealias Series = (onServer: RequestMetrics, onClient: TimerMetric?)

  private let series: Mutex<Series?> = Mutex(nil)

  /// A request counts where it is answered. One for a client also counts at the server that hands it on.
  func record(_ outcome: RequestOutcome, of route: Route, since began: Int64, _ context: APIContext) {
    if case .agent = route.place { return }
    let series: Series = series.withLock { known in
      let series: Series = known ?? Self.series(of: route)
      known = series
      return series
    }
    if !outcome.wasHandedOn { series.onClient?.record(since: began) }
    guard context.server != nil, route.place.isNode || !outcome.wasHandedOn else { return }
    series.onServer.record(since: began, hasFailed: outcome.isServerError, caller: outcome.caller)
  }

  /// How `operations` names a route: its first method, and its path without `/v1` and the names of parameters.
  static func key(of route: Route) -> String {
    let path: [String] = route.pattern.dropFirst().map { $0.hasPrefix(":") ? ":" : $0 }
    return "\(route.methods.first?.rawValue ?? "") \(path.joined(separator: "/"))"
  }

  private static func series(of route: Route) -> Series {
    let names: [String] = operations[key(of: route)]?.split(separator: " ").map(String.init) ?? []
    let onServer = RequestMetrics(
      timer: names.first.flatMap { $0 == "-" ? nil : $0 }, rate: names.dropFirst().first,
      isQuery: route.methods.first == .get || route.onlyReads)
    return (onServer, names.dropFirst(2).first.map { Metrics.timer("client." + $0) })
  }

  /// The timer of Nomad's RPC for a route, the name of its rate, and perhaps the client's timer. Other routes count only in
  /// `nomad.rpc.request`.
  static let operations: [String: String] = [
    "GET jobs": "job.list job.list", "PUT jobs": "job.register job.write",
    "GET jobs/statuses": "jobs.statuses job.list",
    "GET job/:": "job.get_job job.read", "PUT job/:": "job.register job.write",
    "DELETE job/:": "job.deregister job.write", "GET job/:/versions": "job.get_job_versions job.read",
    "GET job/:/allocations": "job.allocations job.list", "GET job/:/evaluations": "job.evaluations job.list",
    "GET job/:/deployments": "job.deployments job.list", "GET job/:/deployment": "job.latest_deployment job.read",
    "GET job/:/summary": "job_summary.get_job_summary job.read",
    "GET job/:/submission": "job.get_job_submission job.read",
    "GET job/:/services": "job.get_service_registrations job.read", "GET job/:/actions": "job.get_actions job.read",
    "PUT job/:/dispatch": "job.dispatch job.write", "PUT job/:/dispatch/payload": "job.dispatch job.write",
    "PUT job/:/evaluate": "job.evaluate job.write", "PUT job/:/plan": "job.plan job.write",
    "PUT job/:/revert": "job.revert job.write", "PUT job/:/stable": "job.stable job.write",
    "PUT job/:/scale": "job.scale job.write", "GET job/:/scale": "job.scale_status job.read",
    "PUT job/:/versions/:/tag": "job.tag_version job.write", "DELETE job/:/versions/:/tag": "job.tag_version job.write",
    "PUT job/:/periodic/force": "periodic.force periodic.write", "PUT validate/job": "job.validate job.read",

    "GET allocations": "alloc.list alloc.list", "GET allocation/:": "alloc.get_alloc alloc.read",
    "PUT allocation/:/stop": "alloc.stop alloc.write",
    "GET allocation/:/services": "alloc.get_service_registrations alloc.list",
    "GET evaluations": "eval.list eval.list", "GET evaluations/count": "eval.count eval.list",
    "DELETE evaluations": "eval.delete eval.write", "GET evaluation/:": "eval.get_eval eval.read",
    "GET evaluation/:/allocations": "eval.allocations eval.list",
    "GET deployments": "deployment.list deployment.list",
    "GET deployment/:": "deployment.get_deployment deployment.read",
    "GET deployment/allocations/:": "deployment.allocations deployment.list",
    "PUT deployment/fail/:": "deployment.fail deployment.write",
    "PUT deployment/pause/:": "deployment.pause deployment.write",
    "PUT deployment/promote/:": "deployment.promote deployment.write",
    "PUT deployment/unblock/:": "deployment.unblock deployment.write",
    "PUT deployment/allocation-health/:": "deployment.set_alloc_health deployment.write",

    "GET nodes": "client.list node.list", "GET node/:": "client.get_node node.read",
    "GET node/:/allocations": "client.get_allocs node.list", "PUT node/:/drain": "client.update_drain node.write",
    "PUT node/:/eligibility": "client.update_eligibility node.write",
    "PUT node/:/evaluate": "client.evaluate node.write",
    "PUT node/:/purge": "client.deregister node.write",
    "GET node/pools": "node_pool.list node_pool.list", "PUT node/pools": "node_pool.upsert_node_pools node_pool.write",
    "GET node/pool/:": "node_pool.get_node_pool node_pool.read",
    "PUT node/pool/:": "node_pool.upsert_node_pools node_pool.write",
    "DELETE node/pool/:": "node_pool.delete_node_pools node_pool.write",
    "GET node/pool/:/jobs": "node_pool.list_jobs node_pool.list",
    "GET node/pool/:/nodes": "node_pool.list_nodes node_pool.list",
    "GET namespaces": "namespace.list_namespace namespace.list",
    "GET namespace/:": "namespace.get_namespace namespace.read",
    "PUT namespace": "namespace.upsert_namespaces namespace.write",
    "PUT namespace/:": "namespace.upsert_namespaces namespace.write",
    "PUT namespaces": "namespace.upsert_namespaces namespace.write",
    "DELETE namespace/:": "namespace.delete_namespaces namespace.write",

    "PUT acl/bootstrap": "acl.bootstrap acl.write", "GET acl/policies": "acl.list_policies acl.list",
    "GET acl/policy/:": "acl.get_policy acl.read", "PUT acl/policy/:": "acl.upsert_policies acl.write",
    "DELETE acl/policy/:": "acl.delete_policies acl.write", "GET acl/tokens": "acl.list_tokens acl.list",
    "GET acl/token/:": "acl.get_token acl.read", "GET acl/token/self": "acl.whoami acl.read",
    "PUT acl/token": "acl.upsert_tokens acl.write", "PUT acl/token/:": "acl.upsert_tokens acl.write",
    "DELETE acl/token/:": "acl.delete_tokens acl.write", "GET acl/roles": "acl.list_roles acl.list",
    "GET acl/role/:": "acl.get_role_id acl.read", "GET acl/role/name/:": "acl.get_role_name acl.read",
    "PUT acl/role": "acl.upsert_roles acl.write", "PUT acl/role/:": "acl.upsert_roles acl.write",
    "DELETE acl/role/:": "acl.delete_roles acl.write", "PUT acl/login": "acl.login acl.write",
    "GET acl/auth-methods": "acl.list_auth_methods acl.list",
    "PUT acl/auth-method": "acl.upsert_auth_methods acl.write",
    "PUT acl/auth-method/:": "acl.upsert_auth_methods acl.write",
    "DELETE acl/auth-method/:": "acl.delete_auth_methods_by_name acl.write",
    "GET acl/binding-rules": "acl.list_binding_rules acl.list",
    "PUT acl/binding-rule": "acl.upsert_binding_rules acl.write",
    "PUT acl/binding-rule/:": "acl.upsert_binding_rules acl.write",
    "DELETE acl/binding-rule/:": "acl.delete_binding_rules acl.write",

    "GET vars": "variables.list variables.list", "GET var/:": "variables.read variables.read",
    "PUT var/:": "variables.apply.set variables.write", "DELETE var/:": "variables.apply.delete variables.write",
    "GET services": "service_registration.list service_registration.list",
    "GET service/:": "service_registration.get_service service_registration.read",
    "DELETE service/:/:": "service_registration.delete_id service_registration.write",
    "GET scaling/policies": "scaling.list_policies scaling.list",
    "GET scaling/policy/:": "scaling.get_policy scaling.read",
    "PUT search": "search.prefix_search search.list", "PUT search/fuzzy": "search.fuzzy_search search.list",
    "GET event/stream": "- event.read", "GET status/leader": "- status.read", "GET status/peers": "- status.list",

    "GET plugins": "plugin.list csi_plugin.list", "GET plugin/csi/:": "plugin.get csi_plugin.read",
    "GET volumes": "volume.list csi_volume.list", "GET volume/csi/:": "volume.get csi_volume.read",
    "PUT volume/csi/:": "volume.register csi_volume.write", "DELETE volume/csi/:": "volume.deregister csi_volume.write",
    "PUT volume/csi/:/create": "volume.create csi_volume.write",
    "DELETE volume/csi/:/delete": "volume.delete csi_volume.write",
    "DELETE volume/csi/:/detach": "volume.unpublish csi_volume.write",
    "GET volume/host/:": "host_volume.get host_volume.read",
    "PUT volume/host/create": "host_volume.create host_volume.write",
    "PUT volume/host/register": "host_volume.register host_volume.write",
    "DELETE volume/host/:": "host_volume.delete host_volume.write",

    "GET client/stats": "client.stats client_stats.read client_stats.stats",
    "GET client/gc": "client_allocations.garbage_collect_all client_allocations.write allocations.garbage_collect_all",
    "GET client/allocation/:/gc":
      "client_allocations.garbage_collect client_allocations.write allocations.garbage_collect",
    "GET client/allocation/:/stats": "client_allocations.stats client_allocations.read allocations.stats",
    "PUT client/allocation/:/restart": "client_allocations.restart client_allocations.write allocations.restart",
    "PUT client/allocation/:/signal": "client_allocations.signal client_allocations.write allocations.signal",
    "GET client/allocation/:/exec": "alloc.exec client_allocations.write allocations.exec",
    "GET client/fs/ls/:": "file_system.list file_system.list file_system.list",
    "GET client/fs/stat/:": "file_system.stat file_system.read file_system.stat",
    "GET client/fs/logs/:": "file_system.logs file_system.read file_system.logs",
    "GET client/fs/stream/:": "file_system.stream file_system.read file_system.stream",
    "GET client/fs/cat/:": "file_system.stream file_system.read file_system.stream",
    "GET client/fs/readat/:": "file_system.stream file_system.read file_system.stream",
  ]
}
