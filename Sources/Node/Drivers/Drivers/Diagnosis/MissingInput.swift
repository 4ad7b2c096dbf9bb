/// Something that a task's start needs, and that is not there or not usable now.
public struct MissingInput: Equatable, Sendable {
  /// The whole sentence: what is wrong, and what to do.
  public var problem: String
  /// The places of the host at which a file would mend it. What an image lacks has none.
  public var hostPaths: [String]
  /// Whether it is looked for in a directory that other tasks can mount too, and not in the host's root.
  public var isInMount: Bool
  /// Whether it is looked for in one of `ExpectedFiles.volumes`.
  public var isInVolume: Bool = false
  /// Whether it is the task's program or something that this needs.
  public var isOfProgram: Bool = false
  /// Whether another PATH could mend it.
  public var dependsOnPath: Bool = false

  /// Makes a finding.
  public init(_ problem: String, hostPaths: [String] = [], isInMount: Bool = false) {
    self.problem = problem
    self.hostPaths = hostPaths
    self.isInMount = isInMount
  }
}

/// What a task will have at its start beyond what is there while it is prepared.
public struct ExpectedFiles: Sendable {
  /// What its templates will write, by the host's path; nil where the content is not known yet.
  public var files: [String: [UInt8]?] = [:]
  /// Where in the task its group's volumes will be mounted.
  public var volumes: [String] = []

  /// Nothing.
  public init() {}
}
