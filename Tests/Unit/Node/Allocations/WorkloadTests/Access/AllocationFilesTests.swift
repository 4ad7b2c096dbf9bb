import Codec
import Glibc
import Linux
import Model
import Supervisor
import Testing

@testable import Workload

@Suite struct AllocationFilesTests {
  private func withDirectory(_ body: (String, AllocationFiles) async throws -> Void) async throws {
    let path = "/var/tmp/serai-files-" + (try Randomness.bytes(6).map { String($0, radix: 16) }.joined())
    try AllocationDirectory(path).ensure()
    try AllocationDirectory(path).ensure(task: "web", owner: (geteuid(), getegid()))
    defer { try? Files.removeTree(path) }
    try await body(path, AllocationFiles(directory: path, tasks: ["web"]))
  }

  /// Writes a file as the supervisor does, which can give it away only as root.
  private func writeLog(_ path: String, _ text: String) throws {
    try Files.replace(path, with: Array(text.utf8))
    if geteuid() == 0 { try #require(chown(path, LogFiles.owner, LogFiles.owner) == 0) }
  }

  @Test func aListingHasALimit() async throws {
    try await withDirectory { _, files in
      let bytes = try await files.list("web").map { JSON.encode($0).count }.reduce(0, +)
      let listed = try await files.list("web", mostBytes: bytes)
      #expect(listed.count == 3)

      let error = await #expect(throws: ClientError.self) { try await files.list("web", mostBytes: bytes - 1) }
      #expect(error?.message.contains("the listing of web exceeds") == true)
    }
  }

  @Test func directoriesHaveTheModesOfTheLayout() async throws {
    try await withDirectory { path, files in
      #expect(try await files.list("").map(\.name) == ["alloc", "web"])
      let web = try await files.list("web")
      #expect(web.map(\.name) == ["local", "secrets", "tmp"])
      #expect(web.map(\.fileMode) == ["drwxrwxrwx", "drwx------", "dtrwxrwxrwx"])
      #expect(try FileStatus.of(path + "/.layers").permissions == 0o700)
    }
  }

  @Test func aLogIsOneTextOverItsFiles() async throws {
    try await withDirectory { path, files in
      for (index, text) in [(3, "abc"), (4, "def"), (10, "gh")] {
        try writeLog("\(path)/alloc/logs/web.stdout.\(index)", text)
      }
      func read(_ offset: Int64, fromEnd: Bool = false) async throws -> String {
        var reader = try await LogReader.open(
          files, task: "web", kind: .stdout, offset: offset, fromEnd: fromEnd, follows: false, mayGrow: { false })
        var text = ""
        while let frame = try await reader.next() { text += String(decoding: frame.data.bytes, as: UTF8.self) }
        return text
      }
      #expect(try await read(0) == "abcdefgh")
      #expect(try await read(4) == "efgh")
      #expect(try await read(3) == "defgh")
      #expect(try await read(3, fromEnd: true) == "fgh")
      #expect(try await read(100, fromEnd: true) == "abcdefgh")
      #expect(try await read(100) == "")
      var none = try await LogReader.open(
        files, task: "web", kind: .stderr, offset: 0, fromEnd: false, follows: false, mayGrow: { false })
      #expect(try await none.next() == nil)
    }
  }

  /// A task that writes faster than it is read would be read for ever.
  @Test func whoDoesNotFollowReadsWhatWasThere() async throws {
    try await withDirectory { path, files in
      let name = "alloc/logs/web.stdout.0"
      try writeLog("\(path)/\(name)", "abc")
      var log = try await LogReader.open(
        files, task: "web", kind: .stdout, offset: 1, fromEnd: false, follows: false, mayGrow: { true })
      var file = try await files.stream(name, offset: 1, fromEnd: false, follow: false)
      try writeLog("\(path)/\(name)", "abcdef")
      #expect(try await log.next()?.data.bytes == Array("bc".utf8))
      #expect(try await log.next() == nil)
      try Files.remove("\(path)/\(name)")
      #expect(try await file.next()?.data.bytes == Array("bc".utf8), "also when it is deleted meanwhile")
      #expect(try await file.next() == nil)
    }
  }

  @Test(arguments: [Int64.min, -1]) func anOffsetBeforeTheBeginningIsRefused(offset: Int64) async throws {
    try await withDirectory { path, files in
      try writeLog("\(path)/alloc/logs/web.stdout.0", "abc")
      for fromEnd in [false, true] {
        await #expect(throws: ClientError.self, "from the end: \(fromEnd)") {
          _ = try await files.stream("alloc/logs/web.stdout.0", offset: offset, fromEnd: fromEnd, follow: false)
        }
      }
    }
  }

  @Test func pathsAreKeptInside() throws {
    let files = AllocationFiles(directory: "/x", tasks: ["web"])
    #expect(try files.checked("/") == "." && files.checked("a//b/./c/..") == "a/b")
    for path in ["..", "a/../..", "web/secrets", "/web//secrets/x", ".layers/web", "a\0b"] {
      #expect(throws: ClientError.self, "\(path)") { try files.checked(path) }
    }
    #expect(try files.checked("other/secrets") == "other/secrets")
  }
}
