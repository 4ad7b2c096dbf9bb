import Codec

extension Job {
  /// A service's name with the variables replaced that the job alone decides, as the client will register it. Those of the
  /// node stay as they are written: a node must not choose whose identity it gets.
  /// - Parameter others: further values that the servers know.
  public func claimedName(
    of service: Service, in group: TaskGroup, _ task: JobTask?, others: [String: String] = [:]
  ) -> String {
    var values = nameValues(in: group, task).merging(others) { own, _ in own }
    for level in [meta, group.meta, task?.meta ?? [:]] {
      for (key, value) in level {
        (values["NOMAD_META_" + key], values["NOMAD_META_" + key.uppercased()]) = (value, value)
      }
    }
    return Self.filling(service.name, with: values)
  }

  /// The names of its services that the job alone decides, in lower case. Those of private services are not shared.
  /// - Parameter meshOnly: only those for which it gets a certificate of the mesh.
  public func claimedNames(meshOnly: Bool) -> Set<String> {
    var names: Set<String> = []
    for place in taskGroups.indices where !meshOnly || taskGroups[place].usesMesh {
      let group: TaskGroup = taskGroups[place]
      for task in [nil] + group.tasks.map(Optional.some) {
        for var service in task?.services ?? group.services where !meshOnly || service.meshRole != nil {
          if service.isPrivate { continue }
          for name in [service.name] + service.linkedServices {
            service.name = name
            names.insert(claimedName(of: service, in: group, task).lowercased())
          }
        }
      }
    }
    return names.filter { !$0.contains("${") }
  }

  /// The variables that name the job and its parts.
  func nameValues(in group: TaskGroup, _ task: JobTask?) -> [String: String] {
    let (job, taskName) = (name ?? id, task?.name ?? "")
    return [
      "JOB": job, "TASKGROUP": group.name, "TASK": taskName,
      "BASE": [job, group.name, task?.name].compactMap { $0 }.joined(separator: "-"), "NOMAD_JOB_NAME": job,
      "NOMAD_JOB_ID": id, "NOMAD_JOB_PARENT_ID": parentID ?? "", "NOMAD_GROUP_NAME": group.name,
      "NOMAD_TASK_NAME": taskName, "NOMAD_NAMESPACE": namespace ?? "default", "NOMAD_REGION": region ?? "global",
    ]
  }

  /// Replaces each `${name}` that has a value, up to a length that no usable name reaches.
  static func filling(_ text: String, with values: [String: String]) -> String {
    let pieces = text.split(separator: "${", omittingEmptySubsequences: false)
    var room: Int = 4 * JobLimits.longestName
    let filled = pieces.dropFirst().map { piece -> String in
      guard let (name, rest) = piece.cut(atFirst: "}"), let value = values[name], value.utf8.count <= room else {
        return "${" + piece
      }
      room -= value.utf8.count
      return value + rest
    }
    return (pieces.first ?? "") + filled.joined()
  }
}
