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
        for name, count in ("fits", 250_001), ("long", 1_500_000):
            # Each piece has a byte, because newer versions of libarchive keep no empty ones.
            pieces = b"%d\n" % count + b"".join(b"%d\n1\n" % (2 * n) for n in range(count))
            pieces += bytes(-len(pieces) % 512) + bytes(count)
            member = tarfile.TarInfo(name)
            member.size = len(pieces)
            member.pax_headers = {"GNU.sparse.major": "1", "GNU.sparse.minor": "0", "GNU.sparse.realsize": str(2 * count)}
            open(name + ".tgz", "wb").write(gzip.compress(member.tobuf() + pieces + bytes(-count % 512 + 1024), 1))'
        """#)

      try await scratch.fetch(source: scratch.folder + "/fits.tgz")
      await expectFailure("within 32 MiB of memory") { try await scratch.fetch(source: scratch.folder + "/long.tgz") }
      #expect(try scratch.entries("local") == ["fits"])
    }
  }

  @Test(arguments: ["tar.xz", "xz", "zip"]) func aDictionaryMayBeThatOfTheHighestLevel(ending: String) async throws {
    try await Scratch.with([:]) { scratch in
      // Only the header's figure is changed: compressing with such a dictionary would take gigabytes.
      // It is just above the limit, because newer versions of libarchive refuse a gigabyte themselves.
      try await scratch.shell(
        #"""
        head -c 1M /dev/zero >text; tar -cf a.tar text
        python3 -c 'import lzma, struct, zipfile, zlib
        with zipfile.ZipFile("a.zip", "w", zipfile.ZIP_LZMA) as archive: archive.write("text")
        for name, bits in ("fits", 26), ("large", 28):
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
