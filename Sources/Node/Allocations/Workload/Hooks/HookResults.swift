package import Codec
package import Drivers
package import Model
package import Net

/// What the hooks of an allocation pass on to later hooks and to the runner.
package struct AllocationResults {
  /// The group's `network` block, interpolated.
  package var networkBlock: NetworkResource = NetworkResource()
  /// Nil on the host's network, in mode `none`, and while it is not set up.
  package var network: OwnNetwork?
  /// The latest result of each running check.
  package var checks: [CheckResult] = []
  /// Whether a real Consul runs some of its checks.
  package var hasExternalChecks: Bool = false
  /// See `HookContext.dialGuard`.
  package var makeDialGuard: (@Sendable (DialPurpose, AllocationPlan, [OwnNetwork]) -> DialGuard?)?

  package init() {}

}

/// Why the agent connects somewhere for a job.
package enum DialPurpose: Sendable { case artifact, check, image }

/// The same of a task's hooks.
package struct TaskResults {
  /// Who owns the task's directory.
  package var owner: (uid: UInt32, gid: UInt32) = (0, 0)
  /// Nil where the task's secrets are a directory on disk.
  package var secrets: SecretsMount?
  /// The previous attempt's, if it could not be attached again; until the task runs.
  package var replacedSecrets: SecretsMount?
  /// The host stopped before the task's files had reached the disk: they may be empty or missing, and are to be made again.
  package var hasLostFiles: Bool = false
  /// The boot of the host during which the task last ran; empty if that is not recorded.
  package var lastBoot: String = ""
  /// The values of its `secret` blocks, which no event may show.
  package var secretValues: [String: String] = [:]
  /// The variables from its templates that may hold secrets, by name.
  package var secretVariables: [String: String] = [:]
  /// In a standby: some of its variables are known only at its start.
  package var lacksVariables: Bool = false
  /// In a standby: the artifacts that are fetched only at its start.
  package var laterArtifacts: [TaskArtifact] = []
  /// In a standby: what its templates will write; nil where that is not known yet.
  package var laterFiles: [TaskPlace: [UInt8]?] = [:]
  package var networkOwner: NetworkOwner = .host
  /// The task's own network while it is set up.
  package var network: OwnNetwork?

  package init() {}

}

/// Whose namespace the task is in.
package enum NetworkOwner: Equatable {
  case host
  /// The allocation's with mode `none`, which the supervisor keeps.
  case isolatedGroup
  case group
  /// Its own, with this mode.
  case task(String)

  package init(_ asked: TaskNetworkRequest.Mode, group: NetworkResource?) {
    let shared: NetworkOwner = group?.hasOwnNamespace == true ? .group : group?.mode == "none" ? .isolatedGroup : .host
    switch asked {
    case .group: self = shared
    case .groupOrBridge: self = shared == .host ? .task("bridge") : shared
    case .host: self = .host
    case .own(let mode): self = .task(mode)
    }
  }
}

extension HookContext {
  /// A task's directories, with its secrets where they are in memory.
  package func directories(of name: String) -> TaskDirectories {
    var directories: TaskDirectories = directory.task(name)
    directories.secretsMount = results(of: name).secrets
    return directories
  }

  /// What keeps the agent within the job's fences; nil if there are none.
  package func dialGuard(for purpose: DialPurpose) -> DialGuard? {
    results.makeDialGuard?(purpose, plan, Array(ownNetworks.values))
  }

  /// The namespaces that are set up, by task; the allocation's under the empty name.
  package var ownNetworks: [String: OwnNetwork] {
    var networks: [String: OwnNetwork] = [:]
    networks[""] = results.network
    for task in plan.group.tasks { networks[task.name] = results(of: task.name).network }
    return networks
  }

  /// What `${…}` stands for while a task is set up: its templates have not been rendered yet.
  package func interpolation(for task: HookTask) -> Interpolation {
    environment(of: task, templates: false).interpolation
  }

  /// Where a path of the job leads in a task's directories.
  package func place(of path: String, in task: HookTask) -> TaskPlace? {
    interpolation(for: task).path(path).flatMap { TaskPlace($0, directories(of: task.name)) }
  }

  /// What could still supply the inputs of a standby's task.
  package func suppliers(of task: HookTask) -> Suppliers {
    Suppliers(
      of: task.spec, in: plan, directories: directories(of: task.name), interpolation: interpolation(for: task),
      laterArtifacts: results(of: task.name).laterArtifacts)
  }

  /// The task's `config` block, with the variables of its templates.
  package func config(of task: HookTask) -> JSONObject {
    environment(of: task, templates: true).interpolation(task.spec.config)
  }
}
