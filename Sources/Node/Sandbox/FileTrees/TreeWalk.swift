package import Linux

/// Goes through a tree in the order of its paths, and follows no link. Tasks may change the tree meanwhile. It blocks.
///
/// A task decides how wide and deep its tree is. So the walk holds one path, one open directory and the bare names of the
/// directories that it is in, and it fails when those names exceed a limit.
package struct TreeWalk {
  package struct Entry {
    package let path: TreePath
    /// Opened with `.path`. It stays this file, whatever gets the name later.
    package let handle: OpenFile
    package let status: FileStatus
  }

  /// A directory that the walk is in.
  private struct Level {
    var names: PackedNames = .init()
    var sortedOffsets: [UInt32] = []
    var visitedCount: Int = 0

    var byteCount: Int { names.byteCount + sortedOffsets.count * MemoryLayout<UInt32>.size }
  }

  package static let mostNameBytes: Int = 64 << 20
  /// The errors of a path that was removed or replaced, or is of a task that never began.
  private static let vanished: [Errno] = [.noSuchFile, .notDirectory, .tooManyLinks]

  private let root: OpenFile
  private let limit: Int
  private var places: ArraySlice<TreePath>
  private var levels: [Level] = []
  private var heldBytes: Int = 0
  /// The directory of the last level. It is opened again after the walk has been below it.
  private var directoryPath: TreePath = .root
  private var directory: OpenFile?

  /// - Parameter places: the paths to visit, each with all that is below it.
  package init(_ root: OpenFile, places: [TreePath] = [.root], limit: Int = mostNameBytes) {
    self.root = root
    self.places = places[...]
    self.limit = limit
  }

  /// Returns nil at the end.
  package mutating func next() throws(SystemError) -> Entry? {
    while true {
      do throws(SystemError) {
        guard let (path, handle) = try openNext() else { return nil }

        let status = try handle.descriptor.status()
        if status.kind == .directory { try enter(try handle.open(.root, .directory), at: path) }
        return Entry(path: path, handle: handle, status: status)
      } catch {
        guard Self.vanished.contains(error.errno) else { throw error }
      }
    }
  }

  private mutating func openNext() throws(SystemError) -> (TreePath, OpenFile)? {
    while let level = levels.last, level.visitedCount == level.sortedOffsets.count {
      heldBytes -= levels.removeLast().byteCount
      directoryPath = directoryPath.parent
      directory = nil
    }

    guard let level = levels.last else {
      assert(heldBytes == 0)
      guard let place = places.popFirst() else { return nil }
      return (place, try root.open(place, .path))
    }

    let name = level.names[level.sortedOffsets[level.visitedCount]]
    levels[levels.count - 1].visitedCount += 1
    let path = directoryPath.appending(name.bytes)
    try path.checkLength()

    let parent = if let directory { directory } else { try root.open(directoryPath, .directory) }
    directory = parent
    return (path, try parent.open(name, .path))
  }

  private mutating func enter(_ opened: OpenFile, at path: TreePath) throws(SystemError) {
    let freeBytes = limit - heldBytes
    var level = Level()
    try opened.descriptor.visitEntries { entry in
      let offset = level.names.add(entry.exactName)
      level.sortedOffsets.append(offset)
      return level.byteCount <= freeBytes
    }

    guard level.byteCount <= freeBytes else {
      let advice = "the names in it and in the directories above it exceed \(limit >> 20) MiB: use more directories"
      throw SystemError("list", "\(path)", .tooLarge, advice: advice)
    }

    level.names.sort(&level.sortedOffsets)
    levels.append(level)
    heldBytes += level.byteCount
    directoryPath = path
    directory = opened
  }
}
