import Drivers
import Linux
import TestKit
import Testing

@testable import Workload

@Suite struct TaskPathTests {
  private let directories = TaskDirectories(allocation: "/data/alloc/x", task: "web")

  @Test(arguments: [
    ("local/a", "/data/alloc/x/web", "local/a"), ("/local/a", "/data/alloc/x/web", "local/a"),
    ("/secrets//a/./b", "/data/alloc/x/web", "secrets/a/b"), ("/alloc/data/a", "/data/alloc/x/alloc", "data/a"),
    ("alloc/data/a", "/data/alloc/x/alloc", "data/a"), ("/data/alloc/x/web/local/a", "/data/alloc/x/web", "local/a"),
    ("/data/alloc/x/alloc/data", "/data/alloc/x/alloc", "data"), ("", "/data/alloc/x/web", ""),
    ("/etc/passwd", "/data/alloc/x/web", "etc/passwd"), ("../alloc/data/a", "/data/alloc/x/alloc", "data/a"),
    ("local/../../alloc/a", "/data/alloc/x/alloc", "a"), ("../web/local/a", "/data/alloc/x/web", "local/a"),
    ("local/b/../a", "/data/alloc/x/web", "local/a"),
  ]) func placesOfATaskAreFound(_ path: String, _ base: String, _ relative: String) {
    let place = TaskPath(path, directories)
    #expect(place?.base == base && place?.relative == relative)
  }

  @Test(arguments: [
    "../x", "..", "../alloc/../../x", "../../x/web/local/a", "local/../../other/local/a", "/alloc/../../x", "a\0b",
  ])
  func nothingElseOfTheHostIs(_ path: String) { #expect(TaskPath(path, directories) == nil) }

  /// Advisories: CVE-2024-1329.
  @Test func filesAreWrittenAndLinksAreNotFollowed() throws {
    let folder = try TemporaryFolder()
    try Files.makeDirectories(folder.path + "/web/local", permissions: 0o777)
    let directories = TaskDirectories(allocation: folder.path, task: "web")
    let place = try #require(TaskPath("local/deep/file", directories))
    #expect(try place.write(Array("one".utf8), permissions: 0o640, owner: nil))
    #expect(try !place.write(Array("one".utf8), permissions: 0o640, owner: nil), "the same text is no change")
    #expect(try place.read(limit: 10) == Array("one".utf8))
    #expect(try FileStatus.of(folder.path + "/web/local/deep/file").permissions & 0o777 == 0o640)
    let local = try FileDescriptor.open(folder.path + "/web/local", [.readOnly, .directory])
    try local.makeSymbolicLink("out", to: folder.path)
    try local.makeSymbolicLink("link", to: folder.path + "/victim")
    let through = try #require(TaskPath("local/out/file", directories))
    #expect(throws: SystemError.self) { try through.write([1], permissions: 0o644, owner: nil) }
    let replaced = try #require(TaskPath("local/link", directories))
    #expect(throws: SystemError.self) { try replaced.read(limit: 10) }
    #expect(try replaced.write([1], permissions: 0o644, owner: nil))
    #expect(!Files.exists(folder.path + "/victim") && !Files.exists(folder.path + "/file"))
  }

  @Test func aFileIsMadeExecutableAndNothingElseIs() throws {
    let folder = try TemporaryFolder()
    try Files.makeDirectories(folder.path + "/web/local", permissions: 0o700)
    let directories = TaskDirectories(allocation: folder.path, task: "web")
    func isMade(_ path: String) throws -> Bool { try #require(TaskPath(path, directories)).makeExecutable() }
    let run = try #require(TaskPath("local/run", directories))
    try run.write(Array("#!/bin/sh\n".utf8), permissions: 0o640, owner: nil)
    let local = try FileDescriptor.open(folder.path + "/web/local", [.readOnly, .directory])
    try local.makeSymbolicLink("link", to: "run")
    #expect(try !isMade("local/link") && !isMade("local") && !isMade("local/nothing"))
    #expect(try FileStatus.of(folder.path + "/web/local").permissions & 0o777 == 0o700)
    #expect(try FileStatus.of(folder.path + "/web/local/run").permissions & 0o777 == 0o640)
    #expect(try isMade("local/run"))
    #expect(try FileStatus.of(folder.path + "/web/local/run").permissions & 0o777 == 0o755)
  }
}
