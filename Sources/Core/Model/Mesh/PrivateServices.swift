// `private = true` and `uses` are a shorthand for the mesh, which `expandPrivateServices` writes out.
//
// In the namespace "shop", the private service "db" becomes the service "db.shop.private" with a sidecar, and `uses = ["db"]`
// becomes an upstream of one of the group's sidecars. The stored job keeps the shorthand, which decides when the job is
// submitted again: what an earlier expansion has added is brought in line with it.

import Codec

/// Where a group's proxy listens for the services that the group uses.
///
/// Each has a loopback address of its own, and the node leads every TCP port of that address to `port`. So a caller need not
/// know a service's port before it starts, and its own tasks can listen on the same port of all addresses.
public enum PrivateUpstreams {
  /// The first three bytes of the addresses.
  public static let network: [UInt8] = [127, 77, 0]
  /// Above the dynamic ports, and above those that the kernel chooses for outgoing connections.
  public static let port: UInt16 = 61077
  /// One for each address of `network`.
  public static let maximumCount: Int = 254
  /// The attribute of the nodes that run private services: those that take the mesh from the servers, and not from Consul.
  public static let nodeAttribute: String = "serai.private_services"

  fileprivate static func address(at index: Int) -> String {
    (network.map(Int.init) + [index + 1]).map(String.init).joined(separator: ".")
  }
}

extension Service {
  /// Whether it was added only to carry the upstreams of `uses`. It has no port, and is not in the catalog.
  public var isCallerOnly: Bool { isPrivate && PrivateName(parsing: name)?.role == .caller }

  /// The name by which `uses` refers to it, before or after the expansion; nil unless it is a private service.
  public var privateName: String? {
    isPrivate && !isCallerOnly ? (PrivateName(parsing: name)?.service ?? name).lowercased() : nil
  }
}

extension Job {
  /// The names of its private services.
  public var privateNames: Set<String> { Set(taskGroups.flatMap { $0.services.compactMap(\.privateName) }) }

  /// The names in the `uses` of its groups.
  public var usedNames: Set<String> { Set(taskGroups.flatMap(\.uses).map { $0.lowercased() }) }
}

extension TaskGroup {
  /// Whether it offers or uses a private service.
  public var hasPrivateServices: Bool { !uses.isEmpty || services.contains(where: \.isPrivate) }

  /// The loopback addresses of the names that its tasks know in the group's network: each other's, those of their private
  /// services, and above these the names in `uses`.
  public var localNames: [String: String] {
    let taskNames: [String] = tasks.filter { !$0.isBuiltInProxy }.map { $0.name.lowercased() }
    // A name with a dot could hide a host of the internet, and a lone task is often named after the host that it calls.
    let peers: [String] = taskNames.count > 1 ? taskNames.filter { !$0.contains(".") } : []

    var addresses: [String: String] = [:]
    for name in peers + services.compactMap(\.privateName) where NetworkResource.isHostname(name) {
      addresses[name] = "127.0.0.1"
    }
    for (index, name) in uses.enumerated() { addresses[name] = PrivateUpstreams.address(at: index) }
    return addresses
  }

  /// Call it on the canonical form, before the proxies' tasks and ports are added. Repeating it changes nothing.
  mutating func expandPrivateServices(in job: Job) {
    let namespace: String = job.namespace ?? "default"
    uses = Set(uses.map { $0.lowercased() }).sorted()
    services.removeAll(where: \.isCallerOnly)

    for index in services.indices where services[index].isPrivate {
      services[index].name = Job.filling(services[index].name, with: job.nameValues(in: self, nil))
      services[index].name = PrivateName(services[index].privateName ?? "", in: namespace).description
    }
    if !uses.isEmpty, !services.contains(where: \.isPrivate) {
      var caller: Service = Service()
      caller.name = PrivateName("uses", in: namespace).caller
      caller.isPrivate = true
      caller.canonicalize(job: job, group: self, task: nil)
      services.append(caller)
    }

    // One proxy carries all upstreams, so that a group which offers and uses a service needs no second one.
    let carrier: Int? = services.firstIndex(where: \.isPrivate)
    for index in services.indices where services[index].isPrivate {
      let upstreams: [ConsulUpstream] = index == carrier ? privateUpstreams(in: namespace) : []
      services[index].addSidecar(privateUpstreams: upstreams)
    }

    removeStaleProxies()
    requireNodeForPrivateServices()
    guard hasPrivateServices else { return }
    if networks.isEmpty { networks = [NetworkResource()] }
    fill(&networks[0].mode, "bridge")
  }

  private func privateUpstreams(in namespace: String) -> [ConsulUpstream] {
    uses.prefix(PrivateUpstreams.maximumCount).enumerated().map { index, name in
      var upstream: ConsulUpstream = ConsulUpstream()
      upstream.destinationName = PrivateName(name, in: namespace).description
      upstream.localBindAddress = PrivateUpstreams.address(at: index)
      upstream.localBindPort = Int(PrivateUpstreams.port)
      return upstream
    }
  }

  /// Removes the tasks and ports of private services that a job from `job inspect` no longer has.
  private mutating func removeStaleProxies() {
    let current: Set<String> = Set(services.map(\.name))
    func isStale(_ text: String, after prefix: String) -> Bool {
      let name: String = String(text.dropFirst(prefix.count))
      return text.hasPrefix(prefix) && PrivateName(parsing: name) != nil && !current.contains(name)
    }

    tasks.removeAll { isStale($0.kind, after: MeshRole.sidecar.kind(of: "")) }
    for index in networks.indices {
      networks[index].dynamicPorts.removeAll { isStale($0.label, after: MeshRole.sidecar.name(for: "")) }
    }
  }

  private mutating func requireNodeForPrivateServices() {
    var constraint: Constraint = Constraint()
    constraint.lTarget = "${attr.\(PrivateUpstreams.nodeAttribute)}"
    constraint.operand = "="
    constraint.rTarget = "true"

    if !hasPrivateServices { return constraints.removeAll { $0 == constraint } }
    if !constraints.contains(constraint) { constraints.append(constraint) }
  }
}

extension Service {
  /// Keeps what the job itself says in `connect`, such as the proxy's memory.
  fileprivate mutating func addSidecar(privateUpstreams: [ConsulUpstream]) {
    var block: ConsulConnect = connect ?? ConsulConnect()
    var sidecar: ConsulSidecarService = block.sidecarService ?? ConsulSidecarService()
    var proxy: ConsulProxy = sidecar.proxy ?? ConsulProxy()

    proxy.upstreams = proxy.upstreams.filter { PrivateName(parsing: $0.destinationName) == nil } + privateUpstreams
    sidecar.proxy = proxy
    block.sidecarService = sidecar
    connect = block
  }
}
