internal import Linux
package import Model

/// What the environment of a task is made from: plain values, so that the rules can be tested without a job.
package struct TaskEnvironmentInput: Sendable {
  /// A port of the allocation.
  package struct Port: Sendable, Equatable {
    package var label: String
    /// The address of the host that the port is on.
    package var hostIP: String
    package var hostPort: Int
    /// The port inside the allocation's own network; 0 when it is the host's port.
    package var to: Int
    /// The allocation's own address; "" when the allocation is on the host's network.
    package var allocationIP: String
    /// The interface that has that address.
    var allocationInterface: String = ""

    /// The port that the task listens on.
    package var containerPort: Int { to > 0 ? to : hostPort }

    package init(label: String, hostIP: String, hostPort: Int, to: Int = 0, allocationIP: String = "") {
      self.label = label
      self.hostIP = hostIP
      self.hostPort = hostPort
      self.to = to
      self.allocationIP = allocationIP
    }
  }

  package var allocationID = ""
  var allocationName = ""
  var allocationIndex = 0
  package var taskName = ""
  var groupName = ""
  package var jobID = ""
  var jobName = ""
  var jobParentID = ""
  package var datacenter = ""
  package var region = ""
  package var namespace = ""
  package var cpuMHz = 0
  /// Cores that no other task may use, written like `0-2,7`; empty for a task that shares.
  var cpuCores = ""
  package var memoryMB = 0
  /// 0 when the task has no higher limit than `memoryMB`.
  package var memoryMaxMB = 0
  var parentCgroup = ""
  /// Directories as the task sees them.
  package var allocationDirectory = "/alloc"
  package var taskDirectory = "/local"
  package var secretsDirectory = "/secrets"
  package var ports: [Port] = []
  /// See `AllocationPlan.portsOfTasks`. A label of `ports` wins over one of these.
  var portsOfTasks: [Port] = []
  /// A container's `port_map`, whose labels need not be those of `ports`.
  package var portMap: [String: Int] = [:]
  /// The `NOMAD_GANG_*` variables.
  var gang: [String: String] = [:]
  /// Whether the task is in a gang, and on the host's network.
  var meetsGangOnHost: Bool = false
  /// Whether the driver adds an image's variables, and `imageDefaults` below them.
  package var hasImageVariables: Bool = false
  /// Counted from 1; nil without a `checkpoint` block.
  var attempt: Int?
  /// Those of all the group's sidecars.
  package var upstreams: [ConsulUpstream] = []
  /// The job's, group's and task's meta, the more specific winning.
  package var meta: [String: String] = [:]
  /// The task's `env` block, not yet interpolated.
  package var user: [String: String] = [:]
  /// What the task has before anything of Nomad's: `PATH` of an isolated task, the host's environment of a raw one.
  package var base: [String: String] = [:]
  /// The values of the `secret` blocks, by `secret.<name>.<key>`.
  package var secrets: [String: String] = [:]

  /// An input without values.
  init() {}
}

