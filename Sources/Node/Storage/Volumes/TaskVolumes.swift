internal import Drivers
internal import Linux
internal import Model
internal import Workload

/// The host volumes that a task mounts, with the directories of this node behind them. Pure.
struct TaskVolumes {
  let task: JobTask
  let group: TaskGroup
  /// The allocation's number, which is a part of the names of volumes with `per_alloc`.
  let index: Int
  /// The node's `host_volume` blocks by name.
  let offered: [String: HostVolumeInfo]
  /// Directories of the host that jobs may bind (`allow_host_paths`).
  var writable: [String] = []

  /// - Parameter relativeTo: what destinations without a leading "/" are below: "" for an isolated task's root.
  /// - Throws: a sentence that names the volume and what to change.
  func resolve(_ interpolation: Interpolation, relativeTo folder: String) throws(ClientError) -> [TaskVolume] {
    var result: [TaskVolume] = []
    for mount in task.volumeMounts {
      let name = interpolation(mount.volume ?? "")
      guard let request = group.volumes[name] else {
        throw ClientError(.invalid, "volume_mount of task \"\(task.name)\": the group has no volume \"\(name)\"")
      }
      if request.type == "csi" { continue }
      let source = request.source(forAllocation: index)
      guard let volume = offered[source] else {
        throw ClientError(
          .notFound,
          "volume \"\(name)\" of task \"\(task.name)\": this node has no host volume \"\(source)\" (client { host_volume \"\(source)\" { path = ... } })"
        )
      }
      let readsOnly = request.readOnly || request.accessMode == "single-node-reader-only"
      if volume.readOnly && !readsOnly {
        throw ClientError(
          .invalid,
          "volume \"\(name)\" of task \"\(task.name)\": host volume \"\(source)\" of this node is read-only: set read_only in the volume block"
        )
      }
      let place: String = try Self.target(of: mount, in: task, interpolation, relativeTo: folder)
      var taken = TaskVolume(
        source: volume.path, target: place, isReadOnly: readsOnly || mount.readOnly == true,
        propagation: try Self.propagation(of: mount, request, in: task))
      taken.trustedPrefix = Self.trustedPrefix(of: volume.path, among: offered, writable: writable)
      result.append(taken)
    }
    return result
  }

  /// Where the task sees a volume.
  static func target(
    of mount: VolumeMount, in task: JobTask, _ interpolation: Interpolation, relativeTo folder: String
  ) throws(ClientError) -> String {
    let (name, destination) = (interpolation(mount.volume ?? ""), interpolation(mount.destination ?? ""))
    let parts = destination.pathSegments.filter { $0 != "." }
    guard !parts.isEmpty, !parts.contains("..") else {
      throw ClientError(
        .invalid,
        "volume_mount \"\(name)\" of task \"\(task.name)\": destination \"\(destination)\" must be a path below the task's root, without \"..\""
      )
    }
    return (destination.isAbsolutePath ? "" : folder) + "/" + parts.joined(separator: "/")
  }

  /// A volume may lie in another one, or in a directory that jobs may bind: whoever writes there can put a link in its
  /// place, and the next task would get what that leads to.
  static func trustedPrefix(of path: String, among offered: [String: HostVolumeInfo], writable: [String]) -> String? {
    let parts = path.pathSegments
    return (offered.values.filter { !$0.readOnly }.map(\.path) + writable).map { $0.pathSegments }
      .filter { $0.count < parts.count && parts.starts(with: $0) }.min { $0.count < $1.count }
      .map { "/" + $0.joined(separator: "/") }
  }

  /// Checked here too: the job may have been stored before the rule existed, and the volume's name may be interpolated.
  static func propagation(of mount: VolumeMount, _ request: VolumeRequest, in task: JobTask) throws(ClientError)
    -> MountPropagation
  {
    guard mount.isBidirectional else { return mount.propagationMode == "host-to-task" ? .slave : .private }
    guard request.onlyReads else { return .shared }
    throw ClientError(
      .invalid,
      "volume_mount \"\(mount.volume ?? "")\" of task \"\(task.name)\": \(VolumeMount.bidirectionalNeedsWriting)")
  }
}
