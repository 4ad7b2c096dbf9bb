public import Isolation
public import Linux

/// What a supervisor has written down about its tasks, for a caller that must not start or disturb one.
public enum RecordedTasks {
  /// Each task's sandbox, by its id. Blocks.
  ///
  /// - Throws: if a record is there but cannot be read, so that no task is overlooked.
  public static func sandboxes(in runtimeDirectory: String) throws(SystemError) -> [String: Sandbox] {
    let runtime: RuntimeDirectory = .init(path: runtimeDirectory)
    var sandboxes: [String: Sandbox] = [:]

    for id in try runtime.taskIDs() {
      do throws(SystemError) {
        let bytes: [UInt8] = try Files.read(runtime.task(id).path + "/record")
        sandboxes[id] = (try? TaskRecord(decoding: bytes))?.spec.sandbox
      } catch {
        if error.errno != .noSuchFile { throw error }
      }
    }
    return sandboxes
  }
}
