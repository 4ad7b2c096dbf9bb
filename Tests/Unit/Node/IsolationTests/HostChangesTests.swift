import Isolation
import Linux
import TestKit
import Testing

/// When the roots of running tasks are refreshed.
@Suite struct HostChangesTests {
  @Test(.enabled(if: isRoot, "watches a file system: needs root"))
  func onlyChangesBelowAWatchedDirectoryCount() async throws {
    let folder = try TemporaryFolder("changes", in: "/dev/shm")
    try folder.write("usr/lib/deep/file", "1")
    let changes = HostChanges()
    #expect(changes.watch([folder.file("usr"), folder.file("missing")]))
    try #require(changes.isComplete)

    try folder.write("usr-other/file", "1")
    #expect(!changes.takeChanges())

    try folder.write("usr/lib/deep/file", "2")
    #expect(changes.takeChanges())

    try folder.write("usr-other/file", "2")
    #expect(!changes.takeChanges())
    try Files.rename(folder.file("usr-other"), to: folder.file("usr/moved"))
    #expect(changes.takeChanges())
    try folder.write("usr/moved/file", "3")
    #expect(changes.takeChanges())
  }

  @Test(.enabled(if: isRoot, "watches a file system: needs root"))
  func aSingleFileIsWatchedWithoutTheDirectoriesBesideIt() throws {
    let folder = try TemporaryFolder("changes", in: "/dev/shm")
    try folder.write("file", "1")
    try folder.write("busy/file", "1")
    let changes = HostChanges()
    changes.watch([folder.file("file")])

    try folder.write("busy/file", "2")
    #expect(!changes.takeChanges())
    try folder.write("file", "2")
    #expect(changes.takeChanges())
  }

  @Test func aDirectoryThatCannotBeWatchedIsReported() {
    let changes = HostChanges()
    changes.watch(["/proc/sys"])
    #expect(!changes.isComplete)
  }

  @Test func aPackageManagersWorkIsNoticedWithoutEvents() throws {
    let folder = try TemporaryFolder(files: ["usr/lib/file": "1"])
    let changes = HostChanges(packageDatabases: [folder.file("database")])
    changes.watch([folder.file("usr")])
    #expect(!changes.pollChanges())

    try folder.write("database", "1")
    #expect(changes.pollChanges())
    #expect(!changes.pollChanges())
  }

  @Test func aChangeGetsSeveralRefreshesAndThenNone() {
    var schedule = RefreshSchedule()
    #expect(schedule.next == nil)

    schedule.noteChange(at: .seconds(100))
    var times: [Duration] = []
    while let next = schedule.next, times.count < 10 {
      times.append(next - .seconds(100))
      schedule.noteRefresh(from: next, to: next + .milliseconds(10))
    }
    #expect(times == [.zero, .milliseconds(250), .seconds(1), .seconds(4), .seconds(16)])
  }

  @Test func endlessChangesTakeATwentiethOfTheTime() throws {
    var schedule = RefreshSchedule()
    var now: Duration = .zero
    var pauses: [Duration] = []
    for _ in 0..<30 {
      schedule.noteChange(at: now)
      let start: Duration = try #require(schedule.next)
      pauses.append(start - now)
      now = start + .seconds(1)
      schedule.noteRefresh(from: start, to: now)
    }
    #expect(pauses.prefix(10).allSatisfy { $0 == .zero })
    #expect(pauses.last == .seconds(19))
  }

  @Test func pollingSlowsDownWhenItIsCostly() {
    var schedule = RefreshSchedule()
    schedule.isPolling = true

    schedule.noteRefresh(from: .zero, to: .milliseconds(1))
    #expect(schedule.next == .milliseconds(2001))
    schedule.noteRefresh(from: .seconds(3), to: .seconds(4))
    #expect(schedule.next == .seconds(104))
  }
}
