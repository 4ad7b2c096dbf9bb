internal import Linux
package import Model

extension NodeFingerprint {
  private static let networkFileSystems: Set<String> = [
    "afs", "beegfs", "ceph", "cifs", "fuse.ceph-fuse", "fuse.gcsfuse", "fuse.glusterfs", "fuse.juicefs", "fuse.mfs",
    "fuse.rclone", "fuse.s3fs", "fuse.sshfs", "gfs2", "gpfs", "lustre", "nfs", "nfs4", "ocfs2", "smb3", "wekafs",
  ]

  /// Returns a path without its symbolic links. Blocks while the path's file server is down.
  package static func location(of path: String) -> String {
    guard let place = try? OpenFile(FileDescriptor.open(path, [.path])) else { return path }
    return withExtendedLifetime(place) { (try? Files.readLink("/proc/self/fd/\(place.descriptor.number)")) ?? path }
  }

  /// Marks the node's host volumes that lie on a network file system. A job may change nodes without leaving their data behind.
  /// - Parameter locations: by a volume's path, where its symbolic links lead.
  package func describeNetworkVolumes(of node: inout Node, locations: [String: String]) {
    for (name, volume) in node.hostVolumes {
      guard let type = Proc.mount(holding: locations[volume.path] ?? volume.path, among: mounts)?.type,
        Self.networkFileSystems.contains(type)
      else { continue }
      node.attributes[Node.networkAttribute(ofVolume: name)] = type
    }
  }
}
