import Glibc
import Linux
import Model
import Synchronization
import TestKit
import Testing

@testable import Workload

/// Handing an image to the next allocation, on a node of 200 MiB that has no space for a second copy.
@Suite(.enabled(if: geteuid() == 0 && SizedDisk.problem == nil, "needs root, loop devices and mkfs.ext4"), .serialized)
struct DiskSuccessionTests {
  private struct Node {
    let path: String

    @discardableResult func shell(_ script: String) throws -> String {
      let request = SpawnRequest(
        path: "/bin/sh", arguments: ["sh", "-ec", "cd \(path); " + script], environment: ["PATH=/usr/sbin:/usr/bin"])
      let result = try request.run(timeout: .seconds(300))
      try #require(result.status.exitCode == 0, "\(script): \(String(decoding: result.errors, as: UTF8.self))")
      return String(decoding: result.output, as: UTF8.self)
    }

    func standby(_ name: String, megabytes: UInt64) throws -> AllocationDirectory {
      let directory = AllocationDirectory("\(path)/\(name)", geometry: DiskGeometry(limitBytes: megabytes << 20))
      try directory.ensure(isStandby: true)
      try directory.ensure(task: "t", owner: (0, 0))
      try shell("echo \(name) | tee \(name)/t/local/artifact \(name)/t/tool")
      return directory
    }
  }

  /// Calls `body` with an ended allocation that has 80 MiB of data on a disk of 100. It runs in a mount namespace of its own, because
  /// a namespace that another test makes meanwhile would keep the image in use.
  private func withEndedAllocation(_ body: @escaping @Sendable (Node, AllocationDirectory) throws -> Void) throws {
    let folder = try TemporaryFolder()
    let node = Node(path: folder.path)
    let outcome = Mutex<Result<Void, any Error>?>(nil)

    let thread = try JoinableThread(named: "succession", stackBytes: 0) {
      let result = Result {
        try CurrentProcess.unshare(.mount)
        try MountTree.separate(slave: true)
        try node.shell("mount -t tmpfs -o size=200M node \(node.path)")
        let old = try node.standby("old", megabytes: 100)
        try old.ensure()
        try node.shell(
          """
          cd old; head -c 80M /dev/zero >alloc/data/rows; echo log >alloc/logs/t.stdout.0
          mkdir -p gone/local; echo gone >gone/local/x; touch t/tmp/x t/$(printf '\\351'); ln -sf local/kept t/tool
          echo kept >t/local/kept
          """)
        try old.disk.shrink()
        try body(node, old)
      }
      outcome.withLock { $0 = result }
    }
    thread.join()
    try withExtendedLifetime(folder) { try #require(outcome.withLock { $0 }).get() }
  }

  private static func requireSuccession(_ node: Node, by new: AllocationDirectory, megabytes: UInt64) throws {
    try new.returnPreparedFiles()
    let files = try node.shell("cd new; cat t/local/* t/tool; ls -A t; find t/tmp alloc/logs -type f; ls")
    try #require(files == "new\nkept\nnew\nlocal\nsecrets\ntmp\ntool\nalloc\nt\n", "\(files)")
    try #require(try node.shell("cat old/alloc/logs/* old/gone/local/x") == "log\ngone\n")

    let available = try FileDescriptor.open(new.path, .directory).fileSystem().availableBytes
    try #require(available >> 20 == megabytes - 80, "\(available)")
    try #require(new.disk.usage()?.limitBytes == megabytes << 20)
    try node.shell(
      "cmp -n 80M new/alloc/data/rows /dev/zero; mkdir new/lost+found; umount new; e2fsck -fn new/.layers/.disk >&2")
  }

  @Test(arguments: [90, 100, 125] as [UInt64]) func theDiskChangesHandsAndGetsItsNewSize(megabytes: UInt64) throws {
    try withEndedAllocation { node, old in
      let new = try node.standby("new", megabytes: megabytes)
      try new.succeed(old, tasks: ["t"])

      // The host reboots before the hand-over is recorded.
      try new.disk.unmount()
      try new.succeed(old, tasks: ["t"])
      try Self.requireSuccession(node, by: new, megabytes: megabytes)
    }
  }

  @Test func aRescueNeedsNoSpaceAndCanBeRepeated() throws {
    try withEndedAllocation { node, old in
      try node.shell("fallocate -l 60M filler")
      let rescued = AllocationDirectory(node.path + "/rescued/old")
      try rescued.rescue(old, tasks: ["t"])
      try rescued.disk.unmount()
      try rescued.rescue(old, tasks: ["t"])
      try old.remove()

      // The successor reserves the unused part of its size again.
      try node.shell("rm filler")
      try node.standby("new", megabytes: 100).succeed(rescued, tasks: ["t"])
      try rescued.remove()
      try node.shell("cmp -n 80M new/alloc/data/rows /dev/zero")
    }
  }

  @Test func aFailureLeavesTheDataForTheNextAttempt() throws {
    try withEndedAllocation { node, old in
      for megabytes: UInt64 in [70, 300] {
        let unfit = try node.standby("unfit", megabytes: megabytes)
        let error = try #require(throws: SystemError.self) { try unfit.succeed(old, tasks: ["t"]) }
        try #require(error.errno == .noSpace)
        try unfit.remove()
      }

      // A crash has interrupted a growth.
      try node.shell("umount old; truncate -s 140M old/.layers/.disk; touch old/.layers/.disk-growing")
      let new = try node.standby("new", megabytes: 110)
      try new.succeed(old, tasks: ["t"])
      try Self.requireSuccession(node, by: new, megabytes: 110)
    }
  }
}
