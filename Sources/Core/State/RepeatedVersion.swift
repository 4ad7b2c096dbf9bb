internal import Codec
package import Model

extension Job {
  /// Whether two canonical jobs differ only in their editions, and in what a stop, a scaling or the pinning of an image changes.
  package func repeats(_ version: Job) -> Bool { asWritten == version.asWritten }

  private var asWritten: Job {
    var job = State.withoutServersFields(inFirstEdition)
    job.stop = nil
    job.removeIgnoredIDs()
    for index in job.taskGroups.indices {
      job.taskGroups[index].count = nil
      job.taskGroups[index].pinnedImages = [:]
    }
    return job
  }
}
