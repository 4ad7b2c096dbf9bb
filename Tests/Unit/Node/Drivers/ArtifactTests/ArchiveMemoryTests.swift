import CArchive
import Testing

@testable import Artifact

/// Small archives that ask libarchive for much memory. Layers and imports are read by the same `ArchiveStream`.
@Suite(.timeLimit(.minutes(10)), .enabled(if: serai_heap_balance() != 0, "a sanitizer has replaced jemalloc"))
struct ArchiveMemoryTests {
  @Test func aSparseMapMayBeAsLongAsThatOfAnExport() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        #"""
        python3 -c 'import gzip, tarfile
        for name, count in ("fits", 250_001), ("long", 3_000_000):
            # Empty pieces take the same memory as others, and leave nothing to write.
            pieces = b"%d\n" % count + (b"0\n0\n" * count if name == "long" else b"".join(b"%d\n0\n" % n for n in range(count)))
            pieces += bytes(-len(pieces) % 512)
            member = tarfile.TarInfo(name)
            member.size = len(pieces)
            member.pax_headers = {"GNU.sparse.major": "1", "GNU.sparse.minor": "0", "GNU.sparse.realsize": str(count)}
            open(name + ".tgz", "wb").write(gzip.compress(member.tobuf() + pieces + bytes(1024), 1))'
        """#)

      try await scratch.fetch(source: scratch.folder + "/fits.tgz")
      await expectFailure("within 32 MiB of memory") { try await scratch.fetch(source: scratch.folder + "/long.tgz") }
      #expect(try scratch.entries("local") == ["fits"])
    }
  }

  @Test(arguments: ["tar.xz", "xz", "zip"]) func aDictionaryMayBeThatOfTheHighestLevel(ending: String) async throws {
    try await Scratch.with([:]) { scratch in
      // Only the header's figure is changed: compressing with such a dictionary would take gigabytes.
      try await scratch.shell(
        #"""
        head -c 1M /dev/zero >text; tar -cf a.tar text
        python3 -c 'import lzma, struct, zipfile, zlib
        with zipfile.ZipFile("a.zip", "w", zipfile.ZIP_LZMA) as archive: archive.write("text")
        for name, bits in ("fits", 26), ("large", 30):
            xz = bytearray(lzma.compress(open("a.tar", "rb").read(), preset=0))
            xz[16] = 2 * (bits - 12)
            xz[20:24] = struct.pack("<I", zlib.crc32(xz[12:20]))
            for ending in ".tar.xz", ".xz": open(name + ending, "wb").write(xz)
            zipped = open("a.zip", "rb").read().replace(b"]\0\0\x80\0", b"]" + struct.pack("<I", 1 << bits))
            open(name + ".zip", "wb").write(zipped)'
        """#)

      try await scratch.fetch(source: "\(scratch.folder)/fits.\(ending)")
      #expect(try scratch.entries("local").count == 1)
      await expectFailure("within 192 MiB") { try await scratch.fetch(source: "\(scratch.folder)/large.\(ending)") }
    }
  }
}
