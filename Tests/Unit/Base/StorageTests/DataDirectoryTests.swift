import Glibc
import TestKit
import Testing

@testable import Storage

@Suite struct DataDirectoryTests {
  @Test func aSecondOwnerIsRefusedWithTheFirstOnesPid() throws {
    let scratch = try TemporaryFolder()
    let path = scratch.path + "/data"
    do {
      let owner = try DataDirectory(owning: path)
      let error = #expect(throws: StorageError.self) { _ = try DataDirectory(owning: path) }
      #expect(error?.reason == .inUse)
      #expect(error?.description.contains("pid \(getpid())") == true)
      #expect(owner.logPath == path + "/server/raft.db")
    }
    let again = try DataDirectory(owning: path)
    _ = try LogStore(opening: again.logPath, preallocateBytes: 0)
    _ = try ClientDatabase(opening: again.clientStatePath)
    _ = try SnapshotStore(folder: again.snapshotsPath)
    var status = stat()
    #expect(stat(path, &status) == 0)
    // Others may pass through to a task's directory, and see nothing on the way.
    #expect(status.st_mode & 0o777 == 0o711)
  }

  /// What an agent was starting when it was killed keeps its lock for a moment.
  @Test func aChildOfTheLastOwnerIsWaitedFor() throws {
    let scratch = try TemporaryFolder()
    _ = try DataDirectory(owning: scratch.path)
    let lock = open(scratch.path + "/agent.lock", O_RDWR)
    try #require(flock(lock, LOCK_EX | LOCK_NB) == 0)
    try #require(system("sleep 0.2 &") == 0)
    close(lock)
    _ = try DataDirectory(owning: scratch.path)
  }

  /// As the README's configuration files have it: nobody has made what is above the directories of three servers.
  @Test func directoriesAboveItAreMade() throws {
    let scratch = try TemporaryFolder()
    _ = try DataDirectory(owning: scratch.path + "/cluster/data/s1")
    _ = try DataDirectory(owning: scratch.path + "/cluster/data/s2/")
    #expect(try Files.names(in: scratch.path + "/cluster/data") == ["s1", "s2"])
    var status = stat()
    #expect(stat(scratch.path + "/cluster", &status) == 0 && status.st_mode & 0o555 == 0o555)
  }

  @Test(arguments: [
    ("serai data directory\nlayout 2\n", "newer serai"), ("serai data directory\nlayout 0\n", "older serai"),
    ("something else\n", "not written by serai"), ("", "not written by serai"),
  ])
  func anotherLayoutIsRefusedAndLeftAlone(marker: String, expected: String) throws {
    let scratch = try TemporaryFolder()
    writeFile(scratch.path + "/version", Array(marker.utf8))
    let error = #expect(throws: StorageError.self) { _ = try DataDirectory(owning: scratch.path) }
    #expect(error?.reason == .foreign)
    #expect(error?.description.contains(expected) == true)
    #expect(try Files.names(in: scratch.path) == ["agent.lock", "version"])
    #expect(readFile(scratch.path + "/version") == Array(marker.utf8))
  }

  @Test func anotherProgramsDirectoryIsRefused() throws {
    let scratch = try TemporaryFolder()
    mkdir(scratch.path + "/client", 0o700)
    let error = #expect(throws: StorageError.self) { _ = try DataDirectory(owning: scratch.path) }
    #expect(error?.reason == .foreign)
  }

  @Test func aPathThatCantBeADirectoryIsRefused() throws {
    let scratch = try TemporaryFolder()
    writeFile(scratch.path + "/file", [])
    for path in ["/file", "/file/deep"] {
      let error = #expect(throws: StorageError.self) { _ = try DataDirectory(owning: scratch.path + path) }
      #expect(error?.reason == .inaccessible)
      #expect(error?.code.hasPrefix("ENO") == true)
    }
  }
}
