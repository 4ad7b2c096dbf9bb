import Codec
import Linux
import Model
import Replica
import State
import Storage
import TestKit
import Testing

@testable import Server

/// What can be read of a server that does not run, and of snapshots.
@Suite(.timeLimit(.minutes(10))) struct StoppedServerTests {
  /// A server in a data directory as agents have them.
  private func server(in folder: String, snapshots: Bool = false) async throws -> TestServer {
    _ = try DataDirectory(owning: folder)
    return try await TestServer(at: folder) { configuration in
      configuration.logPath = "\(folder)/server/raft.db"
      configuration.snapshotsPath = "\(folder)/server/snapshots"
      if snapshots {
        configuration.snapshotThreshold = 5
        configuration.trailingLogs = 0
      }
    }
  }

  private func makeNamespace(_ name: String, _ server: TestServer) async throws {
    var namespace = Namespace()
    namespace.name = name
    _ = try await server.server.namespaces.upsertNamespace(namespace)
  }

  private func names(_ state: JSONValue) -> [String] {
    state["Namespaces"]?.arrayValue?.compactMap { $0["Name"]?.stringValue } ?? []
  }

  @Test func itsLogAndTheStateThatItGivesAreRead() async throws {
    let folder = try TemporaryFolder()
    let running = try await server(in: folder.path)
    let node = try await FakeNode(running, "one")
    try await running.run(makeJob("web"))
    try await makeNamespace("early", running)
    let before = running.server.raftStatus.lastIndex
    try await makeNamespace("late", running)
    await node.close()
    await running.stop()

    let summary = try LogTool.summary(ofServer: folder.path)
    #expect(summary.firstIndex == 1 && summary.count == summary.lastIndex && summary.lastIndex > before)
    var entries: [JSONValue] = []
    try LogTool.entries(ofServer: folder.path) { entries.append($0) }
    #expect(entries.count == Int(summary.count))
    #expect(entries.map { $0["Index"]?.intValue } == (1...Int64(entries.count)).map { $0 })
    let job = entries.first { $0["Type"] == "jobRegistration" }
    #expect(job.map { JSON.text($0).contains("\"ID\":\"web\"") } == true, "\(entries)")
    let secret = node.secret.description
    #expect(!entries.contains { JSON.text($0).contains(secret) }, "nobody can be that node by what is printed")

    #expect(names(try LogTool.state(ofServer: folder.path)) == ["default", "early", "late"])
    #expect(names(try LogTool.state(ofServer: folder.path, through: Int64(before))) == ["default", "early"])
    let back = Int64(before) - Int64(summary.lastIndex)
    #expect(names(try LogTool.state(ofServer: folder.path, through: back)) == ["default", "early"])
  }

  @Test func aStateBehindASnapshotIsReadAndOneBeforeItIsNot() async throws {
    let folder = try TemporaryFolder()
    let running = try await server(in: folder.path, snapshots: true)
    for number in 0..<20 { try await makeNamespace("n\(number)", running) }
    try await until("the log begins behind a snapshot") { running.server.raftStatus.snapshotIndex > 5 }
    await running.stop()
    #expect(names(try LogTool.state(ofServer: folder.path)).count == 21)
    let error = #expect(throws: ServerError.self) { try LogTool.state(ofServer: folder.path, through: 2) }
    #expect(error?.message.contains("ask for a later state") == true, "\(String(describing: error))")
  }

  /// The only server with a vote may be lost before the new ones have theirs.
  @Test func whoIsLeftWithoutAVoteGetsOne() async throws {
    let folder = try TemporaryFolder()
    let running = try await server(in: folder.path)
    await running.stop()
    let outage = try await OutageRecovery(dataDirectory: folder.path)
    let learner = RaftPeer(id: outage.id, address: "127.0.0.1:4647", isVoter: false)
    let path = try outage.write([learner])
    #expect(try Files.readText(path).contains("\"non_voter\": false"))
  }

  @Test func aQuarantinedServerIsNoSurvivor() async throws {
    let folder = try TemporaryFolder()
    let running = try await server(in: folder.path)
    running.server.snapshots.disk.remember(damage: "its disk was rolled back")
    await running.stop()

    let error = await #expect(throws: ServerError.self) { _ = try await OutageRecovery(dataDirectory: folder.path) }
    #expect(error?.message.contains("its disk was rolled back") == true)
  }

  @Test func aServerThatHasStoppedRefusesChanges() async throws {
    let running = try await TestServer()
    await running.stop()
    let error = await #expect(throws: ServerError.self) { try await makeNamespace("late", running) }
    #expect(error?.kind == .notLeader)
    try Files.removeTree(running.path)
  }

  @Test func aFolderWithoutAServerIsNamed() throws {
    let error = #expect(throws: ServerError.self) { try LogTool.summary(ofServer: "/nowhere") }
    #expect(error?.message.hasPrefix("/nowhere contains no server data") == true)
    #expect(!Files.exists("/nowhere"))
  }

  @Test func aRedactedSnapshotHasNoSecretsAndAllTheRest() async throws {
    let running = try await TestServer()
    let node = try await FakeNode(running, "one")
    var request = JobRegisterRequest()
    request.job = makeJob("web")
    var submission = JobSubmission()
    submission.source = "job \"web\" {}"
    submission.variableFlags = ["password": "hunter2"]
    request.submission = submission
    _ = try await running.server.jobs.register(request, namespace: "default")
    let saved = try await running.server.snapshots.saveSnapshot()
    let path = "\(running.path)/copy.snap"
    try Files.replace(path, with: try Files.read(saved.file.path, limit: 64 << 20), permissions: 0o600)
    #expect(contains("hunter2", in: try Files.read(path, limit: 64 << 20)))
    let before = try SnapshotTool.inspect(path)

    try SnapshotTool.redact(path)
    let bytes = try Files.read(path, limit: 64 << 20)
    #expect(!contains("hunter2", in: bytes) && contains("job \"web\" {}", in: bytes))
    let after = try SnapshotTool.inspect(path)
    #expect(after.index == before.index && after.members == before.members)
    #expect(after.counts.map(\.count) == before.counts.map(\.count))
    let secret = Binary.encode(SecretOnly(id: node.secret))
    #expect(!contains(Array(secret.suffix(16)), in: bytes))
    await node.close()
    try await running.remove()
  }

  private struct SecretOnly: Record {
    var id = Identifier.none
    init() {}
    init(id: Identifier) { self.id = id }
    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "ID", &id) }
  }

  private func contains(_ text: String, in bytes: [UInt8]) -> Bool { contains(Array(text.utf8), in: bytes) }
  private func contains(_ part: [UInt8], in bytes: [UInt8]) -> Bool {
    bytes.indices.dropLast(part.count - 1).contains {
      bytes[$0] == part[0] && bytes[$0..<$0 + part.count].elementsEqual(part)
    }
  }

  /// The disk of the server that is asked has nothing to do with it.
  @Test func aSnapshotThatIsDamagedIsRefusedWithWhatToDo() async throws {
    let running = try await TestServer()
    try await makeNamespace("kept", running)
    let saved = try await running.server.snapshots.saveSnapshot()
    var file = try Files.read(saved.file.path, limit: 64 << 20)
    file[file.count / 2] ^= 0xFF
    let refused = await #expect(throws: ServerError.self) {
      _ = try await running.server.snapshots.restoreSnapshot(file)
    }
    #expect(refused?.message.contains("copy it again from where it was saved") == true)
    #expect(refused?.message.contains(running.path) == false)
    try await running.remove()
  }

  /// A restored snapshot whose indexes are above the log's leaves the state ahead of the log.
  @Test func membersAreForcedUponAStateThatIsAheadOfItsLog() async throws {
    let old = try await TestServer()
    for number in 0..<40 { try await makeNamespace("n\(number)", old) }
    let saved = try await old.server.snapshots.saveSnapshot()
    let file = try Files.read(saved.file.path, limit: 64 << 20)
    try await old.remove()

    let new = try await TestServer()
    _ = try await new.server.snapshots.restoreSnapshot(file)
    try await makeNamespace("after", new)
    #expect(new.reader.indexOffset > 0)
    let count = new.reader.namespaces.count
    await new.stop()
    try Files.makeDirectories("\(new.path)/raft", permissions: 0o700)
    let peers = "\(new.path)/raft/peers.json"
    // It would not be one of them itself.
    let others = "[{\"id\": \"\(old.server.id)\", \"address\": \"10.0.0.1:4647\"}]"
    try Files.replace(peers, with: Array(others.utf8), permissions: 0o600)
    let refused = await #expect(throws: ServerError.self) { _ = try await TestServer(at: new.path) }
    #expect(refused?.message.contains("does not list this server") == true)
    try Files.replace(peers, with: Array("[\"127.0.0.1:4647\"]".utf8), permissions: 0o600)
    let again = try await TestServer(at: new.path)
    #expect(again.reader.namespaces.count == count)
    try await makeNamespace("later", again)
    try await again.remove()
  }
}
