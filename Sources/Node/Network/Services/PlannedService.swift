package import Codec
internal import Lifecycle
package import Model
package import Workload

/// A service of the job with everything that this node and this allocation put into it.
package struct PlannedService: Sendable, Equatable {
  /// The job's block.
  package var source: Service = Service()
  /// For provider `consul` it has `catalog`, without the checks.
  package var offered = OfferedService()
  /// The task whose life it shares; empty for the group's.
  var follows = ""
  package var checks: [PlannedCheck] = []
  /// Why it cannot be offered: the tasks fail with this.
  var problem: String?
}

/// A health check, ready to be asked.
package struct PlannedCheck: Sendable, Equatable {
  package enum Kind: Sendable, Equatable {
    case tcp
    /// It cannot be sent, and always fails with this output.
    case invalid(String)
    case http(path: String, method: String, header: [String: [String]], body: String, isTLS: Bool, skipsVerify: Bool)
    case grpc(service: String, isTLS: Bool, skipsVerify: Bool)
    /// The program with its arguments, and the task in which it runs.
    case script(task: String, command: [String])
  }

  /// The job's block.
  package var source: ServiceCheck = ServiceCheck()
  /// Whether its service has provider `consul`, whose rules for HTTP statuses differ.
  var isConsul: Bool = false
  /// Whether its service is listed only while it passes.
  var isRouted: Bool = false
  /// The same for the same check of the same allocation, also under the next agent.
  package var id = ""
  package var name = ""
  package var service = ""
  /// The task that serves it, as users are shown it; empty for the group's.
  package var task = ""
  package var kind = Kind.tcp
  package var address = ""
  package var port = 0
  /// The network namespace from which it is asked; nil for the host's.
  var namespacePath: String?
  /// The name that a check with TLS sends as SNI and expects in the certificate; nil for the address.
  package var tlsServerName: String?
  package var interval = Nanoseconds.seconds(10)
  var timeout = Nanoseconds.seconds(2)
  /// Whether the allocation is healthy only while it passes; the documentation calls the others readiness checks.
  package var countsForHealth = true
  /// Whether a warning leaves the allocation healthy.
  var isHealthyWithWarning: Bool = false
  /// Until enough outcomes in a row say otherwise.
  var initialStatus: CheckStatus = .critical
  var successesBeforePassing: Int = 0
  var failuresBeforeCritical: Int = 0
  /// 0 for no warning on the way to critical.
  var failuresBeforeWarning: Int = 0
  /// Failures in a row after which tasks are restarted; 0 for never.
  var restartLimit = 0
  /// Failures this soon after the start don't count for that.
  var restartGrace = Nanoseconds.seconds(1)
  var restartIgnoresWarnings: Bool = false

  package init(
    source: ServiceCheck = ServiceCheck(), isConsul: Bool = false, id: String = "", name: String = "",
    service: String = ""
  ) { (self.source, self.isConsul, self.id, self.name, self.service) = (source, isConsul, id, name, service) }

  /// Whether the next agent goes on from its status, so that a restart takes no instance off a list.
  var isInherited: Bool { isConsul || isRouted }

  /// Its id in the catalog.
  var catalogID: String { "_nomad-check-" + id }
}

