public import Codec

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

  /// Makes a request.
  public init(allocationID: Identifier, taskName: String, config: JSONObject, directories: TaskDirectories) {
    self.allocationID = allocationID
    self.taskName = taskName
    self.config = config
    self.directories = directories
  }
}

extension TaskDriver {
  /// See `TaskDriver`.
  public func prepare(
    _ task: TaskPreparationRequest, progress: @escaping @Sendable (String) -> Void
  ) async throws(DriverError) {}

  /// See `TaskDriver`.
  public func cleanUp(allocation: Identifier, task: String, directories: TaskDirectories) async throws(DriverError) {}
}
