internal import Linux

/// Files without a name. A task that has removed a file and holds it open goes on writing to it, and no walk over its
/// directories finds what that takes of the disk.
package struct UnlinkedFiles {
  /// The tasks that may hold some.
  private let tasks: [TaskProcesses]

  package init(tasks: [TaskProcesses]) { self.tasks = tasks }

  /// Bytes in blocks of the files that lie on one file system, each counted once.
  package func bytes(onDevice device: UInt64) -> UInt64 {
    var known = Set<UInt64>()
    var sum: UInt64 = 0
    for process in tasks.flatMap(\.all) {
      for path in TaskProcesses.descriptors(of: process) + mapped(process) {
        guard let status = try? FileStatus.of(path), status.links == 0, status.kind == .regular,
          status.device == device, known.insert(status.inode).inserted
        else { continue }
        sum += status.blocks * 512
      }
    }
    return sum
  }

  /// A mapping keeps its file, too.
  private func mapped(_ process: Int32) -> [String] {
    ((try? Files.readText("/proc/\(process)/maps")) ?? "").split(separator: "\n").filter { $0.hasSuffix(" (deleted)") }
      .compactMap { $0.split(separator: " ").first.map { "/proc/\(process)/map_files/\($0)" } }
  }
}
