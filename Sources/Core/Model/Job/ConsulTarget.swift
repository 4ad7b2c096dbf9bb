extension Consul {
  /// The cluster that a job means when it names none.
  public static let defaultCluster: String = "default"

  /// The name of the identity that a task logs in to a cluster with.
  public static func identityName(cluster: String) -> String { "consul_" + cluster }

  /// What the node attributes about a cluster begin with.
  public static func attributePrefix(of cluster: String) -> String {
    cluster == defaultCluster ? "consul." : "consul.\(cluster)."
  }
}

extension TaskGroup {
  /// The Consul cluster of a task's templates, or of a service. The innermost block that names one decides.
  /// - Parameter task: nil for a service of the group.
  public func consulCluster(of task: JobTask?, service: Service? = nil) -> String {
    [service?.cluster, task?.consul?.cluster, consul?.cluster].compactMap { $0 }
      .first { !$0.isEmpty && $0 != Consul.defaultCluster } ?? Consul.defaultCluster
  }
}

extension Job {
  /// The Consul namespace of a group or of one of its tasks; empty if the job names none.
  public func consulNamespace(of group: TaskGroup, _ task: JobTask?) -> String {
    [task?.consul?.namespace, group.consul?.namespace, consulNamespace].compactMap { $0 }.first { !$0.isEmpty } ?? ""
  }
}
