import Codec
import HTTP
import Linux
import Log
import Synchronization
import TestKit
import Testing

@testable import LogForwarding

/// Log files written by the test, and an HTTP server in Loki's place.
private final class Bench: Sendable {
  private final class Receiver: Sendable {
    let lines = Mutex<[String]>([])
    let answer = Mutex<@Sendable ([String]) -> Int>({ _ in 204 })
  }

  let folder: String
  let state: String
  private let receiver = Receiver()
  private let server: HTTPServer

  /// - Parameter hasOwnDisk: the log files are on another file system than the state, as with an enforced disk.
  init(hasOwnDisk: Bool = false) throws {
    folder = try TemporaryFolder.makePath(permissions: 0o755)
    state = hasOwnDisk ? try TemporaryFolder.makePath(in: "/dev/shm") : folder + "/state"
    server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { [receiver] request in
      let streams = (try? JSON.decode(JSONValue.self, from: request.body))?["streams"]?.arrayValue ?? []
      let lines = streams.flatMap { $0["values"]?.arrayValue ?? [] }.compactMap { $0.arrayValue?.last?.stringValue }
      let status = receiver.answer.withLock { $0(lines) }
      if status == 204 { receiver.lines.withLock { $0 += lines } }
      return HTTPResponse(status: HTTPStatus(status))
    }
    try server.start()
  }

  deinit {
    try? Files.removeTree(folder)
    Task { [server] in await server.stop(drain: .zero) }
  }

  var lines: [String] { receiver.lines.withLock { $0 } }
  func answer(_ status: @escaping @Sendable ([String]) -> Int) { receiver.answer.withLock { $0 = status } }
  func path(_ file: Int, _ allocation: String = "a") -> String { "\(folder)/\(allocation)/alloc/logs/t.stdout.\(file)" }

  func append(_ text: String, to file: Int = 0, of allocation: String = "a") throws {
    try Files.makeDirectories(Files.parent(of: path(file, allocation)))
    try FileDescriptor.open(path(file, allocation), [.writeOnly, .create, .append]).writeAll(Array(text.utf8))
  }

  func start(_ allocations: [String] = ["a"], isRestored: Bool = false, backlog: Int64 = 1 << 20) throws -> LogForwarder
  {
    var sink = LogSinkConfiguration(name: "s", kind: .loki(url: "http://\(server.addresses[0])/", headers: [:]))
    sink.maxBacklogBytes = backlog
    let forwarder = LogForwarder(sinks: [sink], directory: state, log: .silent)
    for id in allocations {
      var source = LogSource()
      (source.allocation, source.directory, source.tasks) = (id, "\(folder)/\(id)", ["t": 100])
      forwarder.add(source, isRestored: isRestored)
    }
    try forwarder.start()
    return forwarder
  }

  func delete(_ allocation: String, _ forwarder: LogForwarder) throws {
    forwarder.release(allocation: allocation)
    try Files.removeTree("\(folder)/\(allocation)")
  }
}

extension LogForwarder {
  fileprivate var figures: LogSinkStatistics { statistics["s"] ?? LogSinkStatistics() }

  fileprivate func end() async {
    await withCheckedContinuation { continuation in
      try? DetachedThread.start {
        self.stop(within: 30_000_000_000)
        continuation.resume()
      }
    }
  }
}

