package import Async
internal import Isolation
internal import Linux

extension BlockingPool {
  /// For work on the sources of mounts: one on a server that does not answer holds its thread, and must not starve the
  /// shared pool.
  package static let mounts: BlockingPool = BlockingPool(named: "mounts", threads: 1024)
}

extension Sandbox {
  /// The same sandbox in which every bind that contains one of the node's directories follows the host's mounts. A private
  /// copy of what is mounted there, such as a CSI volume, would keep its device in use after the host has unmounted it.
  func followingHost(around directories: [String], except allocation: String) async -> Sandbox {
    let sources: [(index: Int, path: String)] = mounts.enumerated().compactMap { index, mount in
      guard case .bind(let path) = mount.source, mount.recursive, mount.propagation == .private,
        path.path(below: allocation) == nil
      else { return nil }
      return (index, path)
    }
    if sources.isEmpty { return self }
    return await BlockingPool.mounts.run {
      var sandbox: Sandbox = self
      let inner: [String] = directories.map(\.realPath)
      for (index, path) in sources {
        let outer: String = path.realPath
        if inner.contains(where: { $0.path(below: outer) != nil }) { sandbox.mounts[index].propagation = .slave }
      }
      return sandbox
    }
  }
}

extension String {
  /// Why an idmapped mount cannot show this path as a plain bind would; nil when it can. Blocks.
  ///
  /// - Parameter below: whether file systems below it count. Else one that cannot map ids is shown unmapped.
  func mappingProblem(beside allocation: String, below: Bool) throws(SystemError) -> String? {
    let status: FileStatus = try FileStatus.of(self)
    if try status.mountID != FileStatus.of(allocation).mountID, UserNamespace.problem(below: self) != nil {
      return "the file system of \(self) cannot map ids"
    }
    return below && status.kind == .directory ? try unmappableMountBelow() : nil
  }

  /// Why a bind of this directory needs the host's ids for a mount below it; nil when none does. Blocks.
  func unmappableMountBelow() throws(SystemError) -> String? {
    let real: String = realPath
    guard try Proc.mounts().contains(where: { $0.target.path(below: real)?.isEmpty == false }),
      UserNamespace.problem(below: self, recursive: true) != nil
    else { return nil }
    return "a file system below \(self) cannot map ids"
  }

  /// This path without symbolic links; unchanged if it leads nowhere. Blocks.
  var realPath: String {
    guard let file = try? OpenFile(FileDescriptor.open(self, [.path])) else { return self }
    return withExtendedLifetime(file) { (try? Files.readLink("/proc/self/fd/\(file.descriptor.number)")) ?? self }
  }
}
