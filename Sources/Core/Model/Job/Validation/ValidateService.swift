import Codec

extension JobValidator {
  /// `task` is nil for services of the group.
  mutating func validateServices(_ services: [Service], in group: TaskGroup, task: JobTask?) {
    for name in repeated(services.map { "\($0.name) on port \($0.portLabel)" }) {
      fail("there are several services \(name); give each a name of its own")
    }
    for service in services where task != nil || !service.isCallerOnly {
      within("service", service.privateName ?? service.name) { $0.validateService(service, in: group, task: task) }
    }
  }

  private mutating func validateService(_ service: Service, in group: TaskGroup, task: JobTask?) {
    if service.isPrivate { validatePrivate(service, task: task) } else { validateServiceName(service.name) }
    oneOf("provider", service.provider, ["consul", "nomad"])
    oneOf("address_mode", service.addressMode, ["auto", "driver", "host", "alloc", "alloc_ipv6", "auto_advertise"])
    oneOf("on_update", service.onUpdate, ["require_healthy", "ignore_warnings", "ignore"])
    if !service.address.isEmpty && service.addressMode != "auto" {
      fail("address is for address_mode \"auto\" only; remove one of them")
    }
    validatePortLabel(service.portLabel, service.addressMode, in: group, task: task)
    if task == nil && !service.taskName.isEmpty && !group.tasks.contains(where: { $0.name == service.taskName }) {
      warn("task \"\(service.taskName)\" is not in the group and is ignored; correct the name")
    }
    if service.provider == "nomad" { validateNomadService(service, in: group) }
    for name in repeated(service.checks.map(\.name)) where !name.isEmpty {
      warn("there are several checks called \"\(name)\"; give each a name of its own")
    }
    for check in service.checks {
      within("check", check.name) { $0.validateCheck(check, of: service, in: group, task: task) }
    }
    validateConnect(of: service, in: group, task: task)
  }

  /// What the documentation gives to Consul's services alone.
  private mutating func validateNomadService(_ service: Service, in group: TaskGroup) {
    require(
      service.connect == nil,
      "provider \"nomad\" has no service mesh; remove \(service.isPrivate ? "private" : "connect") or use \"consul\"")
    forConsulAlone([("identity", service.identity != nil)])
    tolerate {
      $0.forConsulAlone([
        ("enable_tag_override", service.enableTagOverride), ("tagged_addresses", !service.taggedAddresses.isEmpty),
        ("weights", service.weights != nil), ("kind", !service.kind.isEmpty),
      ])
    }
    validateAddressMode(service.addressMode, in: group)
  }

  private mutating func validateNomadCheck(_ check: ServiceCheck, in group: TaskGroup) {
    forConsulAlone([
      ("success_before_passing", check.successBeforePassing != 0),
      ("failures_before_critical", check.failuresBeforeCritical != 0),
      ("failures_before_warning", check.failuresBeforeWarning != 0),
      ("expose", check.expose),
      ("advertise", !check.advertise.isEmpty),
    ])
    tolerate { $0.forConsulAlone([("initial_status", !["", "pending"].contains(check.initialStatus))]) }
    validateAddressMode(check.addressMode, in: group)
    if let restart = check.checkRestart, restart.limit > 0 {
      require(check.onUpdate != "ignore", "check_restart does not go with on_update \"ignore\"; remove one of them")
      require(
        check.onUpdate != "ignore_warnings" || restart.ignoreWarnings,
        "on_update \"ignore_warnings\" needs ignore_warnings = true in check_restart")
    }
    require(
      check.method.utf8.allSatisfy { (0x41...0x5A).contains($0 & 0xDF) },
      "method is \"\(check.method)\"; it must be a method of HTTP, such as \"GET\"")
    let fields = check.header.flatMap { name, values in values.map { "\(name)\($0)" } }
    require(
      !check.header.keys.contains("") && !fields.contains { $0.utf8.contains { $0 < 0x20 && $0 != 0x09 } },
      "header has a field without a name, or one with a line break; write one line for each value")
  }

  private mutating func forConsulAlone(_ options: [(name: String, isUsed: Bool)]) {
    for option in options where option.isUsed { fail("\(option.name) is for provider \"consul\" only; remove it") }
  }

