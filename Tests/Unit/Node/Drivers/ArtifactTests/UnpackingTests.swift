import Linux
import Testing

@testable import Artifact

/// What is made of archives and compressed files.
@Suite(.timeLimit(.minutes(10))) struct ArtifactUnpackingTests {
  @Test func aPatternMustMatchExactlyOneEntry() async throws {
    let tar = Tar().file("app-1.2/bin/run", "run").file("app-1.2/doc/a", "a").file("other/b", "b").bytes
    try await Scratch.with(["/a.tar": tar]) { scratch in
      try await scratch.fetch("/a.tar//app-*", destination: "one")
      #expect(try scratch.entries("one").sorted() == ["bin", "doc"])
      try await scratch.fetch("/a.tar//*/[a-c]i%3F/", destination: "two")
      #expect(try scratch.entries("two") == ["run"])
      try await scratch.fetch("/a.tar//other/b", destination: "three")
      #expect(try scratch.text("three/b") == "b")
      await expectFailure("exactly one") { try await scratch.fetch("/a.tar//*") }
      await expectFailure("has no \"x*\"") { try await scratch.fetch("/a.tar//x*") }
    }
  }

  @Test func modeFileTakesTheOnlyFileOfAnArchive() async throws {
    try await Scratch.with([
      "/one.tar": Tar().directory("d/").file("d/tool", "x", mode: 0o755).bytes,
      "/none.tar": Tar().directory("d/").bytes,
      "/two.tar": Tar().file("a", "a").file("b", "b").bytes,
    ]) { scratch in
      await expectFailure("has more") { try await scratch.fetch("/two.tar", destination: "local/x", mode: .file) }
      await expectFailure("has none") { try await scratch.fetch("/none.tar", destination: "local/x", mode: .file) }
      #expect(try scratch.entries("local").isEmpty)
      try await scratch.fetch("/one.tar", destination: "local/x", mode: .file)
      #expect(try scratch.text("local/x") == "x" && scratch.status("local/x").permissions == 0o755)
      try await scratch.fetch("/two.tar//b", destination: "local/y", mode: .file)
      #expect(try scratch.text("local/y") == "b")
    }
  }

  @Test func filenameRenamesAFileAndDoesNotChooseTheFormat() async throws {
    try await Scratch.with(["/a b": Array("text".utf8), "/a.tar": Tar().file("a", "a").bytes]) { scratch in
      try await scratch.fetch("/a b?filename=as+is.zip")
      try await scratch.fetch("/a.tar", options: ["filename": "unused"])
      #expect(try scratch.entries("local").sorted() == ["a", "as is.zip"])
    }
  }

  /// Advisories: CVE-2025-8959.
  @Test func absoluteLinksAreKeptAndNeverFollowed() async throws {
    try await Scratch.with([:]) { scratch in
      let outside = scratch.folder + "/outside"
      try Files.makeDirectories(outside)
      try Files.replace(outside + "/kept", with: Array("kept".utf8))
      let linked = Tar().link("out", to: outside)
      func fetch(_ tar: Tar) async throws {
        try Files.replace(scratch.folder + "/a.tar", with: tar.bytes)
        try await scratch.fetch(source: scratch.folder + "/a.tar")
      }
      try await fetch(linked.link("f", to: outside + "/kept").file("f", "new"))
      #expect(try Files.readLink(scratch.folder + "/task/local/out") == outside)
      for tar in [
        linked.file("out/x", "x"), linked.file("out/\u{301}x", "x"), linked.directory("out/"),
        linked.hardLink("copy", to: "out/kept"),
      ] { await expectFailure("nothing is written through it") { try await fetch(tar) } }
      #expect(try scratch.entries("../outside") == ["kept"] && scratch.text("../outside/kept") == "kept")
    }
  }

  @Test(.enabled(if: Scratch.has("python3"))) func namesKeepTheirBytes() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        """
        python3 -c 'import zipfile; zipfile.ZipFile("a.zip", "w").writestr("日本/café.txt", "x")'
        mkdir d; echo > "d/$(printf 'caf\\351')"; echo > d/é; tar -C d -cf a.tar .; tar -C d --format=pax -cf b.tar é
        """)
      try await scratch.fetch(source: scratch.folder + "/a.zip//日*")
      #expect(try scratch.text("local/café.txt") == "x")
      try await scratch.fetch(source: scratch.folder + "/a.tar", to: "a")
      try await scratch.fetch(source: scratch.folder + "/b.tar", to: "b")
      try await scratch.shell("diff -r d task/a; test -f task/b/é")
    }
  }

  @Test func everyCompressionOfAnArchiveIsUndoneAtMostTwice() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        """
        seq 50000 >text; tar -cf a.tar text; gzip <a.tar | gzip >twice.tgz; gzip <twice.tgz >thrice.tgz
        xz -0 <a.tar >a.txz; xz -0 --format=lzma <a.tar >lzma.txz; python3 -m zipfile -c a.zip text
        python3 -c 'import bz2; open("a.tbz2", "wb").write(bz2.compress(open("a.tar", "rb").read(), 1))'
        """)
      for name in ["twice.tgz", "a.txz", "lzma.txz", "a.tbz2", "a.zip"] {
        try await scratch.fetch(source: "\(scratch.folder)/\(name)", to: name)
        try await scratch.shell("cmp text task/\(name)/text")
      }
      await expectFailure("cannot be unpacked") { try await scratch.fetch(source: scratch.folder + "/thrice.tgz") }
    }
  }

  @Test func aDamagedFirstBlockIsNotTakenForAnEmptyFile() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell("seq 30000 | xz -0 >whole.xz; head -c 100 whole.xz >short.xz; : | xz -0 >empty.xz")

      await expectFailure("cannot be unpacked") { try await scratch.fetch(source: scratch.folder + "/short.xz") }
      #expect(try scratch.entries("local").isEmpty)

      try await scratch.fetch(source: scratch.folder + "/empty.xz")
      try await scratch.shell("cmp task/local/empty /dev/null")
    }
  }

  @Test func aBzip2FileThatEndsInItsHeaderIsRefused() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        """
        python3 -c 'import bz2; open("short.bz2", "wb").write(bz2.compress(b"text")[:12])'
        python3 -c 'import bz2; open("empty.bz2", "wb").write(bz2.compress(b""))'
        """)

      await expectFailure("not in bzip2") { try await scratch.fetch(source: scratch.folder + "/short.bz2") }
      #expect(try scratch.entries("local").isEmpty)

      try await scratch.fetch(source: scratch.folder + "/empty.bz2")
      try await scratch.shell("cmp task/local/empty /dev/null")
    }
  }

  @Test(arguments: ["gnu", "pax"]) func aSparseFileKeepsItsLastHole(format: String) async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        """
        mkdir in; head -c \(ArchiveStream.chunkBytes) /dev/urandom >in/whole-chunk; echo x >in/short
        truncate -s 1M in/only-hole in/whole-chunk in/short; tar -C in --sparse --format=\(format) -cf a.tar .
        """)
      try await scratch.fetch(source: scratch.folder + "/a.tar")
      try await scratch.shell("diff -r in task/local")
    }
  }

  @Test func theChecksumBehindTheEndOfAnArchiveIsVerified() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell("head -c 100K /dev/urandom >noise; tar --record-size=1M -c noise | xz -0 >a.txz")
      var bytes = try Files.read(scratch.folder + "/a.txz")
      bytes[bytes.count / 4] ^= 1
      try Files.replace(scratch.folder + "/a.txz", with: bytes)

      await expectFailure("cannot be unpacked") { try await scratch.fetch(source: scratch.folder + "/a.txz") }
    }
  }

  @Test(arguments: [1, 7, 1 << 20], [false, true])
  func gzipMembersMayEndAnywhereInAChunk(chunkBytes: Int, hasDigest: Bool) async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell("seq 60000 >text; (gzip <text; gzip </dev/null; gzip <text; echo padding) >a.gz")
      var rest = try Files.read(scratch.folder + "/a.gz")[...]
      let source = try Decompressor.decompressing(hasDigest: hasDigest) {
        defer { rest = rest.dropFirst(chunkBytes) }
        return Array(rest.prefix(chunkBytes))
      }

      var content: [UInt8] = []
      while case let chunk = try source(), !chunk.isEmpty { content += chunk }

      let text = try Files.read(scratch.folder + "/text")
      #expect(content == text + text)
    }
  }

  @Test func damagedOrMislabelledCompressionFails() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        """
        seq 100000 > text; gzip -k text; tar -czf a.tgz text; cat text.gz text.gz > twice.gz; : | gzip > empty.gz
        head -c 5000 text.gz > short.gz; for format in gz bz2 xz zst; do cp text plain.$format; done
        """)
      for name in ["text.gz", "a.tgz"] {
        var bytes = try Files.read("\(scratch.folder)/\(name)")
        bytes[bytes.count - 8] ^= 1
        try Files.replace("\(scratch.folder)/crc-\(name)", with: bytes)
      }
      for (name, message) in [
        ("crc-text.gz", "incorrect data check"), ("crc-a.tgz", "incorrect data check"), ("short.gz", "ends too early"),
        ("plain.gz", "not in gzip"), ("plain.bz2", "not in bzip2"), ("plain.xz", "not in xz"),
        ("plain.zst", "not in zstd"),
      ] { await expectFailure(message) { try await scratch.fetch(source: "\(scratch.folder)/\(name)") } }
      #expect(try scratch.entries("local").isEmpty)
      for name in ["a.tgz", "twice.gz", "empty.gz", "text.gz?filename=named"] {
        try await scratch.fetch(source: "\(scratch.folder)/\(name)")
      }
      try await scratch.shell(
        "cd task/local; cmp text ../../text; cmp text named; cat text text | cmp - twice; cmp empty /dev/null")
      try await scratch.shell("xz -c text > packed.xz")
      try await scratch.fetch(source: scratch.folder + "/packed.xz")
      try await scratch.shell("cmp text task/local/packed")
    }
  }
}