/// Turns the job's `service` blocks into what is offered. Pure.
package struct ServicePlanner {
  package let plan: AllocationPlan
  /// The node's own address, for ports that are numbers.
  let nodeAddress: String
  /// By task; the group's under the empty name.
  let interpolations: [String: Interpolation]
  /// The namespaces that are set up, by task; the allocation's under the empty name.
  package var networks: [String: OwnNetwork] = [:]
  /// Where the proxies of private services are listed; nil for the address of their port.
  var clusterAddress: String?

  package init(
    plan: AllocationPlan, nodeAddress: String, interpolations: [String: Interpolation],
    networks: [String: OwnNetwork] = [:]
  ) {
    (self.plan, self.nodeAddress, self.interpolations, self.networks) = (plan, nodeAddress, interpolations, networks)
  }

  /// None before the allocation's network is set up, because addresses and variables depend on it.
  package var services: [PlannedService] {
    if plan.group.networks.first?.hasOwnNamespace == true && networks[""] == nil { return [] }
    return plan.group.services.filter { !$0.isCallerOnly }.map { planned($0, of: nil) }
      + plan.group.tasks.flatMap { task in task.services.map { planned($0, of: task) } }
  }

  package func planned(_ service: Service, of task: JobTask?) -> PlannedService {
    let text = interpolation(of: task)
    let isCanary = plan.allocation.deploymentStatus?.canary == true
    var planned = PlannedService(source: service)
    planned.follows = task?.name ?? plan.group.tasks.first { $0.name == service.taskName }?.name ?? ""
    planned.offered.name = text(service.name)
    planned.offered.task = task?.name ?? ""
    planned.offered.portLabel = text(service.portLabel)
    planned.offered.tags = text(isCanary && !service.canaryTags.isEmpty ? service.canaryTags : service.tags)
    let meta = isCanary && !service.canaryMeta.isEmpty ? service.canaryMeta : service.meta
    planned.offered.meta = Dictionary(meta.map { (text($0.key), text($0.value)) }, uniquingKeysWith: min)
    if service.isConsul { planned.offered.catalog = details(of: service, text) }
    // Consul takes names that are no DNS labels, such as a job's name with an underscore.
    if service.isConsul ? planned.offered.name.isEmpty : !Service.isValidName(planned.offered.name) {
      planned.problem =
        "service \"\(service.name)\" would be called \"\(planned.offered.name)\": a name has at most 63 letters, digits "
        + "and hyphens, with no hyphen at an end"
      return planned
    }
    if ([service.addressMode] + service.checks.map(\.addressMode)).contains("alloc_ipv6"),
      network(for: "alloc_ipv6", task)?.status.addressIPv6 == ""
    {
      planned.problem =
        "service \"\(planned.offered.name)\": address_mode is \"alloc_ipv6\", but the allocation has no IPv6 address: "
        + "set bridge_network_subnet_ipv6 on the client, or use \"alloc\""
      return planned
    }
    let isAdvertised: Bool =
      ["", "auto"].contains(service.addressMode) && task.flatMap { networks[$0.name] }?.isAdvertised == true
    let serviceMode: String = service.isPrivate ? "alloc" : isAdvertised ? "driver" : service.addressMode
    guard let place = place(of: planned.offered.portLabel, serviceMode, address: text(service.address), task)
    else {
      planned.problem = "service \"\(planned.offered.name)\": the group has no port \"\(planned.offered.portLabel)\""
      return planned
    }
    (planned.offered.address, planned.offered.port) = place
    for (number, check) in service.checks.enumerated() {
      let label = text(check.portLabel.isEmpty ? service.portLabel : check.portLabel)
      // The service's own address holds for a check that does not choose another.
      let address = check.addressMode.isEmpty ? text(service.address) : ""
      // A check goes through the host's port by default. A number is not mapped, so it is where the service is.
      let mode = check.addressMode.isEmpty && Int(label) != nil ? serviceMode : check.addressMode
      let place = self.place(of: label, mode, address: address, task) ?? (address: "", port: 0)
      var result = self.planned(check, number, of: planned, service, at: place, task, text)
      // A private port is closed to the host too, so its check comes from where the proxy's calls come from.
      if service.isPrivate, Int(label) != nil {
        result.address = networks[""]?.address ?? ""
        result.namespacePath = networks[""]?.namespacePath ?? ""
      }
      if place.port == 0, check.type != "script" { result.kind = .invalid("there is no port \"\(label)\" to check") }
      planned.checks.append(result)
    }
    planned.problem = text.budget.problem.map { "service \"\(planned.offered.name)\": \($0)" }
    return planned
  }

  private func details(of service: Service, _ text: Interpolation) -> CatalogDetails {
    var details = CatalogDetails()
    if let weights = service.weights {
      (details.passingWeight, details.warningWeight) = (max(weights.passing, 1), max(weights.warning, 1))
    }
    details.taggedAddresses = service.taggedAddresses.mapValues { text($0) }
    details.enableTagOverride = service.enableTagOverride
    return details
  }

  private func planned(
    _ check: ServiceCheck, _ number: Int, of planned: PlannedService, _ service: Service,
    at place: (address: String, port: Int), _ task: JobTask?, _ text: Interpolation
  ) -> PlannedCheck {
    var result = PlannedCheck(source: check, isConsul: service.isConsul)
    (result.service, result.isRouted) = (planned.offered.name, planned.offered.isRouted)
    result.name = check.name.isEmpty ? "service: \"\(planned.offered.name)\" check" : text(check.name)
    result.task = planned.offered.task
    result.id = Self.id(
      planned.offered.id(allocation: plan.allocation.id, group: plan.group.name), result.name, String(number))
    (result.address, result.port) = place
    result.interval = max(check.interval, .seconds(1))
    result.timeout = max(check.timeout, .milliseconds(1))
    let scheme = check.protocol.lowercased()
    if check.type == "http", !["", "http", "https"].contains(scheme) {
      result.kind = .invalid("unsupported protocol \"\(check.protocol)\"")
    } else if check.type == "http" {
      let path = text(check.path)
      // Without its slash a path that a variable holds would go on with the address.
      result.kind = .http(
        path: path.hasPrefix("/") ? path : "/" + path, method: check.method.isEmpty ? "GET" : check.method.uppercased(),
        header: check.header.mapValues { text($0) }, body: text(check.body), isTLS: scheme == "https",
        skipsVerify: check.tlsSkipVerify)
    } else if check.type == "grpc" {
      result.kind = .grpc(service: text(check.grpcService), isTLS: check.grpcUseTLS, skipsVerify: check.tlsSkipVerify)
    } else if check.type == "script" {
      let name = task?.name ?? (check.taskName.isEmpty ? service.taskName : check.taskName)
      let own = interpolation(of: plan.group.tasks.first { $0.name == name })
      result.kind = .script(task: name, command: own([check.command] + check.args))
    }
    let serverName = text(check.tlsServerName)
    result.tlsServerName = serverName.isEmpty ? nil : serverName
    if service.isConsul { result.initialStatus = CheckStatus(rawValue: check.initialStatus) ?? .critical }
    result.successesBeforePassing = check.successBeforePassing
    result.failuresBeforeCritical = check.failuresBeforeCritical
    result.failuresBeforeWarning = check.failuresBeforeWarning
    // A task that is to end by itself has no say in how the allocation does.
    let ends = plan.group.tasks.first { $0.name == planned.follows }.map { task in
      ![.main, .prestartSidecar, .poststartSidecar].contains(plan.stage(of: task))
    }
    let onUpdate = check.onUpdate.isEmpty ? service.onUpdate : check.onUpdate
    result.countsForHealth = onUpdate != "ignore" && ends != true
    result.isHealthyWithWarning = onUpdate == "ignore_warnings"
    result.restartIgnoresWarnings = check.checkRestart?.ignoreWarnings ?? false
    result.restartLimit = check.checkRestart?.limit ?? 0
    result.restartGrace = check.checkRestart?.grace ?? .seconds(1)
    return result
  }

  /// The task's values, and the names that the documentation gives to service names besides.
  package func interpolation(of task: JobTask?) -> Interpolation {
    var text = interpolations[task?.name ?? ""] ?? Interpolation(values: [:])
    let job = plan.job.name ?? plan.job.id
    let own = [
      "JOB": job, "TASKGROUP": plan.group.name, "TASK": task?.name ?? "",
      "BASE": [job, plan.group.name, task?.name].compactMap { $0 }.joined(separator: "-"),
    ]
    text.merge(own) { known, _ in known }
    return text
  }

  /// The namespace whose address an address mode means; nil for the host's address.
  private func network(for mode: String, _ task: JobTask?) -> OwnNetwork? {
    let (group, own) = (networks[""], task.flatMap { networks[$0.name] })
    let network = mode == "driver" ? own ?? group : mode.hasPrefix("alloc") ? group ?? own : nil
    return network?.address.isEmpty == false ? network : nil
  }

  /// Where a port is reached. In the modes `auto` and `host`, and without a namespace: a label on its host address, a number
  /// on the node's. In the others: the container port on the namespace's address.
  /// - Parameter address: instead of the one found; empty for none.
  private func place(
    of label: String, _ mode: String, address: String, _ task: JobTask?
  ) -> (address: String, port: Int)? {
    let network = network(for: mode, task)
    func chosen(_ onHost: String) -> String {
      if !address.isEmpty { return address }
      if let network { return mode == "alloc_ipv6" ? network.status.addressIPv6 : network.address }
      return onHost.isEmpty ? nodeAddress : onHost
    }
    if label.isEmpty { return (chosen(""), 0) }
    if let port = plan.ports(visibleTo: task).first(where: { $0.label == label }) {
      return (chosen(port.hostIP), network?.containerPort(of: port) ?? port.hostPort)
    }
    guard let number = Int(label), (0...65535).contains(number) else { return nil }
    return (chosen(""), number)
  }

  /// 32 hexadecimal digits that tell the checks of an allocation apart.
  private static func id(_ parts: String...) -> String {
    let bytes = Array(parts.joined(separator: "\0").utf8)
    return [UInt64(0), 1].map { seed in
      var hasher = XXHash64(seed: seed)
      hasher.update(bytes)
      let digits = String(hasher.value, radix: 16)
      return String(repeating: "0", count: 16 - digits.count) + digits
    }.joined()
  }
}
