import Codec
import Testing

@Suite struct ByteSizeTests {
  @Test(
    arguments: [
      ("1000", 1000), ("7B", 7), ("1G", 1_000_000_000), ("512 MiB", 512 << 20), ("1.5gi", 3 << 29), ("2kb", 2000),
      ("", nil),
      ("GB", nil), ("-1", nil), ("1IB", nil), ("1.2.3M", nil), ("8EiB", nil), ("99999999999999999999", nil),
    ] as [(String, Int64?)])
  func sizesAreRead(text: String, bytes: Int64?) { #expect(ByteSize.parse(text) == bytes) }
}
