internal import Isolation
internal import Linux

// Where overlays refuse idmapped layers, all files of `chroot_env` belong to no id of a task that has its own.
extension IsolatedTasks {
  /// Why a task would notice that; nil if it would not, or if this host maps the layers. Blocks.
  ///
  /// Nobody owns none of the host's files and sees unmapped ones as its own, so it notices only the job's files among them. Any other
  /// user loses its own files, and programs such as `ssh` refuse a configuration that is neither their user's nor root's.
  func wishForOwnersInRoot(of task: TaskStart) -> String? {
    guard let problem = settings.layerProblem else { return nil }
    guard Self.namesNobody(task.user) else { return "the files in its root would belong to nobody, because \(problem)" }
    let filled: ChrootEntry? = settings.chroot.first { $0.hasJobFiles(in: task.directories.task) }
    return filled.map { "the job's files in \($0.target) would not be its own, because \(problem)" }
  }

  static func namesNobody(_ user: String) -> Bool { ["", "nobody", "65534"].contains(user) }
}

extension ChrootEntry {
  /// Whether the job has put files at this entry's place in the task's directory. Blocks.
  func hasJobFiles(in directory: String) -> Bool {
    do throws(SystemError) {
      let root: FileDescriptor = try FileDescriptor.open(directory, [.path, .directory])
      let relative: String = target.pathSegments.joined(separator: "/")
      return try !root.open(beneath: relative, [.readOnly, .directory]).entries(limit: 1).isEmpty
    } catch {
      // No directory is there.
      return false
    }
  }
}
