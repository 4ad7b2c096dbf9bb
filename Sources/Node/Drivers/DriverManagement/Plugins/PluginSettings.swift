/// What the plugins of a node need to know of their agent. The functions may block, and are not called without plugins.
public struct PluginSettings: Sendable {
  let stateDirectory: String
  let supervisorPath: String
  let cgroup: String
  let memoryDirectory: @Sendable (_ entry: String?) throws -> String
  let environment: @Sendable () -> [String: String]
  let processor: @Sendable () -> (cores: Int, megahertz: Int)

  /// - Parameters:
  ///   - stateDirectory: for the plugins' records and output.
  ///   - supervisorPath: the program that drains tasks' FIFOs.
  ///   - cgroup: the supervisor's own group. Plugins join it, so that they outlast the agent's service.
  ///   - memoryDirectory: makes a private directory on a tmpfs, for sockets and tasks' handles, and returns its path.
  ///     For an entry that exists, it is the directory where an earlier agent has put it.
  ///   - environment: the variables that plugins inherit.
  ///   - processor: the host's cores and the speed of one.
  public init(
    stateDirectory: String, supervisorPath: String, cgroup: String,
    memoryDirectory: @escaping @Sendable (_ entry: String?) throws -> String,
    environment: @escaping @Sendable () -> [String: String],
    processor: @escaping @Sendable () -> (cores: Int, megahertz: Int)
  ) {
    self.stateDirectory = stateDirectory
    self.supervisorPath = supervisorPath
    self.cgroup = cgroup
    self.memoryDirectory = memoryDirectory
    self.environment = environment
    self.processor = processor
  }
}
