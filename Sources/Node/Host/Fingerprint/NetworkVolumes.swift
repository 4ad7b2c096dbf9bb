internal import Linux
package import Model

extension NodeFingerprint {
  private static let networkFileSystems: Set<String> = [
    "afs", "beegfs", "ceph", "cifs", "fuse.ceph-fuse", "fuse.gcsfuse", "fuse.glusterfs", "fuse.juicefs", "fuse.mfs",
    "fuse.rclone", "fuse.s3fs", "fuse.sshfs", "gfs2", "gpfs", "lustre", "nfs", "nfs4", "ocfs2", "smb3", "wekafs",
  ]

  /// Marks the node's host volumes that lie on a network file system. A job may change nodes without leaving their data behind.
  ///
  /// Only the mount table is asked, and no link is followed, because looking at a path blocks while its server is down.
  package func describeNetworkVolumes(of node: inout Node) {
    for (name, volume) in node.hostVolumes {
      guard let type = Proc.mount(holding: volume.path, among: mounts)?.type,
        Self.networkFileSystems.contains(type)
      else { continue }
      node.attributes[Node.networkAttribute(ofVolume: name)] = type
    }
  }
}