  private mutating func validateAddressMode(_ mode: String, in group: TaskGroup) {
    let network = group.networks.first?.mode ?? ""
    if mode.hasPrefix("alloc"), ["", "host"].contains(network) {
      warn("address_mode \"\(mode)\" is for a group with a network of its own; the host's address is used")
    }
  }

  /// Part of it may be known only when the task runs.
  private mutating func validateServiceName(_ name: String) {
    if name.isEmpty { return fail("the service has no name; set name") }
    if name.contains("${") { return }
    if !Service.isValidName(name) {
      fail("the name must be at most 63 letters, digits and hyphens, with no hyphen at an end")
    }
  }

  private mutating func validatePortLabel(_ label: String, _ addressMode: String, in group: TaskGroup, task: JobTask?) {
    if label.isEmpty || label.contains("${") { return }
    if let number = Int(label) {
      require((0...65535).contains(number), "port is \(label); it must be a port number or the label of a port")
      return
    }
    // A driver may know labels of its own.
    if addressMode == "driver" { return }
    var labels: [String] = []
    for network in group.networks + (task?.resources?.networks ?? [])
      + group.tasks.flatMap({ $0.resources?.networks ?? [] })
    {
      labels += (network.reservedPorts + network.dynamicPorts).map(\.label)
    }
    if !labels.contains(label) {
      let known = Set(labels).sorted().map { "\"\($0)\"" }.joined(separator: ", ")
      fail(
        "there is no port \"\(label)\"" + (known.isEmpty ? "; add it to the network block" : "; the ports are \(known)")
      )
    }
  }

  private mutating func validateCheck(_ check: ServiceCheck, of service: Service, in group: TaskGroup, task: JobTask?) {
    oneOf("type", check.type, ["grpc", "http", "script", "tcp"], required: true)
    require(check.interval >= .seconds(1), "interval is \(check.interval); it must be at least 1s")
    require(check.timeout >= .seconds(1), "timeout is \(check.timeout); it must be at least 1s")
    switch check.type {
    case "http":
      require(!check.path.isEmpty, "path is missing; an http check asks for one, such as \"/\"")
      if !["", "http", "https"].contains(check.protocol.lowercased()) {
        warn("protocol is \"\(check.protocol)\", so the check always fails; use \"http\" or \"https\"")
      }
    case "script":
      require(!check.command.isEmpty, "command is missing; a script check runs one")
      require(
        task != nil || !check.taskName.isEmpty || !service.taskName.isEmpty,
        "task is missing; a script check of a group's service says in which task it runs")
    default: break
    }
    if task == nil, !check.taskName.isEmpty, !group.tasks.contains(where: { $0.name == check.taskName }) {
      fail("task \"\(check.taskName)\" is not in the group; correct the name")
    }
    if ["http", "tcp", "grpc"].contains(check.type) && check.portLabel.isEmpty && service.portLabel.isEmpty
      && !check.expose
    {
      fail("there is no port to ask; set port in the check or in the service")
    }
    if task == nil {
      // The tasks run, and the check fails.
      tolerate { $0.validatePortLabel(check.portLabel, check.addressMode, in: group, task: nil) }
    } else {
      validatePortLabel(check.portLabel, check.addressMode, in: group, task: task)
    }
    if service.provider == "nomad" { validateNomadCheck(check, in: group) }
    oneOf("initial_status", check.initialStatus, ["passing", "warning", "critical", "pending"])
    oneOf("address_mode", check.addressMode, ["alloc", "alloc_ipv6", "driver", "host"])
    oneOf("on_update", check.onUpdate, ["require_healthy", "ignore_warnings", "ignore"])
    atLeast("success_before_passing", check.successBeforePassing, 0)
    atLeast("failures_before_critical", check.failuresBeforeCritical, 0)
    atLeast("failures_before_warning", check.failuresBeforeWarning, 0)
    if let restart = check.checkRestart {
      within("check_restart") {
        $0.atLeast("limit", restart.limit, 0)
        $0.notNegative("grace", restart.grace)
      }
    }
  }
}
