import Codec
package import Model
package import State

extension Job {
  /// One sentence for each host volume that the canary of a single instance would write to beside that instance.
  ///
  /// A job that asks for `single-node-multi-writer` passes: the scheduler gives it only a dynamic volume with that capability.
  package func canaryWriterProblems(in state: StateReader) -> [String] {
    guard type == .service else { return [] }

    return taskGroups.filter(mayPlaceCanaryBesideOnlyInstance).flatMap { group in
      let shared = group.volumes.filter { name, request in
        request.writesWithoutChoosing && group.mountsWritable(name) && !request.isExclusiveEverywhere(state)
      }
      return shared.values.map(\.source).sorted().map { source in
        "group \"\(group.name)\": its canary would write to host volume \"\(source)\" beside the old version, which "
          + "corrupts a database. Remove canary, or to share the volume on purpose, set "
          + "access_mode = \"single-node-multi-writer\" in the job's volume block and in a dynamic volume's capability block"
      }
    }
  }

  private func mayPlaceCanaryBesideOnlyInstance(_ group: TaskGroup) -> Bool {
    let hasCanary = rollingUpdate(of: group)?.canary ?? 0 > 0
    let isAloneOnNode = (constraints + group.constraints).contains(where: \.separatesHosts)
    return hasCanary && group.count ?? 1 <= 1 && !isAloneOnNode
  }
}

extension TaskGroup {
  fileprivate func mountsWritable(_ volume: String) -> Bool {
    tasks.flatMap(\.volumeMounts).contains { $0.volume == volume && $0.readOnly != true }
  }
}
