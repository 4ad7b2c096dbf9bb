/// What an external driver is told about a task beyond what the built-in ones need.
public struct TaskDetails: Sendable {
  /// A port that the allocation holds.
  public struct Port: Sendable {
    /// Its name in the job.
    public var label: String
    /// The host's address that it is on.
    public var hostIP: String
    /// Its number on the host.
    public var number: Int
    /// Its number in the task's network; 0 for the same.
    public var to: Int

    /// A port.
    public init(label: String, hostIP: String, number: Int, to: Int) {
      (self.label, self.hostIP, self.number, self.to) = (label, hostIP, number, to)
    }
  }

  /// The task's job.
  public var job: (id: String, name: String, parentID: String, namespace: String) = ("", "", "", "")
  /// The name of its group.
  public var group: String = ""
  /// This node.
  public var node: (id: String, name: String) = ("", "")
  /// The ports that it may use.
  public var ports: [Port] = []
  /// The allocation's address in a network of its own; "" on the host's.
  public var address: String = ""
  /// Those of its variables that come from device plugins.
  public var deviceVariables: [String: String] = [:]
  /// How long it may take to end when asked, in nanoseconds.
  public var killTimeout: Int64 = 0
  /// Whether the job says which signal asks it to end; otherwise the driver chooses.
  public var namesKillSignal: Bool = false

  /// Nothing.
  public init() {}
}
