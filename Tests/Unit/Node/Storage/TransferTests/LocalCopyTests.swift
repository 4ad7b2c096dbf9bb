import Testing
import Workload

@testable import Transfer

@Suite struct LocalCopyTests {
  @Test func theLastPassCopiesOnlyTheChanges() async throws {
    let trees = try Trees()
    try trees.shell("cd a\n" + Trees.sample)

    try await transferring {
      var copy = try LocalCopy(of: trees.volume("a"), at: trees.path + "/b")
      let first = try await copy.update(isLive: true) {}
      try trees.shell("rm a/empty; echo new >a/new")
      let last = try await copy.update(isLive: false) {}
      #expect(first > 1_000_000 && last == 4)
    }
    #expect(try trees.fingerprint("a") == trees.fingerprint("b"))
  }

  @Test func aChangeDuringTheLastPassFailsIt() async throws {
    let trees = try Trees()
    let error = await #expect(throws: ClientError.self) {
      try await transferring {
        var copy = try LocalCopy(of: trees.volume("a"), at: trees.path + "/b")
        _ = try await copy.update(isLive: false) { try trees.shell("echo >>a/log") }
      }
    }
    #expect(error?.code == .conflict)
  }
}
