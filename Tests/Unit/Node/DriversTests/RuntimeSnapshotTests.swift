import Isolation
import Linux
import TestKit
import Testing

@testable import Drivers

/// Which snapshots of a Java runtime a task gets.
@Suite struct RuntimeSnapshotTests {
  private let folder: TemporaryFolder
  private let home: String

  init() throws {
    folder = try TemporaryFolder(files: ["usr/jdk-17/bin/java": "1", "etc/jdk-17/conf/security": "rules"])
    home = folder.file("usr/jdk-17")
  }

  /// A start under a new agent.
  private func start(store: String = "store") async throws -> (snapshots: [ChrootEntry], notes: [String]) {
    var sandbox = Sandbox(command: Command("java"))
    sandbox.root = Root(taskDirectory: "/task", layersDirectory: "/layers", entries: [ChrootEntry(folder.path)])

    let snapshots = RuntimeSnapshots(directory: folder.file(store), runtimeDirectory: folder.file("missing"))
    return try await snapshots.withSnapshot(of: home, in: sandbox) { sandbox, notes in
      (sandbox.root?.entries.filter(\.isSnapshot) ?? [], notes)
    }
  }

  @Test func tasksShareOneUntilTheRuntimeChanges() async throws {
    let first: ChrootEntry = try #require(try await start().snapshots.first)
    #expect(try FileStatus.of(first.source + "/bin/java").inode == FileStatus.of(home + "/bin/java").inode)
    #expect(try await start().snapshots == [first])

    try folder.write("usr/jdk-17/bin/java", "2")
    let second: ChrootEntry = try #require(try await start().snapshots.first)
    #expect(try Files.readText(first.source + "/bin/java") == "1")
    #expect(try Files.readText(second.source + "/bin/java") == "2")
  }

  @Test func aConfigurationOfTheSameVersionIsKeptToo() async throws {
    let directory = try FileDescriptor.open(home, [.readOnly, .directory])
    try directory.makeSymbolicLink("conf", to: folder.file("etc/jdk-17/conf"))
    try directory.makeSymbolicLink("certificates", to: folder.file("etc"))

    #expect(try await start().snapshots.map(\.target).sorted() == [folder.file("etc/jdk-17"), home])
  }

  @Test func aTaskThatGetsNoneStartsAndIsTold() async throws {
    try folder.write("file", "")
    let started = try await start(store: "file/store")
    #expect(started.snapshots.isEmpty)
    #expect(started.notes.first?.contains("no snapshot of it could be made") == true)
  }
}
