package import Codec
internal import Lifecycle
package import Model

/// What of a task cannot be prepared beside the allocation that it replaces. A job does not declare what its tasks make for
/// each other, so this goes by what they name.
extension AllocationPlan {
  /// The job's own tasks that start before this one.
  package func tasks(before task: JobTask) -> [JobTask] {
    func rank(_ task: JobTask) -> Int {
      switch stage(of: task) {
      case .prestart, .prestartSidecar: 0
      case .main: 1
      case .poststart, .poststartSidecar: 2
      case .poststop: 3
      }
    }
    return group.tasks.filter { rank($0) < rank(task) && $0.kind.isEmpty }
  }

  /// Whether files may appear in a task's directories between its preparation and its start.
  package func getsFilesLater(_ task: JobTask) -> Bool {
    !tasks(before: task).isEmpty || group.ephemeralDisk?.keepsData == true
  }

  /// The same for one file, which another task or one of the task's templates may write too.
  package func mayGetLater(_ path: String, _ task: JobTask) -> Bool {
    let name: Substring = path.split(separator: "/").last ?? ""
    return getsFilesLater(task) || group.tasks.count > 1 && path.lowercased().contains("alloc")
      || task.templates.contains { other in
        other.sourcePath != path && [other.destPath, other.embeddedTmpl].contains { $0?.contains(name) == true }
      }
  }

  /// Whether another task may make the variable, secret or image of this name. One that starts earlier needs only credentials.
  package func mayMake(_ name: String, for task: JobTask, byCredentials: Bool = true) -> Bool {
    let earlier: [JobTask] = tasks(before: task)
    if byCredentials, earlier.contains(where: { $0.vault != nil || $0.allIdentities.contains(where: \.isExposed) }) {
      return true
    }
    return !name.isEmpty
      && group.tasks.contains { other in
        guard other.name != task.name, stage(of: other) != .poststop else { return false }
        var config: JSONObject = other.config
        config["image"] = nil
        let scripts: [String] =
          earlier.contains { $0.name == other.name } ? other.templates.compactMap(\.embeddedTmpl) : []
        return ([JSON.text(JSONValue.object(config))] + other.env.values + scripts).contains { $0.contains(name) }
      }
  }

  /// Whether a text of a task may name the address that the allocation's network will have.
  package func namesOwnAddress(_ text: String, of task: JobTask) -> Bool {
    func names(_ text: String) -> Bool {
      ["NOMAD_ALLOC_IP", "NOMAD_ALLOC_ADDR", "NOMAD_ALLOC_INTERFACE"].contains { text.contains($0) }
    }
    return names(text) || task.env.contains { names($0.value) && text.contains($0.key) }
  }

  /// Whether an artifact may come from another task of the job, or goes where an earlier one writes.
  package func isFetchedLater(_ artifact: TaskArtifact, of task: JobTask, _ interpolation: Interpolation) -> Bool {
    let source: String = interpolation(artifact.getterSource ?? "") + "/"
    if namesOwnAddress(JSON.text(artifact), of: task) { return true }
    if group.tasks.count > 1, ports.contains(where: { source.contains(":\($0.hostPort)/") }) { return true }
    for other in job.taskGroups where other.name != group.name {
      let names: [String] = (other.services + other.tasks.flatMap(\.services)).map { "/\($0.name).service." }
      if (names + other.networks.flatMap(\.reservedPorts).map { ":\($0.value)/" }).contains(where: {
        source.contains($0)
      }) {
        return true
      }
    }
    if tasks(before: task).isEmpty { return false }
    let file: String = String(source.prefix { $0 != "?" }.split(separator: "/").last ?? "")
    return (artifact.relativeDest ?? "").lowercased().contains("alloc")
      || ["/" + file, " " + file, "../" + task.name].contains { mayMake($0, for: task, byCredentials: false) }
  }

  /// How long a standby may take to get ready.
  package var preparationDeadline: Nanoseconds {
    let update: Nanoseconds = (group.update ?? job.update)?.healthyDeadline ?? .minutes(5)
    return allocation.deploymentID.isNone ? (group.migrate ?? job.migrate)?.healthyDeadline ?? update : update
  }
}
