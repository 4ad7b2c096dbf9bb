import Glibc
import Linux
import Model
import TestKit
import Testing

@testable import Workload

/// Disks that project quotas hold to their limits. All writes here are root's.
/// `make test-long NAME=v2` selects the suite by its name.
@Suite(
  .enabled(if: getenv("SERAI_PROJECT_QUOTAS") != nil, "needs a kernel with project quotas: make test-long NAME=v2"))
struct ProjectDiskIsolationTests {
  private static let small = DiskGeometry(limitBytes: 10 << 20, allowanceBytes: 2 << 20)

  /// A file system of 400 MiB.
  private struct Node {
    let folder: String
    var path: String { folder + "/mount" }

    @discardableResult func shell(_ script: String) throws -> String {
      let request = SpawnRequest(
        path: "/bin/sh", arguments: ["sh", "-ec", "cd \(folder); " + script], environment: ["PATH=/usr/sbin:/usr/bin"])
      let result = try request.run(timeout: .seconds(120))
      try #require(result.status.exitCode == 0, "\(script): \(String(decoding: result.errors, as: UTF8.self))")
      return String(decoding: result.output, as: UTF8.self)
    }

    func remount(_ options: String) throws { try shell("umount mount; mount -o loop,\(options) image mount") }

    func make(_ name: String, _ geometry: DiskGeometry? = small, isStandby: Bool = false) throws -> AllocationDirectory
    {
      let directory = AllocationDirectory("\(path)/\(name)", geometry: geometry)
      try directory.ensure(isStandby: isStandby)
      try directory.ensure(task: "t", owner: (0, 0))
      return directory
    }

    func project(of name: String) throws -> Substring? {
      try shell("lsattr -pd mount/\(name)").split(separator: " ").first
    }

    /// Writes until it is refused, 30 MiB at most.
    /// - Returns: the MiB that were taken, rounded.
    @discardableResult func fill(_ name: String) throws -> UInt64 {
      try shell("dd if=/dev/zero of=mount/\(name) bs=64k count=480 || true; sync -f mount")
      let bytes = (try? FileStatus.of("\(path)/\(name)").size) ?? 0
      return (bytes + 1 << 19) >> 20
    }
  }

  private func withNode(format: String = "mkfs.xfs", _ body: (Node) throws -> Void) throws {
    let folder = try TemporaryFolder()
    let node = Node(folder: folder.path)
    try node.shell("truncate -s 400M image; \(format) -q image; mkdir mount; mount -o loop,prjquota image mount")
    defer { withExtendedLifetime(folder) { try? MountTree.detach(node.path) } }
    try body(node)
  }

  @Test func writesFailAtTheLimitAndLogsAndNeighboursGoOn() throws {
    try withNode { node in
      let hog = try node.make("hog")
      let neighbour = try node.make("neighbour")
      #expect(try !Proc.mounts().contains { $0.target == hog.path })

      #expect(try node.fill("hog/t/local/x") == 10)
      #expect(hog.disk.usage()?.isFull == true && neighbour.disk.usage()?.isFull == false)
      #expect(try node.fill("hog/alloc/logs/t.stdout.0") == 6)
      #expect(try node.fill("neighbour/alloc/data/x") == 10)

      // Each set-up gets a little room, but not for ever.
      let extra = try (0..<6).map { round in
        try hog.ensure()
        return try node.fill("hog/t/local/\(round)")
      }
      #expect(extra == [1, 1, 1, 1, 0, 0])
    }
  }

