import Codec

/// The `NOMAD_*` variables that the tasks of a group can have.
private struct RuntimeVariables {
  private static let fixed: Set<String> = [
    "ALLOC_DIR", "TASK_DIR", "SECRETS_DIR", "UNIX_ADDR", "ALLOC_ID", "SHORT_ALLOC_ID", "ALLOC_NAME", "ALLOC_INDEX",
    "TASK_NAME",
    "GROUP_NAME", "JOB_ID", "JOB_NAME", "JOB_PARENT_ID", "DC", "REGION", "NAMESPACE", "PARENT_CGROUP", "CPU_CORES",
    "CPU_LIMIT", "MEMORY_LIMIT", "MEMORY_MAX_LIMIT",
  ]
  private static let perPort: [String] = [
    "IP", "PORT", "ADDR", "HOST_IP", "HOST_PORT", "HOST_ADDR", "ALLOC_IP", "ALLOC_PORT", "ALLOC_ADDR",
    "ALLOC_INTERFACE",
  ]

  /// Without the prefix `NOMAD_`.
  private var names: Set<String> = Self.fixed
  /// The name of some upstream is interpolated, so only the node knows the names of its variables.
  private var hasOpenUpstream: Bool = false

  init(job: Job) {
    add(meta: job.meta.keys)
    if job.usesCheckpoints { names.insert("ATTEMPT") }
    if job.isAllAtOnce {
      names.formUnion(["ID", "RANK", "SIZE", "IPS", "LEADER_IP"].map { "GANG_" + $0 })
      for port in job.taskGroups.flatMap(\.networks).flatMap({ $0.reservedPorts + $0.dynamicPorts }) {
        names.formUnion(["ADDRS", "LEADER_PORT"].map { JobTask.variableName("GANG_\($0)_\(port.label)") })
      }
    }
    add(meta: (job.parameterizedJob?.metaRequired ?? []) + (job.parameterizedJob?.metaOptional ?? []))
  }

  mutating func add(meta keys: some Sequence<String>) {
    for key in keys {
      names.formUnion([key, key.uppercased()].map { JobTask.variableName("META_" + $0) })
    }
  }

  mutating func add(networks: [NetworkResource], prefix: String = "") {
    for port in networks.flatMap({ $0.reservedPorts + $0.dynamicPorts }) {
      names.formUnion(Self.perPort.map { JobTask.variableName("\($0)_\(prefix)\(port.label)") })
    }
  }

  mutating func add(upstreams: [ConsulUpstream]) {
    if upstreams.contains(where: { $0.destinationName.contains("${") }) { hasOpenUpstream = true }
    for name in upstreams.flatMap({ [$0.destinationName, JobTask.variableName($0.destinationName)] }) {
      names.formUnion(["IP", "PORT", "ADDR"].map { "UPSTREAM_\($0)_\(name)" })
    }
  }

  /// The names of the `${NOMAD_…}` references in `texts` that are not among these variables, sorted.
  func unknown(in texts: [String]) -> [String] {
    let prefix = Array("{NOMAD_".utf8)
    var found: Set<String> = []
    for text in texts {
      for part in text.utf8.split(separator: UInt8(ascii: "$"), omittingEmptySubsequences: false).dropFirst() {
        guard part.starts(with: prefix), let end = part.firstIndex(of: UInt8(ascii: "}")) else { continue }
        let bytes = part[..<end].dropFirst(prefix.count)
        // Anything but a name is a shell's own expansion, such as ${NOMAD_X:-default}.
        guard !bytes.contains(where: { ":#%/^,+=?[".utf8.contains($0) }) else { continue }
        let name = String(decoding: bytes, as: UTF8.self)
        if hasOpenUpstream, name.hasPrefix("UPSTREAM_") { continue }
        if !names.contains(name), !names.contains(JobTask.variableName(name)) { found.insert("NOMAD_" + name) }
      }
    }
    return found.sorted()
  }
}

extension JobTask {
  /// `name` as the name of an environment variable: `_` replaces a leading digit, and every byte but letters, digits and `.`.
  public static func variableName(_ name: String) -> String {
    let bytes = name.utf8.enumerated().map { position, byte -> UInt8 in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "."): byte
      case UInt8(ascii: "0")...UInt8(ascii: "9") where position > 0: byte
      default: UInt8(ascii: "_")
      }
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// Whether execve(2) can pass a variable of this name.
  public static func isVariableName(_ name: String) -> Bool {
    !name.isEmpty && !name.utf8.contains { $0 == 0 || $0 == UInt8(ascii: "=") }
  }
}

extension RuntimeVariables {
  fileprivate func adding(_ group: TaskGroup) -> RuntimeVariables {
    var variables = self
    variables.add(meta: group.meta.keys)
    variables.add(upstreams: group.services.flatMap(\.upstreams))
    variables.add(networks: group.networks + group.tasks.flatMap { $0.resources?.networks ?? [] })
    for task in group.tasks { variables.add(networks: task.resources?.networks ?? [], prefix: task.name + "_") }
    return variables
  }

  fileprivate func adding(_ task: JobTask) -> RuntimeVariables {
    var variables = self
    variables.add(meta: task.meta.keys)
    return variables
  }

