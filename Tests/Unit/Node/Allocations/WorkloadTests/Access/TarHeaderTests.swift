import Testing

@testable import Supervisor

/// The archive of `alloc cp` in an image without `tar`.
@Suite struct TarHeaderTests {
  @Test(arguments: [0, 511, 1 << 33, Int64.max]) func aHeaderIsReadAsItWasWritten(size: Int64) {
    let header = TarHeader(kind: .file, path: [0xff, 0x20], permissions: 0o640, size: size, modified: 1_700_000_000)
    #expect(TarHeader(decoding: header.encoded) == header)
  }

  @Test func aChangedByteIsNoticed() {
    let block = TarHeader(kind: .directory, path: Array("a".utf8)).encoded
    for index in block.indices {
      var changed = block
      changed[index] ^= 0x41
      #expect(TarHeader(decoding: changed) == nil, "at byte \(index)")
    }
  }
}