@Suite(.timeLimit(.minutes(2))) struct ForwarderTests {
  @Test func aRestartResumesBehindTheLastWholeLine() async throws {
    let bench = try Bench()
    try bench.append("one\n")
    await (try bench.start()).end()
    try bench.append("tw")
    try bench.append("o\nthree\n", to: 1)
    let second = try bench.start(isRestored: true)
    await second.end()
    #expect(bench.lines == ["one", "two", "three"])
    #expect(second.figures.forwardedBytes == 10 && second.figures.pendingBytes == 0)
  }

  @Test func rotatedFilesAreCountedWhileTheReceiverIsDown() async throws {
    let bench = try Bench()
    bench.answer { _ in 503 }
    try bench.append("held\n")
    let forwarder = try bench.start()
    try await until(within: 120) { !forwarder.figures.isUp }
    try bench.append("kept\n", to: 2)
    try Files.remove(bench.path(0))
    try await until(within: 120) { forwarder.figures.droppedBytes == [.rotated: 195] }
    bench.answer { _ in 204 }
    try await until(within: 120) { bench.lines == ["held", "kept"] && forwarder.figures.isUp }
    await forwarder.end()
  }

  @Test func aNewSinkDoesNotCountWhatWasRotatedBeforeIt() async throws {
    let bench = try Bench()
    try bench.append("late\n", to: 5)
    let forwarder = try bench.start(isRestored: true)
    await forwarder.end()
    #expect(bench.lines == ["late"] && forwarder.figures.droppedBytes.isEmpty)
  }

  @Test func theBacklogOfDeletedAllocationsIsBoundedAndSurvivesARestart() async throws {
    let bench = try Bench()
    bench.answer { _ in 429 }
    try bench.append("held\n")
    let first = try bench.start(["a", "old", "new"], backlog: 20_000)
    try await until(within: 120) { !first.figures.isUp }
    for name in ["old", "new"] {
      try bench.append("last of \(name)", of: name)
      try bench.delete(name, first)
    }
    try await until(within: 120) { first.figures.droppedBytes == [.backlog: 11] }
    await first.end()
    bench.answer { _ in 204 }
    await (try bench.start(isRestored: true)).end()
    #expect(bench.lines.sorted() == ["held", "last of new"])
    #expect(try FileDescriptor.open(bench.folder + "/state", [.directory]).entries().map(\.name) == ["a"])
  }

  @Test(arguments: [true, false]) func theBacklogOfAnEnforcedDiskIsCopiedOrCounted(fits: Bool) async throws {
    let bench = try Bench(hasOwnDisk: true)
    let lines = (1...10_000).map { "line \($0)" }
    let text = lines.map { $0 + "\n" }.joined()
    bench.answer { _ in 503 }
    try bench.append(text)
    let forwarder = try bench.start(backlog: fits ? 1 << 20 : 20_000)
    try await until(within: 120) { !forwarder.figures.isUp }

    try bench.delete("a", forwarder)
    bench.answer { _ in 204 }
    try await until(within: 120) {
      forwarder.figures.forwardedBytes + forwarder.figures.droppedBytes[.backlog, default: 0] == Int64(text.utf8.count)
    }
    await forwarder.end()
    #expect((bench.lines == lines) == fits)
  }

  @Test func aStreamWhoseFilesWereDeletedIsFollowedFromItsNewStart() async throws {
    let bench = try Bench()
    try bench.append("old\n", to: 2)
    await (try bench.start(isRestored: true)).end()

    try Files.remove(bench.path(2))
    try bench.append("new\n")
    let forwarder = try bench.start(isRestored: true)
    await forwarder.end()
    #expect(bench.lines == ["old", "new"] && forwarder.figures.droppedBytes.isEmpty)
  }

  @Test func aFileThatWasSeenMissingIsReadFromItsStartHoweverLongItIs() throws {
    let bench = try Bench()
    try bench.append("old\n")
    let folder = try FileDescriptor.open(Files.parent(of: bench.path(0)), [.readOnly, .directory])
    var reader = StreamReader(StreamName(task: "t", isError: false), fileBytes: 100, cursor: Cursor())
    _ = try reader.look(in: folder, now: 0)
    _ = reader.discard()

    try Files.remove(bench.path(0))
    _ = try reader.look(in: folder, now: 1)
    try bench.append("longer than before\n")
    _ = try reader.look(in: folder, now: 2)
    #expect(reader.pendingBytes == 19)
  }

  @Test func aBatchThatIsTooLargeIsSplitAndARefusedOneIsCounted() async throws {
    let bench = try Bench()
    bench.answer { lines in lines.count > 1 ? 413 : lines == ["bad"] ? 400 : 204 }
    try bench.append("1\nbad\n2\n3\n4\n")
    let forwarder = try bench.start()
    await forwarder.end()
    #expect(bench.lines == ["1", "2", "3", "4"])
    #expect(forwarder.figures.droppedBytes == [.rejected: 4] && forwarder.figures.forwardedLines == 4)
  }
}
