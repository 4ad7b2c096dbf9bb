import Codec
public import Model
import Scheduler
public import State

/// Host volumes of one name on several nodes each have their own data, and a job that names them takes any.
extension TaskGroup {
  /// For each volume that an allocation of this group could leave its data in, a sentence that says so.
  public func twinVolumeWarnings(in job: Job, _ state: StateReader) -> [String] {
    // Only a service's instance moves between nodes with data that it expects to find again.
    guard job.type == .service else { return [] }

    let namespace: String = job.namespace ?? "default"
    let unbound: [VolumeRequest] = volumes.values.filter { $0.type == "host" && !$0.sticky && !$0.onlyReads }

    return unbound.sorted { $0.source < $1.source }.compactMap { request in
      var copies: [String: Int] = [:]
      for (_, record) in state.hostVolumes where record.value.namespace == namespace {
        if request.names(record.value) { copies[record.value.name, default: 0] += 1 }
      }
      guard let twin = copies.filter({ $0.value > 1 }).min(by: { $0.key < $1.key }) else { return nil }

      let remedy: String = request.perAlloc ? "Delete the spare ones" : "Set sticky = true in its volume block"
      return "\(twin.value) nodes have a host volume \"\(twin.key)\", each with its own data, so an allocation of "
        + "group \"\(name)\" that moves finds other data or none. \(remedy)"
    }
  }
}
