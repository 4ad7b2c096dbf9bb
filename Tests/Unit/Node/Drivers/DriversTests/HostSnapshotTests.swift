import Isolation
import Linux
import TestKit
import Testing

@testable import Drivers

/// Which snapshot of a host's directory a task gets.
@Suite struct HostSnapshotTests {
  private let folder: TemporaryFolder

  init() throws {
    folder = try TemporaryFolder(files: ["usr/lib/deep/library": "1", "usr/su": "1", "usr/data/secret": "1"])
    try FileDescriptor.open(folder.file("usr/su")).setPermissions(0o4755)
  }

  private func agent() -> HostSnapshots {
    HostSnapshots(
      store: folder.file("store"), runtimeDirectory: folder.file("missing"), copiesEverything: false,
      lingerNanoseconds: 40_000_000)
  }

  private func start(
    _ task: String = "task", on agent: HostSnapshots, kind: SnapshotSource.Kind = .runtime, reader: Account? = nil
  ) async throws -> String {
    let host = HostView(agentDirectories: [folder.file("usr/data")])
    let source = SnapshotSource(folder.file("usr"), kind, reader: reader, on: host)
    let snapshot = try await agent.make(source, since: Linux.Clock.monotonicNanoseconds)
    agent.hold(snapshot, for: task)
    return snapshot.files
  }

  private func overwrite(_ path: String, with text: String) throws {
    try FileDescriptor.open(path, [.writeOnly, .truncate]).writeAll(Array(text.utf8))
  }

  @Test func tasksShareOneUntilAnythingChanges() async throws {
    let agent: HostSnapshots = agent()
    let changes: [() throws -> Void] = [
      { try folder.write("usr/lib/deep/library", "2") },
      { try overwrite(folder.file("usr/su"), with: "2") },
      { try FileDescriptor.open(folder.file("usr/lib")).setPermissions(0o700) },
      { try Files.removeTree(folder.file("usr/lib/deep")) },
      {
        try Files.rename(folder.file("usr"), to: folder.file("old"))
        try folder.write("usr/other", "")
      },
    ]

    var seen: [String] = [try await start(on: agent)]
    for change in changes {
      // The first start adds the watches, and the third relies on them.
      for _ in 1...3 { #expect(try await start(on: agent) == seen.last) }
      try change()
      seen.append(try await start(on: agent))
    }

    #expect(seen.map { try? Files.readText($0 + "/lib/deep/library") } == ["1", "2", "2", "2", nil, nil])
    #expect(seen.map { try? Files.readText($0 + "/su") } == ["1", "1", "2", "2", "2", nil])
    #expect(try FileStatus.of(seen[3] + "/lib").permissions == 0o700)
    #expect(try fileNames(in: seen[0] + "/data") == [])
  }

  @Test(arguments: [false, true]) func afterABootOnlyASyncedOneIsReused(isSynced: Bool) async throws {
    let first: String = try await start(on: agent())
    #expect(try await start(on: agent()) == first)

    if isSynced { try StoredSnapshot(at: Files.parent(of: first)).sync() }
    try overwrite(first + "/../boot", with: "earlier")
    #expect(try await (start(on: agent()) == first) == isSynced)
  }

  @Test func anOldOneStaysUntilItsLastTaskIsReleased() async throws {
    let agent: HostSnapshots = agent()
    let old: String = try await start("first", on: agent)
    _ = try await start("second", on: agent)
    try folder.write("usr/new", "")
    let new: String = try await start("third", on: agent)

    agent.release("first")
    agent.release("third")
    StoredSnapshot.removeIfUnused(Files.parent(of: old))
    #expect(Files.exists(old + "/su"))

    agent.release("second")
    try await until("the old snapshot is removed") { !Files.exists(old) }
    #expect(Files.exists(new + "/su"))
  }

  @Test func oneThatIsMadeDuringChangesShowsOneMoment() async throws {
    let places: [String] = (0..<8).map { "place\($0)/moving" }
    for place in places { try Files.makeDirectories(folder.file("usr/" + Files.parent(of: place))) }
    try folder.write("usr/\(places[0])/file", "")

    let mover: Task<Void, any Error> = Task { [folder] in
      for (from, to) in zip(places, places.dropFirst()) {
        // Spreads the moves over the time in which the snapshot is made.
        try await Task.sleep(for: .milliseconds(4))
        try Files.rename(folder.file("usr/" + from), to: folder.file("usr/" + to))
      }
    }
    let snapshot: String = try await start(on: agent())
    try await mover.value

    #expect(places.count { Files.exists("\(snapshot)/\($0)/file") } == 1)
  }

  @Test func thatOfEtcHasOnlyWhatItsReaderCanReadAndGoesAfterItsTask() async throws {
    try folder.write("usr/key", "secret")
    try FileDescriptor.open(folder.file("usr/key")).setPermissions(0o640)
    try FileDescriptor.open(folder.file("usr/lib")).setPermissions(0o750)
    try FileDescriptor.open(folder.file("usr/lib/deep/library")).setPermissions(0o644)
    let agent = agent()

    var reader = Account(name: "app", uid: 54321, gid: 54321, groups: [], home: "/")
    let others = try await start("other", on: agent, kind: .configuration, reader: reader)
    #expect(try ["su", "key"].map { try Files.readText("\(others)/\($0)") } == ["1", ""])
    #expect(try fileNames(in: others + "/lib") == [])

    reader.groups = [try FileStatus.of(folder.file("usr/key")).gid]
    let members = try await start("member", on: agent, kind: .configuration, reader: reader)
    agent.release("other")
    try await until("the unused snapshot is removed") { !Files.exists(others) }
    #expect(try ["lib/deep/library", "key"].map { try Files.readText("\(members)/\($0)") } == ["1", "secret"])
  }

  @Test func aLargeFileCountsOnlyIfItsReaderCanReadIt() async throws {
    let large = try FileDescriptor.open(folder.file("usr/large"), [.writeOnly, .create], permissions: 0o600)
    try large.truncate(to: 5 << 30)
    let agent = agent()
    let reader = Account(name: "app", uid: 54321, gid: 54321, groups: [], home: "/")

    let snapshot = try await start(on: agent, kind: .configuration, reader: reader)
    #expect(try FileStatus.of(snapshot + "/large").size == 0)

    try large.setPermissions(0o644)
    let error = await #expect(throws: SystemError.self) {
      try await start(on: agent, kind: .configuration, reader: reader)
    }
    #expect(error?.advice.hasSuffix("MiB to copy") == true)
  }

  @Test func thatOfAReplacedDirectoryIsRemoved() async throws {
    let agent = agent()
    let old = try await start("first", on: agent)
    try Files.rename(folder.file("usr"), to: folder.file("old"))
    try folder.write("usr/other", "")
    let new = try await start("second", on: agent)

    agent.release("first")
    try await until("the old snapshot is removed") { !Files.exists(old) }
    #expect(Files.exists(new + "/other"))
  }
}
