internal import CNI
internal import Linux
internal import Netlink

/// Release 0.2 labelled namespaces and links with the ID of their allocation, where today's labels have its digest. The labels
/// last as long as the allocation runs, and the agent neither keeps nor removes what it does not recognise as its own.
enum PlainNetworkLabels {
  /// Blocks.
  static func replace(_ settings: NetworkSettings) throws {
    guard Files.exists(settings.stateDirectory) else { return }
    let manager = NetworkManager(settings: settings)
    let inodes: [String: UInt64] = try manager.namespaceInodes
    let names: [String] = NetworkNamespace.names(in: settings.namespaceDirectory)
    let owner: Owner = manager.owner
    let labels = Dictionary(
      uniqueKeysWithValues: Set(names + inodes.keys).map { ("\(owner.name):\($0)", owner.label($0)) })

    let host = try RouteSocket()
    for link in try host.links() {
      if let label = labels[link.alias] { try host.setLink(link.index, alias: label) }
    }

    var unseen = Set(inodes.values)
    func relabel(at path: String) throws(SystemError) {
      // Its process may have ended, or the file is left from an earlier boot.
      guard let namespace = try? NetworkNamespace(path: path) else { return }
      unseen.remove(namespace.inode)

      guard let plain = namespace.label, let label = labels[plain] else { return }
      try namespace.routeSocket().setLink(RouteSocket.loopbackIndex, alias: label)
    }
    for name in names { try relabel(at: "\(settings.namespaceDirectory)/\(name)") }
    if unseen.isEmpty { return }

    // A namespace that has lost its mount is still held by its tasks.
    for process in try FileDescriptor.open("/proc", .directory).entries() where Int32(process.name) != nil {
      let path = "/proc/\(process.name)/ns/net"
      if let inode = try? FileStatus.of(path).inode, unseen.contains(inode) { try relabel(at: path) }
    }
  }
}
