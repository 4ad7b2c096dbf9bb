internal import Codec
internal import Images
internal import Isolation
internal import Linux
internal import Model

/// The part of `DriverAdmission` for `docker` and `podman`.
enum ContainerAdmission {
  static let known: KnownValues = KnownValues(standIns: [
    "command": "program", "entrypoint": "program", "host_path": "/dev/device", "image": "image",
    "network_mode": "network", "source": "source", "target": "/target",
  ])

  /// - Returns: the warnings.
  static func rehearse(_ task: JobTask, in group: TaskGroup) throws(DriverError) -> [String] {
    // Servers refuse those by themselves.
    guard ContainerOptions.refusals(of: task.config, driver: task.driver).isEmpty else { return [] }
    let settings: ContainerSettings = .allowingEverything(driver: task.driver)
    let config: ContainerConfig = try ContainerConfig(known(task.config), settings)
    do throws(ImageError) { _ = try config.image.source() } catch { throw DriverError(.configuration, error.message) }
    if let problem = problem(ofNetwork: config.network, task, in: group) { throw DriverError(.configuration, problem) }
    for name in task.user.split(separator: ":") { try DriverAdmission.check(account: name, of: "user") }
    for name in config.security.groups { try DriverAdmission.check(account: name, of: "group_add") }
    var start: TaskStart = DriverAdmission.start(of: task)
    if config.security.usesGVisor, let asked = GVisorRuntime.unsupportedRequests(of: task, volumes: start.volumes).first
    {
      throw DriverError(.configuration, GVisorRuntime.refusal(of: asked))
    }
    if config.network.mode != .host { start.network.namespacePath = "/network" }
    var image: ImageConfiguration = ImageConfiguration()
    image.command = ["program"]
    var sandbox: Sandbox = try ContainerSandbox(
      task: start, config: config, settings: settings, image: image, layers: []
    )
    .make().sandbox
    // The node leaves out the devices that every task has, and lists directories.
    sandbox.devices = config.devices.filter { $0.source != $0.target && ![$0.source, $0.target].contains("/dev") }
    try DriverAdmission.check(sandbox)
    let paths: [String] = sandbox.mounts.flatMap { mount in
      if case .bind(let source) = mount.source { [source, mount.target] } else { [mount.target] }
    }
    let unmapped: [String] = unknown(config.network.portMap.keys.sorted(), config.network, task, in: group).map {
      "port_map.\($0) maps nothing: no network block has a port \"\($0)\""
    }
    return config.mounts.compactMap(\.note) + unmapped + missingGPU(of: task, config)
      + (paths.first(where: \.isDaemonSocket).map { [advice(about: $0)] } ?? [])
  }

  private static func missingGPU(of task: JobTask, _ config: ContainerConfig) -> [String] {
    let names: [String] = task.resources?.devices.map(\.name) ?? []
    guard config.security.runtime == "nvidia", !names.contains(where: { $0 == "gpu" || $0.hasPrefix("nvidia/") })
    else { return [] }
    return [
      "runtime = \"nvidia\" reserves no GPU, so the task starts without one unless its node's nvidia plugin has lend_gpus = "
        + "true: add resources { device \"nvidia/gpu\" {} }"
    ]
  }

  private static func advice(about socket: String) -> String {
    "it mounts \(socket), but containers run without a daemon, so no such socket knows of them. For routing use the service "
      + "catalog (Traefik's nomad or consulCatalog provider, or a template); for logs a client's log_sink or the files in "
      + "alloc/logs; for metrics /v1/metrics?format=prometheus"
  }

  private static func problem(ofNetwork request: TaskNetworkRequest, _ task: JobTask, in group: TaskGroup) -> String? {
    var names: NetworkResource = NetworkResource()
    var dns: DNSConfig = DNSConfig()
    (dns.servers, dns.searches, dns.options) = (request.dnsServers, request.dnsSearches, request.dnsOptions)
    (names.hostname, names.dns) = (request.hostname, dns)
    if let problem = names.problemsWithNames.first { return problem }
    for entry in request.extraHosts where TaskNetworkRequest.line(ofExtraHost: entry, gateway: "192.0.2.1") == nil {
      return TaskNetworkRequest.problem(ofExtraHost: entry)
    }
    return unknown(request.ports, request, task, in: group).first.map(TaskNetworkRequest.problem(ofUnknownPort:))
  }

  /// Those of `wanted` that no port of the group is labelled with.
  private static func unknown(_ wanted: [String], _ request: TaskNetworkRequest, _ task: JobTask, in group: TaskGroup)
    -> [String]
  {
    // Only a network of the task's own maps the ports that it names.
    let hasOwnNetwork: Bool = if case .own = request.mode { true } else { group.needsOwnBridge(task) }
    guard hasOwnNetwork, task.config["network_mode"]?.stringValue?.isInterpolated != true else { return [] }
    let networks: [NetworkResource] = group.networks + group.tasks.flatMap { $0.resources?.networks ?? [] }
    let labels: [String] = networks.flatMap { $0.reservedPorts + $0.dynamicPorts }.map(\.label)
    return wanted.filter { !labels.contains($0) }
  }
}

extension String {
  /// Whether this is the path of Docker's or Podman's socket.
  var isDaemonSocket: Bool { hasSuffix("docker.sock") || hasSuffix("podman.sock") }
}
