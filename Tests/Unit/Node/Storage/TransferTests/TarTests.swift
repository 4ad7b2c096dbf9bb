import Linux
import Testing
import Workload

@testable import Transfer

/// Exports and imports, each against GNU tar.
@Suite(.timeLimit(.minutes(10))) struct TarTests {
  private let trees: Trees

  init() throws {
    trees = try Trees()
    try trees.shell("cd a\n\(Trees.sample)\nmkfifo pipe; chmod 4755 deep/er/large")
  }

  @Test func anExportIsReadBackExactly() async throws {
    try await trees.export()
    try await trees.fill(from: "a.tar")
    try trees.shell("mkdir c; tar -C c --xattrs -xpf a.tar")

    for copy in ["b", "c"] { #expect(try trees.fingerprint(copy) == trees.fingerprint("a"), "\(copy)") }
  }

  @Test func aCompressedArchiveOfGNUTarIsImported() async throws {
    try trees.shell("tar -C a --xattrs --sparse -czf a.tgz .")
    try await trees.fill(from: "a.tgz")
    #expect(try trees.fingerprint("b") == trees.fingerprint("a"))
  }

  @Test(arguments: [
    "head -c -1024 a.tar >bad", "head -c 500000 a.tar >bad", ": >bad", "seq 9999 >bad", "tar -cf bad -T /dev/null",
    "tar -C a -Pcf bad --transform 's,^,../../,' text",
    "ln -s \"$PWD\" out; tar -cf bad out; tar -C a -rf bad --transform 's,^,out/,' text",
  ])
  func aBadArchiveLeavesTheVolumeEmpty(_ making: String) async throws {
    try await trees.export()
    try trees.shell(making)

    await #expect(throws: ClientError.self) { try await trees.fill(from: "bad") }
    #expect(try trees.shell("find b -mindepth 1; test ! -e text") == "b/.serai-import\n")
  }

  @Test(arguments: ["gzip -1", "xz -0"]) func aFlippedBitOfCompressedContentFailsTheImport(_ compressor: String)
    async throws
  {
    // Noise is stored as it is, so only the checksum shows the damage.
    try trees.shell("head -c 1M /dev/urandom >noise; tar -c noise | \(compressor) >bad")
    var bytes = try Files.read(trees.path + "/bad")
    bytes[bytes.count / 2] ^= 1
    try Files.replace(trees.path + "/bad", with: bytes)

    await #expect(throws: ClientError.self) { try await trees.fill(from: "bad") }
    #expect(try trees.shell("find b -mindepth 1") == "b/.serai-import\n")
  }

  @Test func theArchiveOfAnEmptyDirectoryIsTaken() async throws {
    try trees.shell("mkdir bare; tar -C bare -cf bare.tar .")
    try await trees.fill(from: "bare.tar")

    #expect(try trees.shell("find b -mindepth 1") == "")
  }

  @Test func onlyAnEmptyVolumeIsFilled() async throws {
    try await trees.export()
    try trees.shell("mkdir -p b/lost+found b/.serai-import/half")
    try await trees.fill(from: "a.tar")
    try trees.shell("test ! -e b/half; test ! -e b/.serai-import; echo newer >b/text")

    let error = await #expect(throws: ClientError.self) { try await trees.fill(from: "a.tar") }
    #expect(error?.code == .conflict)
    #expect(try trees.shell("cat b/text") == "newer\n")
  }
}
