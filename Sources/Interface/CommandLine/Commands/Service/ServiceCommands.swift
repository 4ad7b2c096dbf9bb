internal import Codec
internal import Linux
internal import Model

let serviceList = Command(
  path: ["service", "list"], summary: "List registered services",
  flags: readFlags + [.value("name", "service", "List only the services of provider nomad with this name.")]
) { invocation in
  var bytes: [UInt8] = try invocation.client.raw("/v1/services")
  let name: String? = invocation.parsed.value("name").flatMap { $0.isEmpty ? nil : $0 }
  if let name {
    var all: [ServiceRegistrationListStub] = try JSON.decode([ServiceRegistrationListStub].self, from: bytes)
    for index in all.indices { all[index].services.removeAll { $0.serviceName != name } }
    all.removeAll { $0.services.isEmpty }
    bytes = all.isEmpty ? Array("[]".utf8) : JSON.encode(all)
  }
  guard let lists = try invocation.decode([ServiceRegistrationListStub].self, bytes) else { return 0 }
  let catalog = name == nil ? invocation.catalogServicesText : nil
  guard lists.contains(where: { !$0.services.isEmpty }) else {
    invocation.terminal.print(catalog ?? "No services found")
    return 0
  }
  let showsNamespace = invocation.settings.namespace == "*"
  let rows = lists.flatMap { list in
    list.services.map { service in
      [service.serviceName] + (showsNamespace ? [list.namespace] : []) + [tagsText(service.tags)]
    }
  }
  invocation.terminal.print(
    Table.columns(["Service Name"] + (showsNamespace ? ["Namespace"] : []) + ["Tags"], rows))
  if let catalog { invocation.terminal.print("\n" + catalog) }
  return 0
}

let serviceInfo = Command(
  path: ["service", "info"], arguments: "<service>", summary: "Show the registrations of a service",
  flags: readFlags + pageFlags + [
    filterFlag, verboseFlag, .bool("all", "Also show instances that are left out because they fail."),
  ], completes: .services
) { invocation in
  let name = try invocation.onlyArgument()
  var query = try invocation.page
  if invocation.has("all") { query["all"] = "true" }
  let (bytes, nextPage) = try invocation.client.page("/v1/service/\(name.pathEncoded)", query)
  let registrations = try JSON.decode([ServiceRegistration].self, from: bytes)
  if try invocation.printedRaw(bytes) { return 0 }
  let terminal = invocation.terminal
  // A filter or a page is about the fields and the order of provider nomad's registrations.
  let catalog = try invocation.page.isEmpty ? invocation.catalogInstancesText(name) : nil
  if registrations.isEmpty {
    terminal.print(catalog ?? "No service registrations found")
    return 0
  }
  defer { if let catalog { terminal.print("\nWith provider consul:\n" + catalog) } }
  if invocation.has("verbose") {
    let blocks = registrations.map { registration in
      Table.keyValues([
        ("ID", registration.id), ("Service Name", registration.serviceName), ("Namespace", registration.namespace),
        ("Job ID", registration.jobID), ("Alloc ID", registration.allocID.description),
        ("Node ID", registration.nodeID.description), ("Datacenter", registration.datacenter),
        ("Address", hostPort(registration.address, registration.port)), ("Tags", tagsText(registration.tags)),
      ])
    }
    terminal.print(blocks.joined(separator: "\n\n"))
    invocation.printNextPage(nextPage)
    return 0
  }
  let rows = registrations.map { registration in
    [
      registration.jobID, hostPort(registration.address, registration.port), tagsText(registration.tags),
      invocation.shown(registration.nodeID), invocation.shown(registration.allocID),
    ]
  }
  terminal.print(Table.columns(["Job ID", "Address", "Tags", "Node ID", "Alloc ID"], rows))
  invocation.printNextPage(nextPage)
  return 0
}

let serviceDelete = Command(
  path: ["service", "delete"], arguments: "<service> <id>", summary: "Delete one registration of a service",
  details: """
    Registrations normally end with their allocation. A deleted registration stays
    absent until its task restarts. `service info -verbose` shows the IDs.
    """, completes: .services
) { invocation in
  try invocation.expectArguments(2...2)
  let (name, id) = (invocation.arguments[0], invocation.arguments[1])
  try invocation.client.remove("/v1/service/\(name.pathEncoded)/\(id.pathEncoded)")
  invocation.terminal.print("Successfully deleted service registration")
  return 0
}

let allocChecks = Command(
  path: ["alloc", "checks"], arguments: "<allocation>", summary: "Show the health check results of an allocation",
  flags: readFlags + [verboseFlag], completes: .allocations
) { invocation in
  let client = invocation.client
  let allocation = try invocation.allocation(try invocation.onlyArgument(), .reading)
  let bytes = try client.raw("/v1/client/allocation/\(allocation.id)/checks")
  if try invocation.printedRaw(bytes) { return 0 }
  let checks = inOrder(try JSON.decode([String: CheckResult].self, from: bytes))
  let terminal = invocation.terminal
  terminal.print("Status of \(checks.count) Nomad Service Checks")
  for check in checks {
    var pairs: [(key: String, value: String)] = [
      ("ID", check.id), ("Name", check.check), ("Group", check.group), ("Task", taskText(check)),
      ("Service", check.service), ("Status", check.status),
    ]
    if check.statusCode > 0 { pairs.append(("StatusCode", "\(check.statusCode)")) }
    pairs += [
      ("Mode", check.mode), ("Timestamp", TimeText.absolute(nanoseconds: check.timestamp * 1_000_000_000)),
      ("Output", check.output),
    ]
    terminal.print("\n" + Table.keyValues(pairs))
  }
  return 0
}

/// The summary in `alloc status`; nothing where there are no checks, or the node does not answer.
func printChecks(_ allocation: Allocation, _ invocation: Invocation) {
  let group = allocation.job?.taskGroups.first { $0.name == allocation.taskGroup }
  let services = (group?.services ?? []) + (group?.tasks.flatMap(\.services) ?? [])
  guard allocation.clientStatus == .running, services.contains(where: { !$0.checks.isEmpty }) else { return }
  let path = "/v1/client/allocation/\(allocation.id)/checks"
  guard let found: [String: CheckResult] = try? invocation.client.get(path), !found.isEmpty else { return }
  invocation.terminal.print("\nNomad Service Checks:")
  invocation.terminal.print(
    Table.columns(
      ["Service", "Task", "Name", "Mode", "Status"],
      inOrder(found).map { [$0.service, taskText($0), $0.check, $0.mode, $0.status] }))
}

private func inOrder(_ checks: [String: CheckResult]) -> [CheckResult] {
  checks.values.sorted { ($0.service, $0.task, $0.check, $0.id) < ($1.service, $1.task, $1.check, $1.id) }
}

private func taskText(_ check: CheckResult) -> String { check.task.isEmpty ? "(group)" : check.task }

private func tagsText(_ tags: [String]) -> String { "[\(tags.joined(separator: ","))]" }
