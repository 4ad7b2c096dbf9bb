import Drivers
import Glibc
import Linux
import Supervisor
import TestKit
import Testing

@testable import Workload

/// What tasks do to their own directories, and what the client makes of it.
@Suite struct AllocationDirectoryTests {
  private func withDirectory(_ body: (AllocationDirectory) throws -> Void) throws {
    let folder = try TemporaryFolder()
    let directory = AllocationDirectory(folder.path + "/allocation")
    try directory.ensure()
    try directory.ensure(task: "t", owner: (geteuid(), getegid()))
    try body(directory)
  }

  @Test func otherUsersOfTheHostCannotGetInUnlessATaskIsOne() throws {
    try withDirectory { directory in
      #expect(try FileStatus.of(directory.path).permissions == 0o700)
      try directory.admit(user: 1, isIsolated: false)
      try directory.ensure()
      #expect(try FileStatus.of(directory.path).permissions == 0o711)
    }
  }

  @Test(.enabled(if: geteuid() == 0, "needs root"), arguments: [true, false])
  func aHostUserWithAnIsolatedTasksIDStaysOut(isIsolatedFirst: Bool) throws {
    try withDirectory { directory in
      try #require(chmod(Files.parent(of: directory.path), 0o755) == 0)
      func reachesTheTask(_ uid: UInt32) throws -> Bool {
        let command = [
          "setpriv", "--reuid=\(uid)", "--regid=\(uid)", "--clear-groups", "test", "-d", directory.path + "/t",
        ]
        var status: Int32 = -1
        waitpid(try SpawnRequest(path: "/usr/bin/setpriv", arguments: command, environment: []).start(), &status, 0)
        return status == 0
      }
      let tasks: [(UInt32, Bool)] = [(65534, true), (2, true), (2, false), (1, false)]
      for (user, isIsolated) in isIsolatedFirst ? tasks : tasks.reversed() {
        try directory.admit(user: user, isIsolated: isIsolated)
      }
      #expect(try [65534, 1, 2, 3].map(reachesTheTask) == [false, true, true, true])
      // What a container leaves is out of the reach of all but the allocation's own users.
      try directory.admit(user: 0, isIsolated: true, mayBeRoot: true)
      try directory.admit(user: 4, isIsolated: false)
      #expect(try [65534, 1, 3, 4].map(reachesTheTask) == [false, true, false, true])
    }
  }

  @Test(.enabled(if: geteuid() == 0, "needs root")) func aFileOfATasksRootIsNeverTakenForALog() throws {
    try withDirectory { directory in
      try Files.replace(directory.path + "/alloc/logs/sibling.stdout.0", with: Array("forged\n".utf8))
      try directory.ensure()
      let logs = try FileDescriptor.open(directory.path + "/alloc/logs", [.readOnly, .directory])
      #expect(try LogFiles.sizes(in: logs, prefix: "sibling") == [:])
    }
  }

  @Test(
    .enabled(if: geteuid() == 0, "needs root"),
    arguments: [(999, 0o700, 0o700), (999, 0o750, 0o750), (999, 0o755, 0o777), (0, 0o700, 0o777)]
      as [(UInt32, UInt32, UInt32)])
  func sharedDataThatItsOwnerHasClosedStaysClosed(owner: UInt32, mode: UInt32, expected: UInt32) throws {
    try withDirectory { directory in
      let data = directory.path + "/alloc/data"
      try #require(chown(data, owner, owner) == 0 && chmod(data, mode) == 0)

      try directory.ensure()
      #expect(try FileStatus.of(data).permissions == expected)
    }
  }

  /// A link or pipe in the place of a shared directory is the task's own affair: its siblings start all the same.
  @Test func whatTasksPutInThePlaceOfADirectoryIsLeftAlone() throws {
    try withDirectory { directory in
      for place in ["alloc/data", "alloc/tmp", "t/local"] { try Files.removeTree("\(directory.path)/\(place)") }
      let shared = try FileDescriptor.open(directory.path + "/alloc", [.directory])
      try shared.makeSymbolicLink("data", to: "/etc")
      try shared.makeFIFO("tmp")
      try FileDescriptor.open(directory.path + "/t", [.directory]).makeSymbolicLink("local", to: "/etc")
      let before = try FileStatus.of("/etc")
      try directory.ensure()
      try directory.ensure(task: "t", owner: (geteuid(), getegid()))
      #expect(try shared.readSymbolicLink("data") == "/etc" && shared.status(of: "tmp").kind == .fifo)
      #expect(try FileStatus.of("/etc").permissions == before.permissions)
    }
  }

  @Test(arguments: [false, true]) func aLinkAsSharedDataIsHandedOnUnlessArtifactsGoThere(hasArtifact: Bool) throws {
    try withDirectory { old in
      try Files.removeTree(old.path + "/alloc/data")
      try FileDescriptor.open(old.path + "/alloc", [.directory]).makeSymbolicLink("data", to: "../local")

      let new = AllocationDirectory(old.path + "-next")
      try new.ensure()
      if hasArtifact { try Files.replace(new.path + "/alloc/data/artifact", with: []) }

      try new.succeed(old, tasks: ["t"])
      try new.returnPreparedFiles()
      #expect(new.isDataALink == !hasArtifact)
      #expect(Files.exists(new.path + "/alloc/data/artifact") == hasArtifact)
    }
  }

  /// Neither names that are no text nor depth hide anything.
  @Test func theDiskThatATreeTakesIsCountedWhateverItsNames() throws {
    try withDirectory { directory in
      let before = DiskUse(of: directory, tasks: ["t"]).bytes
      var place = try FileDescriptor.open(directory.path + "/t/local", [.directory])
      for level in 0..<100 {
        let name = ExactPath(bytes: [0xFF, 0x80 + UInt8(level)])
        try place.open(beneath: name, [.writeOnly, .create]).writeAll([UInt8](repeating: 1, count: 20_000))
        place = try place.ensureDirectory(ExactPath("d\(level)"))
      }
      let after = DiskUse(of: directory, tasks: ["t"]).bytes
      #expect(after - before >= 100 * (20_000 + DiskUse.leastBytes))
      for _ in 0..<5000 { place = try place.ensureDirectory("d") }
      let deep = DiskUse(of: directory, tasks: ["t"])
      #expect(deep.isTooDeep && deep.bytes > after && deep.breaks(limit: .max))
    }
  }

  @Test func logsNeverCountAndContainersOnlyWhereTheDiskIsAtStake() throws {
    try withDirectory { directory in
      let places = directory.task("t")
      try Files.makeDirectories(places.containers + "/1")
      let megabyte = [UInt8](repeating: 1, count: 1 << 20)
      for path in [places.logs + "/t.stdout.0", places.logs + "/t.stderr.7", places.containers + "/1/file"] {
        try Files.replace(path, with: megabyte)
      }
      let use = DiskUse(of: directory, tasks: ["t"])
      #expect(use.bytes >> 20 == 1 && use.containerBytes >> 20 == 1 && !use.breaks(limit: 1 << 20))
      try Files.replace(places.logs + "/database", with: megabyte)
      #expect(DiskUse(of: directory, tasks: ["t"]).breaks(limit: 1 << 20))
    }
  }
}
