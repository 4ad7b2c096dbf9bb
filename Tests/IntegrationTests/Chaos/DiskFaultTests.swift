import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import Testing

/// Disks of real processes that fail, fill up and lose power.
@Suite(.timeLimit(.minutes(30)), .enabled(if: isRoot, "mounts file systems and preloads libraries: needs root"))
struct DiskFaultTests {
  /// Makes all of a running server's writes at a place in a file fail, or succeed again.
  private static func fail(_ scratch: Scratch, _ server: Agent, errno: Int32?) throws {
    let path = "\(scratch.folder)/errno-\(try server.pid)"
    if let errno { try Files.replace(path, with: Array("\(errno)".utf8)) } else { try Files.remove(path) }
  }

  /// Three servers whose writes can be made to fail. By a library of the test's own: libfiu does the same by hand, but
  /// takes its lock and the loader's in either order, which a test must not depend on.
  private static func group(_ scratch: Scratch) async throws -> ServerGroup {
    let library = try await scratch.library(
      "disk",
      """
      #include <errno.h>
      #include <fcntl.h>
      #include <stdio.h>
      #include <stdlib.h>
      #include <sys/syscall.h>
      #include <unistd.h>
      static int failure(void) {
        char path[4096], text[16] = {0};
        const char *folder = getenv("ERRNO_FOLDER");
        if (!folder) return 0;
        snprintf(path, sizeof path, "%s/errno-%d", folder, getpid());
        int file = open(path, O_RDONLY | O_CLOEXEC);
        if (file < 0) return 0;
        long size = read(file, text, sizeof text - 1);
        close(file);
        return size > 0 ? atoi(text) : 0;
      }
      ssize_t pwrite(int file, const void *bytes, size_t count, off_t place) {
        int error = failure();
        if (!error) return syscall(SYS_pwrite64, file, bytes, count, place);
        errno = error;
        return -1;
      }
      ssize_t pwrite64(int file, const void *bytes, size_t count, off_t place) { return pwrite(file, bytes, count, place); }

      """)
    let group = try ServerGroup(
      scratch, 3, environment: { _ in ["LD_PRELOAD": library, "ERRNO_FOLDER": scratch.folder] })
    try await group.start()
    return group
  }

  /// After a failed write the kernel may have dropped what was to be written and say yes to the next one: a server that
  /// tries again acknowledges what is nowhere. The entries are written and synced by one call.
  @Test func aServerWhoseDiskFailedOnceWritesNothingUntilItIsStartedAnew() async throws {
    try await Scratch.with { scratch in
      let group = try await Self.group(scratch)
      var made: [String] = []
      let failing = try await group.leader()
      let other = try #require(group.others(than: failing).first)
      func make(_ name: String) async -> Bool {
        guard await other.makeNamespace(name)?.status == .ok else { return false }
        made.append(name)
        return true
      }
      for number in 0..<10 { try #require(await make("before-\(number)")) }
      try Self.fail(scratch, failing, errno: EIO)
      // Whether the write on which it fails is made, only a majority knows.
      try await until("another server leads", orSay: { group.logs }) {
        _ = await make("during-\(made.count)")
        return try await group.leader() !== failing
      }
      try await until("it says why", orSay: { failing.logText }) {
        failing.logText.contains("EIO") && failing.logText.contains("can't be written")
      }
      // The disk says yes again, but nobody knows what is on it.
      try Self.fail(scratch, failing, errno: nil)
      for number in 0..<10 { try #require(await make("after-\(number)")) }
      let direct = try await failing.request(
        .get, "/v1/operator/raft/configuration?stale", timeout: .seconds(5))
      try #require(direct.status == .ok, "it still answers: \(direct)")
      try #require(try await group.leader() !== failing)
      try #require(!failing.logText.contains("the disk takes writes again"))
      try await failing.kill()
      try await failing.start()
      try await until("it has everything", orSay: { failing.logText }) {
        try await failing.namespaces().isSuperset(of: made)
      }
    }
  }

  @Test func aServerWithoutRoomForAWriteLeavesTheWorkToOthersAndComesBack() async throws {
    try await Scratch.with { scratch in
      let group = try await Self.group(scratch)
      let full = try await group.leader()
      let other = try #require(group.others(than: full).first)
      try await other.make(namespace: "before")
      try Self.fail(scratch, full, errno: ENOSPC)
      try await until("another server leads", orSay: { group.logs }) {
        _ = await other.makeNamespace("during")
        return try await group.leader() !== full
      }
      try await other.make(namespace: "meanwhile")
      try Self.fail(scratch, full, errno: nil)
      try await until("it goes on without being started anew", orSay: { full.logText }) {
        let found = try await full.ownNamespaces()
        return full.logText.contains("the disk takes writes again") && found.contains("meanwhile")
      }
    }
  }

  /// The image of a mounted file system, copied while servers write to it, is what a disk holds after the plug was pulled:
  /// what was submitted, and nothing of what the kernel still keeps.
  @Test(
    .enabled(if: Files.exists("/usr/sbin/mkfs.ext4") && Files.exists("/dev/loop-control"), "mounts images of a disk"))
  func nothingAcknowledgedIsLostWhenThePowerIs() async throws {
    try await Scratch.with { scratch in
      let image = "\(scratch.folder)/disk"
      func run(_ program: String, _ arguments: String...) async throws {
        let outcome = try await scratch.run("/usr/bin/env", [program] + arguments)
        try #require(outcome.code == 0, "\(program) \(arguments): \(outcome)")
      }
      func mount(_ image: String, at folder: String) async throws {
        try Files.makeDirectories(folder, permissions: 0o755)
        // Without a commit of the journal every five seconds, which would save who forgets to sync.
        try await run("mount", "-o", "loop,commit=300", image, folder)
        scratch.atEnd { umount2(folder, Int32(MNT_DETACH)) }
      }
      try await run("truncate", "-s", "192M", image)
      try await run("mkfs.ext4", "-q", "-F", image)
      try await mount(image, at: "\(scratch.folder)/before")
      let one = try Agent(scratch, .server, label: "s1", dataFolder: "\(scratch.folder)/before/data")
      try await one.start()
      let acknowledged = Mutex<[String]>([])
      let writer = Task {
        var number = 0
        while !Task.isCancelled {
          if await one.makeNamespace("w-\(number)")?.status == .ok {
            acknowledged.withLock { $0.append("w-\(number)") }
          }
          number += 1
        }
      }
      var copies: [(path: String, promised: [String])] = []
      for number in 0..<3 {
        let before = acknowledged.withLock { $0.count }
        try await until("it writes") { acknowledged.withLock { $0.count } > before + 40 }
        let promised = acknowledged.withLock { $0 }
        let copy = "\(scratch.folder)/copy\(number)"
        try await run("cp", "--sparse=always", image, copy)
        copies.append((copy, promised))
      }
      writer.cancel()
      await writer.value
      try await one.kill()
      for (number, copy) in copies.enumerated() {
        try await mount(copy.path, at: "\(scratch.folder)/after\(number)")
        let again = try Agent(
          scratch, .server, label: "a\(number)", dataFolder: "\(scratch.folder)/after\(number)/data")
        try await again.start()
        let found = try await again.namespaces()
        let lost = copy.promised.filter { !found.contains($0) }
        try #require(copy.promised.count > 40 && lost.isEmpty, "lost of \(copy.promised.count): \(lost)")
        try #require(await again.makeNamespace("goes-on")?.status == .ok)
        try await again.kill()
      }
    }
  }
}
