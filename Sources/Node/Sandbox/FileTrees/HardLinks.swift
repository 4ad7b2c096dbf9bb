package import Linux

/// The first path of each file that has several names, within a limit on memory. Neighbours share their directory's path.
package struct HardLinks {
  private struct Inode: Hashable {
    let device: UInt64
    let number: UInt64
  }

  package static let mostBytes: Int = 64 << 20
  /// A slot of the dictionary, which is about half full.
  package static let bytesPerFile: Int = 48

  private let limit: Int
  private var names: PackedNames = .init()
  private var firstPaths: [Inode: (directory: UInt32, name: UInt32)] = [:]
  private var lastDirectory: UInt32

  package init(limit: Int = mostBytes) {
    self.limit = limit
    lastDirectory = names.add(TreePath.root)
  }

  /// Returns the path under which the walk has already met this file, or else remembers the file.
  package mutating func earlierPath(of entry: TreeWalk.Entry) throws(SystemError) -> TreePath? {
    guard entry.status.links > 1, entry.status.kind != .directory else { return nil }

    let inode = Inode(device: entry.status.device, number: entry.status.inode)
    if let first = firstPaths[inode] { return names[first.directory].appending(names[first.name].bytes) }

    guard names.byteCount + firstPaths.count * Self.bytesPerFile < limit else {
      let advice = "the list of files that have several names exceeds \(limit >> 20) MiB: use fewer hard links"
      throw SystemError("copy", "\(entry.path)", .tooLarge, advice: advice)
    }

    let directory = entry.path.parent
    if names[lastDirectory] != directory { lastDirectory = names.add(directory) }
    firstPaths[inode] = (lastDirectory, names.add(entry.path.name))
    return nil
  }
}
