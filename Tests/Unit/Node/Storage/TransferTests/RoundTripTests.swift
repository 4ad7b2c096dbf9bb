import FileTrees
import Linux
import TestKit
import Testing
import Workload

@testable import Transfer

/// Generated trees come back whole from every kind of copy, and from GNU tar in both directions.
@Suite(.timeLimit(.minutes(10))) struct TreeRoundTripTests {
  private static let generator: String =
    "python3 \(Programs.packageFolder)/Tests/Unit/Node/Storage/TransferTests/generated_tree.py"
  private let trees: Trees

  init() throws { trees = try Trees() }

  private func describe(_ folder: String) throws -> Set<Substring> {
    Set(try trees.shell("\(Self.generator) describe \(folder)").split(separator: "\n"))
  }

  @Test(arguments: 1...2) func everyCopyEqualsTheOriginal(seed: Int) async throws {
    try trees.shell("\(Self.generator) make a \(seed); mkdir sent copied to-tar from-tar from-text-acls")
    let original = try describe("a")
    try #require(original.count > 300)

    try await trees.export()
    try await trees.fill(from: "a.tar")
    try await transfer(trees.volume("a"), to: trees.volume("sent"))
    try TreeWriter.copy(try trees.volume("a").root.descriptor, to: try trees.volume("copied").root.descriptor)

    try trees.shell(
      """
      tar -C to-tar --xattrs --xattrs-include='*' --numeric-owner --delay-directory-restore -xpf a.tar
      tar -C a --sparse --xattrs --acls -cf both.tar .
      tar -C a --sparse --xattrs --xattrs-exclude='system.*' --acls -cf text.tar .
      """)
    try await trees.fill("from-tar", from: "both.tar")
    try await trees.fill("from-text-acls", from: "text.tar")

    for copy in ["b", "sent", "copied", "to-tar", "from-tar", "from-text-acls"] {
      let differences = Array(try describe(copy).symmetricDifference(original).sorted().prefix(4))
      #expect(differences.isEmpty, "\(copy)")
    }
  }

  @Test func anACLLosesOnlyTheEntriesOfUnknownUsers() async throws {
    try trees.shell(
      """
      python3 -c 'import tarfile
      member = tarfile.TarInfo("file")
      acl = "user::rw-,user:root:rw-,user:no-such-user:rw-,group::---,mask::rw-,other::---"
      member.pax_headers = {"SCHILY.acl.access": acl}
      with tarfile.open("a.tar", "w") as archive: archive.addfile(member)'
      """)
    try await trees.fill(from: "a.tar")

    let users = try trees.shell("tar --acls -cf - b/file | grep -ao 'user:[^:]*:'")
    #expect(users.split(separator: "\n") == ["user::", "user:root:"])
    #expect(try trees.shell("ls -l b/file").hasPrefix("-rw-rw----+"))
  }

  @Test func anExportTakesNoPathThatAnImportWouldRefuse() async throws {
    let longest = "." + String(repeating: "/" + String(repeating: "x", count: 177), count: 23)
    try #require(longest.utf8.count == TreePath.mostBytes)
    let deepest = try trees.volume("a").makeWriter().directory(TreePath(longest))

    try await trees.export()
    try await trees.fill(from: "a.tar")
    #expect(try describe("a") == describe("b"))

    try deepest.descriptor.makeDirectory("x")
    let error = await #expect(throws: SystemError.self) { try await trees.export() }
    #expect(error?.errno == .nameTooLong)
  }

  @Test func theSmallestHolesAreFilledWhenThereAreTooMany() throws {
    let block: Int64 = 64 << 10
    let file = try trees.volume("a").makeWriter().makeFile(TreePath("sparse"))
    for number: Int64 in [0, 2, 100, 102] {
      try file.descriptor.writeAll([UInt8](repeating: 1, count: Int(block)), at: number * block)
    }

    let content = FileContent(file: file, size: 103 * block)
    #expect(try content.extents(atMost: 4).count == 4)
    #expect(try content.extents(atMost: 3) == [0..<3 * block, 100 * block..<103 * block])
  }
}
