// The tasks and ports that the servers add to a job for its `connect` blocks and private services.

import Codec

extension Job {
  /// Adds a task for each sidecar and gateway, their ports, and the paths and ports of checks with `expose`. Call it on the
  /// canonical form. Repeating it changes nothing, and what is wrong with the blocks is left for `validate()`.
  public mutating func addMeshTasks() {
    for index in taskGroups.indices {
      var group = taskGroups[index]
      group.expandPrivateServices(in: self)
      for place in group.services.indices { group.addMeshParts(ofService: place, in: self) }
      taskGroups[index] = group
    }
  }
}

extension TaskGroup {
  fileprivate mutating func addMeshParts(ofService index: Int, in job: Job) {
    var service = services[index]
    guard let role = service.meshRole else { return }
    // The name becomes part of a task's and a port's. What a launch or another region changes stays a variable.
    let values = job.nameValues(in: self, nil).filter { !["NOMAD_REGION", "NOMAD_JOB_PARENT_ID"].contains($0.key) }
    service.name = Job.filling(service.name, with: values)
    switch role {
    case .native:
      if service.taskName.isEmpty, tasks.count == 1 { service.taskName = tasks[0].name }
      if let task = tasks.firstIndex(where: { $0.name == service.taskName }) {
        fill(&tasks[task].kind, role.kind(of: service.name))
      }
    case .sidecar:
      if let label = service.meshPortLabel { addPort(label) }
      edit(&service.connect) { edit(&$0.sidecarService) { edit(&$0.proxy) { $0.fillStoredForm() } } }
      for check in service.checks.indices { expose(check: check, of: &service) }
    case .terminating:
      if service.portLabel.isEmpty {
        service.portLabel = role.name(for: service.name)
        addPort(service.portLabel)
      }
    case .ingress: break
    }
    let isBridged = networks.first?.hasOwnNamespace == true
    edit(&service.connect) { edit(&$0.gateway) { $0.fillProxy(isBridged: isBridged) } }
    edit(&service.connect) { edit(&$0.sidecarTask) { edit(&$0.resources) { $0.fillWithZeros() } } }
    services[index] = service
    if role.isProxy { addProxy(for: service, as: role, in: job) }
  }

  /// Adds a dynamic port that has the same number inside the allocation, unless the group has one with this label.
  private mutating func addPort(_ label: String) {
    guard !networks.isEmpty, port(label) == nil else { return }
    var port = Port()
    (port.label, port.to, port.hostNetwork) = (label, -1, "default")
    networks[0].dynamicPorts.append(port)
  }

  /// The group's port with this label.
  func port(_ label: String) -> Port? {
    networks.lazy.flatMap { $0.reservedPorts + $0.dynamicPorts }.first { $0.label == label }
  }

  /// The port that a sidecar's program listens on; nil if the scheduler chooses it.
  func fixedLocalPort(of service: Service) -> Int? {
    let port = port(service.portLabel)
    return [Int(service.portLabel), port?.to, port?.value, service.connect?.sidecarService?.proxy?.localServicePort]
      .compactMap { $0 }.first { $0 > 0 }
  }

  private mutating func expose(check index: Int, of service: inout Service) {
    let check = service.checks[index]
    guard check.expose, ["http", "grpc"].contains(check.type), let localPort = fixedLocalPort(of: service) else {
      return
    }
    // The program itself listens on that port, so the check needs no proxy.
    if let port = port(check.portLabel), (port.to > 0 ? port.to : port.value) == localPort { return }
    var path = ConsulExposePath()
    (path.path, path.protocol) = (check.path.cut(atFirst: "?")?.before ?? check.path, check.protocol)
    if check.type == "grpc" { (path.path, path.protocol) = ("/grpc.health.v1.Health/Check", "http2") }
    (path.localPathPort, path.listenerPort) = (localPort, check.portLabel)
    if path.listenerPort.isEmpty {
      var hasher = XXHash64()
      hasher.update(Array("\(check.name)\0\(check.type)\0\(check.path)\0\(check.method)".utf8))
      // The highest bit keeps the leading zeros.
      path.listenerPort = "svc_\(service.name)_ck_\(String(hasher.value | 1 << 63, radix: 16).suffix(6))"
      service.checks[index].portLabel = path.listenerPort
      addPort(path.listenerPort)
    }
    var proxy = service.connect?.sidecarService?.proxy ?? ConsulProxy()
    fill(&proxy.expose, ConsulExposeConfig())
    edit(&proxy.expose) { if !$0.paths.contains(path) { $0.paths.append(path) } }
    service.connect?.sidecarService?.proxy = proxy
  }

