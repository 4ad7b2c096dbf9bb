public import Codec
public import Net

/// What a driver needs to prepare a task's start.
public struct TaskPreparationRequest: Sendable {
  /// The allocation.
  public var allocationID: Identifier
  /// The task's name in the job.
  public var taskName: String
  /// The task's `config` block, interpolated.
  public var config: JSONObject
  /// Where its files are; they exist.
  public var directories: TaskDirectories
  /// What tags are to stand for, by the full name of the image.
  public var digests: [String: String] = [:]
  /// What tags have stood for in this job version.
  public var earlierDigests: [String: String] = [:]
  /// What they stood for before the job was stopped or scaled.
  public var repeatedDigests: [String: String] = [:]
  /// Whether a version asks the registry for every tag. Otherwise it asks only for `latest`.
  public var refreshesAllTags: Bool = false
  /// The log index of the job's version, or for a launch of its parent's. 0 for other batch jobs, which share their pulls.
  public var generation: UInt64 = 0
  /// Whether `generation` is a parent's. Its launches count as one version, however many there are.
  public var isLaunch: Bool = false
  /// Whether the job has had no earlier version. That is true of every launch.
  public var isFirstVersion: Bool = false
  /// Whether a digest that the registry has dropped is an error. Otherwise the tag is pulled.
  public var insistsOnDigest: Bool = false
  /// Where a pull may connect; nil for anywhere.
  public var dialGuard: DialGuard?
  /// Whether its namespace has strict isolation.
  public var isStrict: Bool = false

  /// Makes a request.
  public init(allocationID: Identifier, taskName: String, config: JSONObject, directories: TaskDirectories) {
    self.allocationID = allocationID
    self.taskName = taskName
    self.config = config
    self.directories = directories
  }
}

/// What a tag has led to.
public struct TaggedImage: Record {
  /// The image's full name, with its tag.
  public var name: String = ""
  /// Of its manifest or index.
  public var digest: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  init(name: String, digest: String) { (self.name, self.digest) = (name, digest) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Digest", &digest)
  }
}

extension TaskDriver {
  /// See `TaskDriver`.
  public func prepare(
    _ task: TaskPreparationRequest, progress: @escaping @Sendable (String) -> Void
  ) async throws(DriverError) -> TaggedImage? { nil }

  /// See `TaskDriver`.
  public func lookUpImage(_ config: JSONObject, guardedBy dialGuard: DialGuard?) async throws(DriverError)
    -> TaggedImage?
  { nil }

  /// See `TaskDriver`.
  public func imageArchive(_ config: JSONObject, in directories: TaskDirectories) -> String? { nil }

  /// See `TaskDriver`.
  public func checkStart(_ task: TaskStart, expecting expected: ExpectedFiles) async throws(DriverError)
    -> [MissingInput]
  { [] }

  /// See `TaskDriver`.
  public func cleanUp(allocation: Identifier, task: String, directories: TaskDirectories) async throws(DriverError) {}
}
