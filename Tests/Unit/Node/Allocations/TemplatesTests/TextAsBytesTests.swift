import Linux
import Testing

@testable import Templates
@testable import Workload

@Suite struct TextAsBytesTests {
  @Test func aSlashSeparatesWhateverStandsBesideIt() {
    #expect("a//../\u{301}x/\u{600}/..".pathSegments == ["a", "..", "\u{301}x", "\u{600}", ".."])
    #expect("/\u{301}".isAbsolutePath)
  }

  @Test func anEnvironmentFileMayBeginWithAByteOrderMark() throws {
    #expect(try EnvironmentFile.parse(bytes: Array("\u{FEFF}A=1\r\nB=2\r\n".utf8)) == ["A": "1", "B": "2"])
  }

  @Test(
    arguments: [
      (Array("# settings\rA=1\r".utf8), "CR line ends"), (Array("A=1\nB=Zo".utf8) + [0xEB, 0x0A], "line 2"),
      ([0xFF, 0xFE, 0x41, 0, 0x3D, 0], "UTF-16"),
    ] as [([UInt8], String)])
  func otherEncodingsOfAnEnvironmentFileAreNamed(bytes: [UInt8], cause: String) {
    let error = #expect(throws: ClientError.self) { try EnvironmentFile.parse(bytes: bytes) }
    #expect(error?.message.contains(cause) == true)
  }
}
