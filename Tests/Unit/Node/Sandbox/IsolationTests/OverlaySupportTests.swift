import Glibc
import Isolation
import Linux
import Synchronization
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

  /// Swift's runtime takes such locks unasked, so a probe shares them with all the agent's threads.
  @Test func aProbeCanReleaseALockThatAnotherThreadWaitsFor() async throws {
    final class Counter: Sendable { let value = Mutex(0) }
    let counter = Counter()
    // The calling thread caches its id at its first lock.
    counter.value.withLock { $0 += 1 }

    try ScratchMounts.run { () throws(SystemError) in
      try counter.value.withLock { _ throws(SystemError) in
        try DetachedThread.start { counter.value.withLock { $0 += 1 } }
        // Nothing shows when the other thread begins to wait. If it is late, the test passes.
        Clock.sleep(nanoseconds: 100_000_000)
      }
    }

    try await until("the other thread has had the lock") { counter.value.withLock { $0 } == 2 }
  }
}
