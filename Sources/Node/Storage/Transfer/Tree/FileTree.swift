internal import Codec
internal import FileTrees
package import Linux

/// The files of a disk or a volume. Whatever takes one blocks, and so belongs inside `transferring`.
package struct FileTree: Sendable {
  let root: OpenFile
  /// The directories that belong to it, sorted.
  var places: [TreePath]
  /// Only a volume keeps pipes, set-user-id bits and file capabilities.
  let isVolume: Bool
  /// Nothing reads it after a crash, so it need not be durable.
  var isTemporary: Bool = false

  /// What an allocation hands on: the shared data and its tasks' own.
  package init(allocation path: String, tasks: [String]) throws(SystemError) {
    root = OpenFile(try .open(path, [.directory, .noFollow]))
    places = (["alloc/data"] + tasks.map { $0 + "/local" }).map { TreePath($0) }.sorted()
    isVolume = false
  }

  /// A directory with all that it holds.
  package init(volume directory: consuming FileDescriptor) {
    root = OpenFile(directory)
    places = [.root]
    isVolume = true
  }

  /// Two surveys differ if a file was written, added, renamed or removed between them.
  package struct Survey: Equatable, Sendable {
    /// Of files, without their holes.
    package fileprivate(set) var bytes: Int64 = 0
    fileprivate var stamp: UInt64 = 0
  }

  private static let sectorBytes: UInt64 = 512

  /// Looks at every file's status, and reads none.
  package func survey() throws -> Survey {
    var survey: Survey = .init()
    var stamp: XXHash64 = .init()
    var walk: TreeWalk = .init(root, places: places)

    while let status = try walk.next()?.status {
      try Task.checkCancellation()
      for number in [status.inode, status.size, UInt64(bitPattern: status.changedNanoseconds)] { stamp.update(number) }
      if status.kind == .regular {
        survey.bytes &+= Int64(clamping: min(status.size, status.blocks &* Self.sectorBytes))
      }
    }

    survey.stamp = stamp.value
    return survey
  }

  /// Makes it durable.
  package func synchronize() throws(SystemError) { try root.descriptor.synchronizeFileSystem() }
}
