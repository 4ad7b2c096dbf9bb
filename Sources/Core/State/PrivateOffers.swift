import Codec
public import Model

extension StoredJob {
  /// The names of its private services; none while it is stopped.
  public var offeredPrivateNames: Set<String> { isStopped ? [] : spec.value.privateNames }
}

extension StateReader {
  /// The names in a group's `uses` that no job of the namespace offers. How such a job is doing does not matter here.
  public func unofferedNames(usedBy group: TaskGroup, in namespace: String) -> [String] {
    func isOffered(_ name: String, by job: StoredJob?) -> Bool { job?.offeredPrivateNames.contains(name) == true }

    return group.uses.filter { name in
      // An instance usually leads to the job, which saves looking through the namespace.
      let instance: Identifier? = meshEndpoints[Name(PrivateName(name, in: namespace).description)]?.first { _ in true
      }?.key
      let likely: JobKey? = instance.flatMap { allocations[$0]?.value.jobKey }
      if let likely, likely.namespace == namespace, isOffered(name, by: job(likely)) { return false }
      return !jobs(inNamespace: namespace).contains { isOffered(name, by: $0) }
    }
  }
}
