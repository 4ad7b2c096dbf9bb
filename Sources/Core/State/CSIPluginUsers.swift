import Codec
import Model

/// What keeps a CSI plugin in use. Never empty in the state.
struct CSIPluginUsers: Sendable {
  /// Those that report it and are not down.
  var nodes: StateReader.IdentifierSet = StateReader.IdentifierSet()
  /// Those that run it and are not stopped.
  var jobs: OrderedTable<JobKey, StateReader.Nothing> = OrderedTable()
  var volumes: Int = 0
}

extension State {
  mutating func indexCSIPlugins(of id: Identifier, from old: Shared<Node>?, to new: Shared<Node>?) {
    func plugins(_ node: Shared<Node>?) -> [String] {
      guard let node, node.value.hasCSIPlugins, node.value.status != .down else { return [] }
      return Array(node.value.csiControllerPlugins.keys) + node.value.csiNodePlugins.keys
    }
    for plugin in plugins(old) { changeUsers(of: plugin) { $0.nodes.remove(id) } }
    for plugin in plugins(new) { changeUsers(of: plugin) { $0.nodes.set(id, StateReader.Nothing()) } }
  }

  mutating func indexCSIPlugins(of key: JobKey, from old: StoredJob?, to new: StoredJob?) {
    func plugins(_ job: StoredJob?) -> [String] {
      guard let job, !job.isStopped else { return [] }
      return job.spec.value.taskGroups.flatMap(\.csiPlugins).map(\.id)
    }
    for plugin in plugins(old) { changeUsers(of: plugin) { $0.jobs.remove(key) } }
    for plugin in plugins(new) { changeUsers(of: plugin) { $0.jobs.set(key, StateReader.Nothing()) } }
  }

  mutating func changeUsers(of plugin: String, _ change: (inout CSIPluginUsers) -> Void) {
    reader.csiPluginUsers.modify(Name(plugin), initial: CSIPluginUsers()) { users in
      change(&users)
      return !users.nodes.isEmpty || !users.jobs.isEmpty || users.volumes > 0
    }
  }
}