  /// The references in `texts` that nothing in `task` can define.
  fileprivate func undefined(in texts: [String], of task: JobTask) -> [String] {
    // The names that such a template defines are known only on the node.
    let hasOpenTemplate = task.templates.contains {
      $0.envvars == true && ($0.sourcePath?.isEmpty == false || $0.embeddedTmpl?.contains("range") == true)
    }
    if hasOpenTemplate { return [] }

    func mayBeDefined(_ name: String) -> Bool {
      JobValidator.defines(task, name) || name.hasPrefix("NOMAD_ENVOY_")
        || (task.config["port_map"] != nil && name.hasPrefix("NOMAD_PORT_"))
    }
    return unknown(in: texts).filter { !mayBeDefined($0) }
  }
}

extension JobValidator {
  /// Refuses each `${NOMAD_…}` that can never have a value. The task would take the reference itself for its setting.
  mutating func rejectUndefinedVariables() {
    let ofJob = RuntimeVariables(job: job)
    for group in job.taskGroups {
      let ofGroup = ofJob.adding(group)
      within("group", group.name) { validator in
        // A group's service may name a task, and so use that task's meta.
        var ofServices = ofGroup
        for task in group.tasks { ofServices.add(meta: task.meta.keys) }
        validator.reject(ofServices.unknown(in: group.services.flatMap(Self.texts(of:))), usedBy: "a service")

        for task in group.tasks {
          validator.within("task", task.name) { $0.rejectUndefined(ofGroup.adding(task), in: task) }
        }
      }
    }
  }

  private mutating func rejectUndefined(_ variables: RuntimeVariables, in task: JobTask) {
    for (key, value) in task.env.sorted(by: { $0.key < $1.key }) {
      // `NOMAD_TOKEN = "${NOMAD_TOKEN}"` does not give itself a value.
      var rest = task
      rest.env[key] = nil
      within("env") { $0.reject(variables.undefined(in: [value], of: rest), usedBy: key) }
    }
    let words: [String] = Self.configTexts(of: task).filter { !Self.mayBeScript($0) }
    reject(variables.undefined(in: words, of: task), usedBy: "config")
    reject(variables.undefined(in: Self.texts(of: task), of: task), usedBy: "the task")
  }

  private mutating func reject(_ names: [String], usedBy user: String) {
    for name in names {
      fail("\(user) uses ${\(name)}, which never has a value here; check the name, the port label or meta key")
    }
  }

  /// A shell may give a value to a variable in its script.
  private static func mayBeScript(_ text: String) -> Bool { text.contains(where: \.isWhitespace) }

  /// Warns of each unknown `${NOMAD_…}` that may yet get a value: in a script, or in `meta` that several tasks share.
  mutating func warnOfUnknownVariables() {
    let ofJob = RuntimeVariables(job: job)
    warn(of: ofJob.unknown(in: Array(job.meta.values)).filter { !Self.mayBeAPort($0) })
    for group in job.taskGroups {
      let ofGroup = ofJob.adding(group)
      within("group", group.name) { validator in
        validator.warn(of: ofGroup.unknown(in: Array(group.meta.values)))
        for task in group.tasks {
          let scripts: [String] = Self.configTexts(of: task).filter(Self.mayBeScript)
          let unknown = ofGroup.adding(task).undefined(in: scripts, of: task)
          validator.within("task", task.name) { $0.warn(of: unknown) }
        }
      }
    }
  }

  private mutating func warn(of names: [String]) {
    for name in names {
      fail("${\(name)} is not a variable here and is left as it is written; check the name, the port label or meta key")
    }
  }

  /// The job's own `meta` is interpolated in each group, with that group's ports.
  private static func mayBeAPort(_ name: String) -> Bool {
    name.split(separator: "_").contains { ["IP", "PORT", "ADDR"].contains($0) }
  }

  fileprivate static func defines(_ task: JobTask, _ name: String) -> Bool {
    task.env[name] != nil || (name.hasPrefix("NOMAD_TOKEN") && task.allIdentities.contains(where: \.env))
      || task.templates.contains { $0.envvars == true && ($0.embeddedTmpl ?? "").contains(name) }
  }

  /// The texts of a task in which `${…}` is replaced, apart from `env` and `config`.
  private static func texts(of task: JobTask) -> [String] {
    var all: [String] = [task.user]
    all += task.meta.values
    all += task.services.flatMap(texts(of:))
    all += task.volumeMounts.compactMap(\.destination)
    for template in task.templates { all += [template.sourcePath ?? "", template.destPath ?? ""] }
    for artifact in task.artifacts {
      all += [artifact.getterSource ?? "", artifact.relativeDest ?? ""]
      all += artifact.getterOptions.values
      all += artifact.getterHeaders.values
    }
    return all
  }

  private static func configTexts(of task: JobTask) -> [String] {
    var all: [String] = []
    var pending: [JSONValue] = [.object(task.config)]
    while let value = pending.popLast() {
      switch value {
      case .string(let text): all.append(text)
      case .array(let elements): pending += elements
      case .object(let object): for (_, member) in object.members { pending.append(member) }
      default: break
      }
    }
    return all
  }

  private static func texts(of service: Service) -> [String] {
    var all: [String] = [service.name, service.portLabel, service.address]
    all += service.tags + service.canaryTags
    all += service.meta.values
    all += service.canaryMeta.values
    for check in service.checks {
      all += [check.name, check.path, check.body, check.portLabel]
      all += check.header.values.joined()
    }
    return all
  }
}
