import Codec
import Model

extension State {
  mutating func apply(_ payload: NamespaceUpsert, _ changes: inout Changes) {
    copy(payload.namespaces, into: NamespaceTable.self, &changes)
  }

  mutating func apply(_ payload: NamespaceDeletion, _ changes: inout Changes) throws(StateError) {
    for name in payload.names {
      if let obstacle = reader.obstacle(toDeletingNamespace: name) { throw obstacle }
    }
    for name in payload.names { remove(Name(name), from: NamespaceTable.self, &changes) }
    for name in payload.names { removeRuns(inNamespace: name, &changes) }
  }

  mutating func apply(_ payload: NodePoolUpsert, _ changes: inout Changes) {
    for pool in payload.pools { put(pool, &changes) }
  }

  mutating func put(_ pool: NodePool, _ changes: inout Changes) {
    var pool = pool
    pool.createIndex = reader.nodePool(pool.name)?.value.createIndex ?? reader.index
    pool.modifyIndex = reader.index
    put(pool, in: NodePoolTable.self, &changes)
  }

  mutating func apply(_ payload: NodePoolDeletion, _ changes: inout Changes) throws(StateError) {
    for name in payload.names {
      if let obstacle = reader.obstacle(toDeletingNodePool: name) { throw obstacle }
    }
    for name in payload.names { remove(Name(name), from: NodePoolTable.self, &changes) }
  }

  mutating func apply(_ payload: SchedulerConfigurationUpdate, _ changes: inout Changes) throws(StateError) {
    let old = reader.schedulerConfiguration
    if let expected = payload.expectedIndex, expected != old.modifyIndex {
      throw .indexMismatch(expected: expected, found: old.modifyIndex)
    }
    var new = payload.configuration
    new.createIndex = old.createIndex
    new.modifyIndex = old.modifyIndex

    // The leader rebuilds its queue for this record. Tools that apply the same settings again and again must not cause that.
    if new != old { changes.records.append(.schedulerConfiguration) }

    if new.createIndex == 0 { new.createIndex = reader.index }
    new.modifyIndex = reader.index
    reader.schedulerConfiguration = new
    changes.tables.insert(.schedulerConfiguration)
  }

  mutating func apply(_ payload: AutopilotConfigurationUpdate) throws(StateError) {
    let old = reader.autopilotConfiguration
    if let expected = payload.expectedIndex, expected != old.modifyIndex {
      throw .indexMismatch(expected: expected, found: old.modifyIndex)
    }
    var new = payload.configuration
    new.createIndex = old.createIndex == 0 ? reader.index : old.createIndex
    new.modifyIndex = reader.index
    reader.changedAutopilotConfiguration = new
  }
}

extension StateReader {
  /// Why a namespace can't be deleted; nil if it can.
  public func obstacle(toDeletingNamespace name: String) -> StateError? {
    guard name != "default" else { return .builtIn(name) }
    guard namespace(name) != nil else { return .noSuchNamespace(name) }
    for (key, job) in jobs.from(JobKey(name, "")) {
      guard key.namespace == name else { break }
      if job.status != .dead { return .namespaceInUse(name, key) }
      if disks(ofJob: key).contains(where: isKeptIdle) {
        return .volumeInUse(
          "namespace \"\(name)\" has the sticky disks of job \"\(key.id)\"; "
            + "delete them first with `serai job stop -purge \(key.asCommandTarget)`")
      }
    }
    if let key = csiVolumes.from(CSIVolumeKey(name, "")).first(where: { _ in true })?.key,
      key.namespace == name
    {
      return .volumeInUse("namespace \"\(name)\" has CSI volumes, such as \"\(key.id)\"; deregister them first")
    }
    if let volume = hostVolumes.first(where: { $0.value.value.namespace == name })?.value.value {
      return .volumeInUse("namespace \"\(name)\" has host volumes, such as \"\(volume.name)\"; delete them first")
    }
    for (key, _) in variables.from(VariableKey(name, "")) {
      guard key.namespace == name else { break }
      return .namespaceHasVariables(name, path: key.path)
    }
    return nil
  }

  /// Why a node pool can't be deleted; nil if it can.
  public func obstacle(toDeletingNodePool name: String) -> StateError? {
    guard name != "all", name != "default" else { return .builtIn(name) }
    guard nodePool(name) != nil else { return .noSuchNodePool(name) }
    for (id, node) in nodes where node.value.nodePool == name {
      return .nodePoolHasNodes(name, id)
    }
    for (key, job) in jobs where job.spec.value.nodePool == name && job.status != .dead {
      return .nodePoolHasJobs(name, key)
    }
    return nil
  }
}