/// The variables a task is started with.
package struct TaskEnvironment: Sendable {
  /// By name.
  package var variables: [String: String]
  /// Further variables of a container, for the names that neither `variables` nor its image sets.
  package var imageDefaults: [String: String] = [:]
  /// Replaces `${…}` in the task's configuration with these variables and the node's values.
  package var interpolation: Interpolation

  /// Builds the `NOMAD_*` variables (names and meanings: Nomad's "runtime environment" documentation), then the task's
  /// own, interpolated with the node's values and with those variables.
  /// - Parameter node: values by full name, as `NodeValues` makes them.
  package init(_ input: TaskEnvironmentInput, node nodeValues: [String: String]) {
    let budget: InterpolationBudget = InterpolationBudget()
    var own: [String: String] = input.gang
    own.reserveCapacity(40)
    own["NOMAD_ATTEMPT"] = input.attempt.map(String.init)
    for (name, value) in Self.fixed(input) { own[name] = value }
    for port in input.portsOfTasks { Self.add(port, to: &own) }
    for (label, port) in input.portMap { own[Self.cleaned("NOMAD_PORT_" + label)] = String(port) }
    for port in input.ports { Self.add(port, to: &own) }
    // Whoever dispatches a job chooses its meta, so meta can't name the job's `env` or the host's variables.
    func meta(given values: [String: String]) -> [String: String] {
      Self.meta(input.meta, Interpolation(values: values, node: nodeValues, budget: budget))
    }
    let withMeta: [String: String] = own.merging(meta(given: own)) { _, meta in meta }
    own.merge(meta(given: withMeta)) { _, meta in meta }
    if !input.upstreams.isEmpty {
      let text = Interpolation(values: own, node: nodeValues, budget: budget)
      for upstream in input.upstreams { Self.add(upstream, text, to: &own) }
    }
    var all = own.merging(input.base) { variable, _ in variable }
    if input.meetsGangOnHost, let interface = nodeValues["attr.unique.network.interface"] {
      let defaults = Self.gangDefaults(interface: interface)
      if input.hasImageVariables {
        imageDefaults = defaults
      } else {
        all.merge(defaults) { inherited, _ in inherited }
      }
    }
    // Nor can meta name a secret.
    let node = nodeValues.merging(input.secrets) { _, secret in secret }
    let first = Interpolation(values: all, node: node, budget: budget)
    // A name such as `my-var` is passed as written, and also as `my_var`, which a shell can read.
    let named = input.user.sorted { $0.key < $1.key }.map { (name: first($0.key), value: first($0.value)) }
    for (name, value) in named where !name.isEmpty { all[Self.cleaned(name)] = value }
    for (name, value) in named where JobTask.isVariableName(name) { all[name] = value }
    variables = all
    interpolation = Interpolation(values: all, node: node, budget: budget)
  }

  /// The same with more variables, which stand above those of the same name.
  package func adding(_ more: [String: String]) -> TaskEnvironment {
    var result = self
    result.variables.merge(more) { _, new in new }
    result.interpolation.merge(more) { _, new in new }
    return result
  }

  /// `NAME=value`, sorted by name: the form that execve(2) takes.
  package var block: [String] { Self.block(variables) }

  package static func block(_ variables: [String: String]) -> [String] {
    variables.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
  }

  /// Left alone, NCCL offers its peers the bridge, whose address is the same on every node. Gloo offers the address of the
  /// host's name, which is often a loopback address. Without the "=", NCCL would take the name as a prefix.
  private static func gangDefaults(interface: String) -> [String: String] {
    ["NCCL_SOCKET_IFNAME": "=" + interface, "GLOO_SOCKET_IFNAME": interface]
  }

  /// The `NOMAD_META_*` variables: each key as it is written, and in upper case unless another key is written so.
  private static func meta(_ meta: [String: String], _ interpolation: Interpolation) -> [String: String] {
    let pairs = meta.sorted { $0.key < $1.key }.map { (key: $0.key, value: interpolation($0.value)) }
    var variables: [String: String] = [:]
    for (key, value) in pairs { variables[cleaned("NOMAD_META_" + key.uppercased())] = value }
    for (key, value) in pairs { variables[cleaned("NOMAD_META_" + key)] = value }
    return variables
  }

  private static func fixed(_ input: TaskEnvironmentInput) -> [(String, String)] {
    var fixed: [(String, String)] = [
      ("NOMAD_ALLOC_DIR", input.allocationDirectory),
      ("NOMAD_TASK_DIR", input.taskDirectory),
      ("NOMAD_SECRETS_DIR", input.secretsDirectory),
      ("NOMAD_UNIX_ADDR", "unix://\(input.secretsDirectory)/api.sock"),
      ("NOMAD_ALLOC_ID", input.allocationID),
      ("NOMAD_SHORT_ALLOC_ID", String(input.allocationID.prefix(8))),
      ("NOMAD_ALLOC_NAME", input.allocationName),
      ("NOMAD_ALLOC_INDEX", String(input.allocationIndex)),
      ("NOMAD_TASK_NAME", input.taskName),
      ("NOMAD_GROUP_NAME", input.groupName),
      ("NOMAD_JOB_ID", input.jobID),
      ("NOMAD_JOB_NAME", input.jobName),
      ("NOMAD_DC", input.datacenter),
      ("NOMAD_REGION", input.region),
      ("NOMAD_NAMESPACE", input.namespace),
      ("NOMAD_CPU_CORES", input.cpuCores),
    ]
    let optional = [
      ("NOMAD_JOB_PARENT_ID", input.jobParentID),
      ("NOMAD_PARENT_CGROUP", input.parentCgroup),
      ("NOMAD_CPU_LIMIT", input.cpuMHz > 0 ? String(input.cpuMHz) : ""),
      ("NOMAD_MEMORY_LIMIT", input.memoryMB > 0 ? String(input.memoryMB) : ""),
      ("NOMAD_MEMORY_MAX_LIMIT", input.memoryMaxMB > 0 ? String(input.memoryMaxMB) : ""),
    ]
    fixed += optional.filter { !$0.1.isEmpty }
    return fixed
  }

  private static func add(_ port: TaskEnvironmentInput.Port, to all: inout [String: String]) {
    // At the end of a name a label may begin with a digit.
    let label: String = String(cleaned("_" + port.label).dropFirst())
    let inside = port.containerPort
    let insideIP = port.allocationIP.isEmpty ? port.hostIP : port.allocationIP
    all["NOMAD_IP_" + label] = port.hostIP
    all["NOMAD_PORT_" + label] = String(inside)
    all["NOMAD_ADDR_" + label] = hostPort(port.hostIP, port.hostPort)
    all["NOMAD_HOST_IP_" + label] = port.hostIP
    all["NOMAD_HOST_PORT_" + label] = String(port.hostPort)
    all["NOMAD_HOST_ADDR_" + label] = hostPort(port.hostIP, port.hostPort)
    all["NOMAD_ALLOC_IP_" + label] = insideIP
    all["NOMAD_ALLOC_PORT_" + label] = String(inside)
    all["NOMAD_ALLOC_ADDR_" + label] = hostPort(insideIP, inside)
    if !port.allocationInterface.isEmpty { all["NOMAD_ALLOC_INTERFACE_" + label] = port.allocationInterface }
  }

  /// Under the service's name as it is written, which templates can read, and under one that a shell can.
  private static func add(_ upstream: ConsulUpstream, _ text: Interpolation, to all: inout [String: String]) {
    guard upstream.localBindSocketPath.isEmpty else { return }
    let (service, bound) = (text(upstream.destinationName), text(upstream.localBindAddress))
    let address = ["", "0.0.0.0", "::"].contains(bound) ? "127.0.0.1" : bound
    for name in [service, cleaned(service)] where JobTask.isVariableName(name) {
      all["NOMAD_UPSTREAM_IP_" + name] = address
      all["NOMAD_UPSTREAM_PORT_" + name] = String(upstream.localBindPort)
      all["NOMAD_UPSTREAM_ADDR_" + name] = hostPort(address, upstream.localBindPort)
    }
  }

  /// `name` as the name of an environment variable.
  package static func cleaned(_ name: String) -> String { JobTask.variableName(name) }

  /// The index in an allocation's name, 3 of `job.group[3]`; 0 for a name without one.
  package static func index(ofAllocationNamed name: String) -> Int {
    guard name.last == "]", let open = name.lastIndex(of: "[") else { return 0 }
    return Int(name[name.index(after: open)...].dropLast()) ?? 0
  }
}