  private mutating func addProxy(for service: Service, as role: MeshRole, in job: Job) {
    let kind = role.kind(of: service.name)
    let index = tasks.firstIndex { $0.kind == kind }
    var task = index.map { tasks[$0] } ?? JobTask(proxyOf: service.name, as: role)
    // A job that Nomad has stored has a task for Envoy.
    if task.config["image"]?.stringValue?.hasPrefix("${meta.connect.") == true {
      (task.driver, task.config) = (MeshTask.driver, JSONObject())
      task.constraints.removeAll { $0.lTarget.hasPrefix("${attr.consul.") }
    }
    if let changes = service.connect?.sidecarTask { task.apply(changes) }
    task.canonicalize(in: job, self)
    if let index { return tasks[index] = task }
    if service.connect?.sidecarTask?.name.isEmpty != false {
      while tasks.contains(where: { $0.name == task.name }) { task.name += "-proxy" }
    }
    tasks.append(task)
  }
}

extension JobTask {
  fileprivate init(proxyOf service: String, as role: MeshRole) {
    self.init()
    (name, kind, driver) = (role.name(for: service), role.kind(of: service), MeshTask.driver)
    var (resources, logs) = (Resources(), LogConfig())
    (resources.cpu, resources.memoryMB) = (100, 64)
    (logs.maxFiles, logs.maxFileSizeMB) = (2, 2)
    (self.resources, logConfig) = (resources, logs)
    if role == .sidecar {
      var lifecycle = TaskLifecycle()
      (lifecycle.hook, lifecycle.sidecar) = ("prestart", true)
      self.lifecycle = lifecycle
    } else {
      // Callers learn in this time that the gateway is leaving.
      shutdownDelay = .seconds(1)
    }
  }

  fileprivate mutating func apply(_ changes: SidecarTask) {
    if !changes.name.isEmpty { name = changes.name }
    if !changes.user.isEmpty { user = changes.user }
    if !changes.killSignal.isEmpty { killSignal = changes.killSignal }
    if !changes.volumeMounts.isEmpty { volumeMounts = changes.volumeMounts }
    if !changes.identities.isEmpty { identities = changes.identities }
    env.merge(changes.env) { _, changed in changed }
    meta.merge(changes.meta) { _, changed in changed }
    resources = changes.resources ?? resources
    logConfig = changes.logConfig ?? logConfig
    killTimeout = changes.killTimeout ?? killTimeout
    shutdownDelay = changes.shutdownDelay ?? shutdownDelay
    guard changes.bringsOwnProxy else { return }
    (driver, config) = (changes.driver.isEmpty ? "docker" : changes.driver, changes.config)
    guard SidecarTask.containerDrivers.contains(driver) else { return }
    if config["image"] == nil || config["image"]?.stringValue?.hasPrefix("${meta.connect.") == true {
      config["image"] = "docker.io/envoyproxy/envoy:v1.25.1"
    }
    if config["args"] == nil {
      config["args"] = ["-c", "${NOMAD_SECRETS_DIR}/envoy_bootstrap.json", "-l", "info", "--disable-hot-restart"]
    }
  }
}

extension SidecarTask {
  fileprivate static let containerDrivers: [String] = ["docker", "podman"]

  /// Whether it names a program to run in the place of Serai's proxy. A block that only says how Envoy's container is run,
  /// or which release of it, does not.
  public var bringsOwnProxy: Bool {
    if driver == MeshTask.driver { return false }
    let image = config["image"]?.stringValue ?? "envoy"
    return !(driver.isEmpty || Self.containerDrivers.contains(driver))
      || ["command", "entrypoint", "args"].contains { config[$0] != nil }
      || !(image.contains("envoy") || image.hasPrefix("${meta.connect."))
  }
}

extension ConsulProxy {
  /// Moves paths out of the fields that older API clients send, and gives each upstream the block that Nomad shows.
  fileprivate mutating func fillStoredForm() {
    let paths = [expose, exposeConfig].compactMap { $0 }.flatMap { $0.paths + $0.path }
    if !paths.isEmpty {
      var merged = ConsulExposeConfig()
      for path in paths where !merged.paths.contains(path) { merged.paths.append(path) }
      expose = merged
    }
    exposeConfig = nil
    for index in upstreams.indices { fill(&upstreams[index].meshGateway, ConsulMeshGateway()) }
  }
}

extension ConsulGateway {
  /// In a network of its own, a gateway listens on every address, because the host's are not there.
  fileprivate mutating func fillProxy(isBridged: Bool) {
    var proxy = proxy ?? ConsulGatewayProxy()
    fill(&proxy.connectTimeout, .seconds(5))
    if isBridged, proxy.envoyGatewayBindAddresses.isEmpty {
      let ports = ingress?.listeners.flatMap { listener in listener.services.map { ($0.name, listener.port) } }
      for (name, port) in ports ?? [("default", -1)] {
        var address = ConsulGatewayBindAddress()
        (address.address, address.port) = ("0.0.0.0", port)
        proxy.envoyGatewayBindAddresses[name] = address
      }
      (proxy.envoyGatewayNoDefaultBind, proxy.envoyGatewayBindTaggedAddresses) = (true, false)
    }
    self.proxy = proxy
  }
}
