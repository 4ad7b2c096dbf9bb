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

  private func agent(store: String = "store") -> HostSnapshots {
    let places: HostSnapshots.Places = .init(own: folder.file(store), omitted: [folder.file("usr/data")])
    return HostSnapshots(places, runtimeDirectory: folder.file("missing"))
  }

  private func start(_ task: String = "task", on agent: HostSnapshots) async throws -> String {
    let taken = await agent.take([ChrootEntry(folder.file("usr"))], for: task)
    return try #require(taken.entries.first?.snapshots[folder.file("usr")], "\(taken.notes)")
  }

  private func overwrite(_ path: String, with text: String) throws {
    try FileDescriptor.open(path, [.writeOnly, .truncate]).writeAll(Array(text.utf8))
  }

  /// After several starts the directory is watched, and no longer compared.
  @Test(arguments: [0, 4]) func tasksShareOneUntilAnythingChanges(moreStarts: Int) async throws {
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
      for _ in 0..<moreStarts { #expect(try await start(on: agent) == seen.last) }
      try change()
      seen.append(try await start(on: agent))
    }

    #expect(seen.map { try? Files.readText($0 + "/lib/deep/library") } == ["1", "2", "2", "2", nil, nil])
    #expect(seen.map { try? Files.readText($0 + "/su") } == ["1", "1", "2", "2", "2", nil])
    #expect(try FileStatus.of(seen[3] + "/lib").permissions == 0o700)
    #expect(try fileNames(in: seen[0] + "/data") == [])
  }

  @Test func theNextAgentReusesOneUnlessAPowerCutHasDamagedIt() async throws {
    let first: String = try await start(on: agent())
    try overwrite(first + "/../boot", with: "earlier")
    #expect(try await start(on: agent()) == first)

    try overwrite(first + "/su", with: "\0")
    let second: String = try await start(on: agent())
    #expect(try Files.readText(second + "/su") == "1")
  }

  @Test func anOldOneStaysUntilItsLastTaskIsReleased() async throws {
    let agent: HostSnapshots = agent()
    let old: String = try await start("first", on: agent)
    _ = try await start("second", on: agent)
    try folder.write("usr/new", "")
    let new: String = try await start("third", on: agent)

    agent.release("first")
    agent.release("third")
    StoredSnapshot.removeUnused(in: folder.file("store"))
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

  @Test func aTaskThatGetsNoneStartsAndIsTold() async throws {
    try folder.write("file", "")
    let entries: [ChrootEntry] = [ChrootEntry(folder.file("usr"))]
    let taken = await agent(store: "file/store").take(entries, for: "task")
    #expect(taken.entries == entries)
    #expect(taken.notes.first?.contains("no snapshot of it could be made") == true)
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
