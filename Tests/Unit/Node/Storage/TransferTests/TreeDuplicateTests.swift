import Testing
import Workload

@testable import Transfer

@Suite struct TreeDuplicateTests {
  @Test func onlyEqualFilesAreSharedAndTheEarlierCopyStays() async throws {
    let trees = try Trees()
    try trees.shell("mkdir c; cd a\n" + Trees.sample + "\necho old >subtle; touch -d 2020-01-01 subtle")

    try await transferring { try TreeDuplicate.write(trees.volume("a"), into: trees.volume("b")) { _ in } }
    let earlier = try trees.fingerprint("a")

    // The size and the time stay, a mode changes, and two names of one file become equal files.
    try trees.shell(
      "cd a; echo new >subtle; touch -d 2020-01-01 subtle; chmod 600 empty; cp -a text copy; mv copy deep/twin")
    try await transferring {
      try TreeDuplicate.write(trees.volume("a"), into: trees.volume("c"), sharingWith: trees.volume("b")) { _ in }
    }

    #expect(try trees.fingerprint("b") == earlier)
    #expect(try trees.fingerprint("c") == trees.fingerprint("a"))
    #expect(try trees.shell("stat -c %h c/deep/er/large c/subtle c/empty c/text") == "2\n1\n1\n1\n")
  }
}
