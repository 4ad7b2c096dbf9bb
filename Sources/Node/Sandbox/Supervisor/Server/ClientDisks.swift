import Isolation
import Linux

/// The agent mounts the disks of allocations and volumes. An agent that is restarted under `ip netns exec` or with systemd's
/// `PrivateMounts` does that in another mount namespace than that of the supervisor, which it finds running.
enum ClientDisks {
  /// Mounts here too those of a task's disks that only the client sees. The kernel unmounts them when the agent deletes their
  /// directories. Any other disk may be another agent's or about to be deleted, and must not fail this start.
  static func adopt(of client: ClientConnection, for task: TaskSpec) throws(SystemError) {
    guard let pid = try? client.socket.peer().pid, let theirs = try? FileStatus.of("/proc/\(pid)/ns/mnt"),
      theirs.inode != (try FileStatus.of("/proc/self/ns/mnt").inode)
    else { return }

    let table: String = try Files.readText("/proc/\(pid)/mountinfo", limit: 64 << 20)
    for mount in Proc.mounts(in: table) where isUsed(mount, by: task) && isUnmountedDisk(mount) {
      let disk: DetachedMount = try .create(type: "ext4", options: [("source", mount.source)], attributes: [])
      try disk.attach(to: try FileDescriptor.open(mount.target, [.path, .directory, .noFollow]))
    }
  }

  /// A mount point is named after its allocation or volume. Whole paths would differ where a link leads to the data directory.
  private static func isUsed(_ mount: Proc.MountInfo, by task: TaskSpec) -> Bool {
    guard mount.source.hasPrefix("/dev/loop"), let name = mount.target.pathSegments.last else { return false }

    var paths: [String?] = [
      task.sandbox.root?.layersDirectory, task.sandbox.command.taskDirectory, task.logs?.directory,
    ]
    for case .bind(let source) in task.sandbox.mounts.map(\.source) { paths.append(source) }
    return paths.contains { $0?.pathSegments.contains(name) == true }
  }

  /// The image of an `ImageDisk` lies beneath its mount point, so it is visible only where the disk is not mounted.
  private static func isUnmountedDisk(_ mount: Proc.MountInfo) -> Bool {
    let device: Substring = mount.source.dropFirst("/dev/".count)
    guard let line = try? Files.readText("/sys/block/\(device)/loop/backing_file") else { return false }

    let image: String = String(line.dropLast())
    return image.hasPrefix(mount.target + "/") && image.hasSuffix("/.disk") && Files.exists(image)
  }
}
