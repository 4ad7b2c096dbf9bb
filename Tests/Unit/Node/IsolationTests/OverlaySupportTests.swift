import Glibc
import Isolation
import Linux
import TestKit
import Testing

@Suite(.enabled(if: geteuid() == 0, "needs root")) struct OverlaySupportTests {
  /// Under systemd every mount is shared, so what is mounted on a copy of one shows up on the host.
  @Test func theProbesLeaveNothingOnASharedMount() throws {
    let folder = try TemporaryFolder("overlay", in: "/var/tmp")
    let path = folder.path
    let onPrivateMount = OverlaySupport.idmappedLayerProblem(below: [path])
    var onSharedMount: String?
    var types: [[String]] = []
    try ScratchMounts.run { () throws(SystemError) in
      try DetachedMount.clone(path: path, recursive: false).attach(to: try FileDescriptor.open(path, [.path]))
      try MountTree.share(path)
      types.append(try Proc.mounts().filter { $0.target.hasPrefix(path) }.map(\.type))
      onSharedMount = OverlaySupport.idmappedLayerProblem(below: [path])
      _ = OverlaySupport.upperLayerProblem(at: path + "/trial")
      types.append(try Proc.mounts().filter { $0.target.hasPrefix(path) }.map(\.type))
    }
    #expect(onSharedMount == onPrivateMount)
    #expect(types.first?.count == 1 && types.first == types.last, "\(types)")
  }
}