  @Test func filesAreCounted() throws {
    try withNode { node in
      let geometry = DiskGeometry(limitBytes: 4 << 20)
      let directory = try node.make("a", geometry)
      let error = #expect(throws: SystemError.self) {
        for number in 0..<2000 { _ = try FileDescriptor.open("\(directory.path)/t/\(number)", [.writeOnly, .create]) }
      }
      #expect(error?.errno == .noSpace)
      #expect(directory.disk.usage()?.inodes == geometry.inodes && directory.disk.usage()?.isFull == true)
    }
  }

  @Test func logsBeyondTheirAllowanceTakeFromTheLimit() throws {
    try withNode { node in
      let directory = try node.make("a")
      try node.fill("a/alloc/logs/0")
      try directory.exemptLogs()
      #expect(try node.fill("a/t/x") == 6)
      #expect(try node.fill("a/alloc/logs/1") == 4)
    }
  }

  @Test func limitsOutliveARebootAndIDsAreUsedAgain() throws {
    try withNode { node in
      let first = try node.make("a")
      _ = try node.make("b")
      let ids = try ["a", "a/alloc/logs", "b", "b/alloc/logs"].map(node.project)
      #expect(Set(ids).count == 4)

      try first.remove()
      try node.remount("prjquota")
      _ = try node.make("c", DiskGeometry(limitBytes: 20 << 20))
      _ = try node.make("d")
      #expect(try node.project(of: "c") == ids[0] && !ids.contains(node.project(of: "d")))
      #expect(try node.fill("b/t/x") == 10 && node.fill("c/t/x") == 20)
    }
  }

  @Test func spaceIsPromisedOnce() throws {
    try withNode { node in
      let large = DiskGeometry(limitBytes: 150 << 20)
      let standby = try node.make("standby", large, isStandby: true)
      #expect(DiskSpace.promisedBytes(at: node.path) == 0)

      let running = try node.make("running", large)
      #expect((150...180).contains(DiskSpace.promisedBytes(at: node.path) >> 20))
      #expect(!AllocationDirectory.haveSpace([standby]))
      #expect(#expect(throws: SystemError.self) { try standby.ensure() }?.errno == .noSpace)

      try running.disk.shrink()
      try standby.ensure()
      try node.shell("rm -r mount/standby")
      try node.remount("prjquota")
      #expect(DiskSpace.promisedBytes(at: node.path) == 0)
    }
  }

  @Test func stickyDataChangesItsProjectWholeOrNotAtAll() throws {
    try withNode { node in
      var last = try node.make("0")
      try node.fill("0/t/local/x")
      let size = try FileStatus.of(last.path + "/t/local/x").size
      for (name, geometry) in [("1", Self.small), ("2", nil), ("3", Self.small)] {
        let next = try node.make(name, geometry)
        try next.takeData(from: last, tasks: ["t"])
        #expect(try FileStatus.of(next.path + "/t/local/x").size == size)
        #expect(try node.project(of: name + "/t/local/x") == node.project(of: name))
        last = next
      }
      #expect(try node.fill("3/t/y") <= 1)

      let tooSmall = try node.make("4", DiskGeometry(limitBytes: 1 << 20))
      #expect(throws: SystemError.self) { try tooSmall.takeData(from: last, tasks: ["t"]) }
      #expect(!Files.exists(tooSmall.path + "/t/local/x") && Files.exists(last.path + "/t/local/x"))
    }
  }

  @Test func aSuccessorGetsTheProjectWithItsOwnLimit() throws {
    try withNode { node in
      let old = try node.make("old")
      try node.fill("old/t/local/x")
      try node.shell("echo 7 >mount/old/alloc/logs/t.stdout.0")
      let inode = try FileStatus.of(old.path + "/t/local/x").inode
      try old.disk.shrink()

      let new = try node.make("new", DiskGeometry(limitBytes: 15 << 20), isStandby: true)
      try new.succeed(old, tasks: ["t"])
      #expect(try FileStatus.of(new.path + "/t/local/x").inode == inode && new.disk.isReserved)
      #expect(try node.fill("new/t/y") == 5)
      #expect(try node.shell("cat mount/old/alloc/logs/*; ls mount/new/alloc/logs") == "7\n")
    }
  }

  @Test func aDiskStaysWhatItWasCreatedAs() throws {
    try withNode { node in
      let project = try node.make("project")
      try node.remount("noquota")
      try project.ensure()
      #expect(project.disk.usage() == nil)

      let image = try node.make("image")
      try node.shell("echo 7 > mount/image/t/x; umount mount/image")
      try node.shell("while losetup -a | grep -q mount/image; do sleep 0.1; done")
      try node.remount("prjquota")
      try image.ensure()
      #expect(try node.shell("mountpoint -q mount/image; cat mount/image/t/x") == "7\n")
      #expect(try node.fill("project/t/x") == 10)
      try image.remove()
    }
  }

  /// If the first expectation fails one day, ext4 can have project disks too.
  @Test func ext4LetsRootExceedAQuotaAndSoGetsAnImage() throws {
    try withNode(format: "mkfs.ext4 -O project,quota") { node in
      try node.shell("mkdir mount/p; chattr +P -p 7 mount/p; xfs_quota -fxc 'limit -p bhard=1m 7' mount")
      #expect(try node.shell("echo $(($(stat -f -c '%b * %S' mount/p)))") == "\(1 << 20)\n" && node.fill("p/x") == 30)

      let directory = try node.make("a")
      #expect(try Proc.mounts().contains { $0.target == directory.path })
      try directory.remove()
    }
  }
}
