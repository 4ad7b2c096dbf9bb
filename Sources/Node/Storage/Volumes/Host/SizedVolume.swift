internal import Linux
internal import Model
internal import Workload

/// A volume of the plugin `mkdir` with `enforce_capacity`: the directory `data` on a disk of its own. Calls block.
struct SizedVolume {
  private static let ownName: String = ".serai-disk"

  let disk: SizedDisk

  /// - Parameter path: the directory that is named for the volume's id.
  init(at path: String) { disk = SizedDisk(at: path, ownName: Self.ownName) }

  /// What tasks mount.
  var dataPath: String { disk.path + "/data" }

  /// Creates the disk unless it exists, and mounts it.
  /// - Returns: its capacity in bytes.
  func ensure(for volume: DynamicHostVolume) throws(ClientError) -> Int64 {
    let wanted: Int64 = max(Int64(volume.requestedCapacityMaxBytes), Int64(volume.requestedCapacityMinBytes))
    guard wanted > 0 else { throw ClientError(.invalid, "enforce_capacity needs a size: set capacity_max") }

    let isNew: Bool = !Files.exists(disk.path)
    do throws(SystemError) { try disk.ensure(DiskGeometry(limitBytes: UInt64(wanted))) } catch {
      // The servers drop the record of a volume that could not be created.
      if isNew { try? disk.remove() }
      throw ClientError(.system, "\(error)")
    }

    guard let usage = disk.usage() else {
      throw ClientError(
        .system,
        "the project quota of \(disk.path) is not enforced: mount its file system with prjquota, "
          + "or create a new volume and copy the data")
    }

    let capacity: Int64 = Int64(clamping: usage.limitBytes)
    guard capacity >= volume.requestedCapacityMinBytes else {
      throw ClientError(
        .invalid, "its capacity of \(capacity >> 20) MiB cannot grow: create a larger volume and copy the data")
    }
    return capacity
  }
}
