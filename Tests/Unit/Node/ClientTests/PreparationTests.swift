import Drivers
import Linux
import Testing

@testable import Client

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

  @Test func filesAreWrittenAndLinksAreNotFollowed() throws {
    let folder = "/tmp/serai-path-\(UInt64.random(in: 0 ... .max))"
    try Files.makeDirectories(folder + "/web/local", permissions: 0o777)
    defer { try? Files.removeTree(folder) }
    let directories = TaskDirectories(allocation: folder, task: "web")
    let place = try #require(TaskPath("local/deep/file", directories))
    #expect(try place.write(Array("one".utf8), permissions: 0o640, owner: nil))
    #expect(try !place.write(Array("one".utf8), permissions: 0o640, owner: nil), "the same text is no change")
    #expect(try place.read(limit: 10) == Array("one".utf8))
    #expect(try FileStatus.of(folder + "/web/local/deep/file").permissions & 0o777 == 0o640)
    let local = try FileDescriptor.open(folder + "/web/local", [.readOnly, .directory])
    try local.makeSymbolicLink("out", to: folder)
    try local.makeSymbolicLink("link", to: folder + "/victim")
    let through = try #require(TaskPath("local/out/file", directories))
    #expect(throws: SystemError.self) { try through.write([1], permissions: 0o644, owner: nil) }
    let replaced = try #require(TaskPath("local/link", directories))
    #expect(throws: SystemError.self) { try replaced.read(limit: 10) }
    #expect(try replaced.write([1], permissions: 0o644, owner: nil))
    #expect(!Files.exists(folder + "/victim") && !Files.exists(folder + "/file"))
  }

  @Test func aFileIsMadeExecutableAndNothingElseIs() throws {
    let folder = "/tmp/serai-path-\(UInt64.random(in: 0 ... .max))"
    try Files.makeDirectories(folder + "/web/local", permissions: 0o700)
    defer { try? Files.removeTree(folder) }
    let directories = TaskDirectories(allocation: folder, task: "web")
    func isMade(_ path: String) throws -> Bool { try #require(TaskPath(path, directories)).makeExecutable() }
    let run = try #require(TaskPath("local/run", directories))
    try run.write(Array("#!/bin/sh\n".utf8), permissions: 0o640, owner: nil)
    let local = try FileDescriptor.open(folder + "/web/local", [.readOnly, .directory])
    try local.makeSymbolicLink("link", to: "run")
    #expect(try !isMade("local/link") && !isMade("local") && !isMade("local/nothing"))
    #expect(try FileStatus.of(folder + "/web/local").permissions & 0o777 == 0o700)
    #expect(try FileStatus.of(folder + "/web/local/run").permissions & 0o777 == 0o640)
    #expect(try isMade("local/run"))
    #expect(try FileStatus.of(folder + "/web/local/run").permissions & 0o777 == 0o755)
  }
}
